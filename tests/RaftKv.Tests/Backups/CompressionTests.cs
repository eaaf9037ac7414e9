using System.Text;
using RaftKv.Backups;
using RaftKv.Commands;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Tests.Backups;

/// <summary>Once machine format 7 is active, backups are compressed and hold nothing that was deleted and compacted.</summary>
public sealed class CompressionTests : IAsyncDisposable
{
    private const int Keys = 100;

    private static readonly string Value = string.Concat(Enumerable.Repeat("an order that is easy to compress ", 20));

    private readonly Site _site = new();

    [Long]
    [Fact]
    public async Task Full_backups_and_change_files_are_a_fraction_of_their_data_and_restore_it()
    {
        string directory = _site.NewDirectory();
        await using (KeyValueStore first = await _site.OpenAsync(backup: null, directory: directory))
            await FillAsync(first, "full/");
        KeyValueStore store = await _site.OpenAsync(_site.Backup with { Interval = TimeSpan.FromHours(1) }, directory: directory);
        await Until.True(() => store.BackupStatus!.LastGood is not null, "the first backup is saved");
        await FillAsync(store, "changed/");
        string[] expected = await Site.ContentAsync(store);
        await store.DisposeAsync();

        foreach (string pattern in (string[])["*.full", "*.changes"])
            Assert.InRange(_site.Files(pattern).Sum(path => new FileInfo(path).Length), 1, Keys * Value.Length / 5);
        Assert.Equal(expected, await Site.ContentAsync(await _site.OpenAsync(backup: null, _site.Newest)));
    }

    [Fact]
    public async Task A_single_file_backup_has_no_compacted_data_and_opens_as_a_store_file()
    {
        KeyValueStore store = await _site.OpenAsync(backup: null);
        await Until.True(
            () => MachineFormat.CompressesSnapshots(store.ObjectHostServices.Node.Status.ActiveFormat.Machine), "the format is active");
        await FillAsync(store, "SECRET/");
        await store.DeleteAsync(KeyRange.Prefix("SECRET/"));
        await store.CompactAsync(await Site.PutAsync(store, "kept", "PUBLIC"));
        using MemoryStream backup = new();

        Assert.Equal((await store.BackupAsync(backup)).Bytes, backup.Length);

        using IStorageDirectory directory = OsDirectory.Open(_site.PathOf("opened"));
        string path = Path.Combine(directory.Path, MvccStore.FileName);
        await File.WriteAllBytesAsync(path, backup.ToArray());
        using (MvccStore opened = MvccStore.Open(directory, new MvccOptions()))
            Assert.True(opened.TryGet("kept"u8, out _));
        string file = await File.ReadAllTextAsync(path, Encoding.Latin1);
        Assert.Contains("PUBLIC", file, StringComparison.Ordinal);
        Assert.DoesNotContain("SECRET", file, StringComparison.Ordinal);
        Assert.DoesNotContain("an order", file, StringComparison.Ordinal);
    }

    [Fact]
    public void Compressed_changes_of_several_blocks_are_read_back_and_damage_in_them_is_detected()
    {
        byte[] plain = Encoding.ASCII.GetBytes(string.Concat(Enumerable.Range(0, 1000).Select(number => number + Value)));
        byte[] content = Join(ChangeFileCompressor.Compress(plain.Chunk(50_000).Select(piece => (ReadOnlyMemory<byte>)piece)));
        static byte[] Read(byte[] bytes) =>
            Join(ChangeFileCompressor.Decompress(bytes[4..].Chunk(999).Prepend(bytes[..4]).Select(piece => (ReadOnlyMemory<byte>)piece)));

        Assert.Equal(plain, Read(content));
        Assert.Throws<InvalidDataException>(() => Read(content[..^1]));
        for (int at = 4; at < content.Length; at += 1 + at / 4)
            Assert.Throws<InvalidDataException>(() => Read([.. content[..at], (byte)~content[at], .. content[(at + 1)..]]));
    }

    public ValueTask DisposeAsync() => _site.DisposeAsync();

    private static byte[] Join(IEnumerable<ReadOnlyMemory<byte>> pieces) => [.. pieces.SelectMany(piece => piece.ToArray())];

    private static Task<long[]> FillAsync(KeyValueStore store, string prefix) =>
        Task.WhenAll(Enumerable.Range(0, Keys).Select(number => Site.PutAsync(store, prefix + number, Value)));
}
