using RaftKv.Tests.Support;

namespace RaftKv.Tests;

/// <summary>What is written against <see cref="IKeyValueStore"/> reaches a store like its own members do, with keys as text too.</summary>
public sealed class KeyValueStoreInterfaceTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task String_overloads_work_through_the_interface()
    {
        await using OneMember member = await OneMember.OpenAsync();
        IKeyValueStore store = member.Store;

        PutResult put = await store.PutAsync("a", "1", cancellationToken: Cancel);
        KeyValue? read = await store.GetAsync("a", cancellationToken: Cancel);
        DeleteResult deleted = await store.DeleteAsync("a", cancellationToken: Cancel);

        Assert.Equal((put.Revision, "1"), (read!.ModRevision, read.ValueText));
        Assert.Equal(1, deleted.Deleted);
        Assert.Null(await member.Store.GetAsync("a", cancellationToken: Cancel));
    }
}
