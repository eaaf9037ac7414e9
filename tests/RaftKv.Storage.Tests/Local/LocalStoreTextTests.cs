using RaftKv.Storage.Local;

namespace RaftKv.Storage.Tests.Local;

/// <summary>Keys and values that are not text.</summary>
public sealed class LocalStoreTextTests
{
    [Fact]
    public void The_text_of_a_binary_key_is_distinct_and_refused_as_a_key()
    {
        using TemporaryFolder folder = new();
        using LocalStore store = LocalStore.Open(folder.Path);
        store.Commit(new LocalBatch().Put([0x61, 0xE9], "1"u8).Put([0x61, 0xEA], "2"u8));
        string[] texts = [.. store.List("a").Select(static entry => entry.KeyText)];

        Assert.Matches("not UTF-8", Assert.Throws<ArgumentException>(() => store.Delete(texts[0])).Message);
        Assert.Throws<ArgumentException>(() => store.Put(texts[0], "3"));
        Assert.Throws<ArgumentException>(() => store.Get(texts[0]));
        Assert.Distinct(texts);
        store.Put("note", texts[0]);
        Assert.Equal(texts[0], store.Get("note")!.ValueText);
    }

    [Fact]
    public void A_binary_value_cannot_be_read_as_text()
    {
        using TemporaryFolder folder = new();
        using LocalStore store = LocalStore.Open(folder.Path);
        store.Put("message", [0x08, 0x96, 0x01]);

        Assert.Matches("message.*not UTF-8", Assert.Throws<InvalidOperationException>(() => store.Get("message")!.ValueText).Message);
    }
}
