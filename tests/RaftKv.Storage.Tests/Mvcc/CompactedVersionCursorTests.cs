using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Tests the scans in revision order of a restore and of a hash, with much less memory than the store has keys.</summary>
public sealed class CompactedVersionCursorTests : IDisposable
{
    private const int Keys = 6000;
    private const int SortBytes = 128 << 10;

    private readonly SimulatedDisk _disk = new(new SplittableRandom(1));
    private readonly WorkloadStore _workload;
    private readonly List<string> _expected = [];

    public CompactedVersionCursorTests()
    {
        _workload = new WorkloadStore(_disk.Root);
        _workload.WriteBatch(Enumerable.Range(0, Keys).Select(i => (i * 104_729L % Keys, i % 500 == 0 ? 3000 : 120)));
        using (MvccWriteTransaction batch = _workload.Store.BeginWrite())
        {
            batch.Put(new byte[MvccStore.KeyBytesMax], []);
            batch.Compact(batch.Revision);
            batch.Commit(default);
        }
        _workload.Idle();
        _workload.Store.Checkpoint();
        using MvccReadTransaction view = _workload.Store.BeginRead();
        _expected.AddRange(view.Range(new RangeQuery { Key = new byte[1], RangeEnd = new byte[1] }).Items.OrderBy(pair => pair.ModRevision)
            .Select(pair => Describe(pair.Key.Span, pair.Value.Span, pair.ModRevision)));
    }

    public void Dispose() => _workload.Dispose();

    [Fact]
    public void The_scan_reads_the_store_about_once_and_leaves_no_file()
    {
        long readsBefore = _disk.Reads;

        Assert.Equal(_expected, Scan());

        Assert.InRange(_disk.Reads - readsBefore, 0, _workload.Store.UsedBytes / WorkloadStore.PageBytes * 3 / 2);
        Assert.Equal([MvccStore.FileName], _disk.Files());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_scan_needs_no_disk_space(bool fillsDuringScan)
    {
        if (!fillsDuringScan)
            _disk.CapacityBytes = _disk.UsedBytes;

        Assert.Equal(_expected, Scan(afterBegin: () => _disk.CapacityBytes = Math.Min(_disk.CapacityBytes, _disk.UsedBytes + SortBytes)));

        Assert.Equal([MvccStore.FileName], _disk.Files());
    }

    [Theory]
    [InlineData(1)]
    [InlineData(40_000)]
    public void Damage_in_the_temporary_file_is_reported(int damageIntervalBytes)
    {
        using MvccReadTransaction view = _workload.Store.BeginRead();
        CompactedVersionCursor cursor = view.ScanCompactedVersions(SortBytes);
        Assert.True(cursor.TryCopyNext(out _));
        byte[] content = _disk.ReadFile(ExternalVersionSorter.FileName);
        for (int offset = 0; offset < content.Length; offset += damageIntervalBytes)
            content[offset] ^= 0xFF;
        using (Storage.Disk.IStorageFile file = _disk.Root.Open(ExternalVersionSorter.FileName))
            file.Write(0, content);

        Assert.Throws<StorageCorruptException>(() => Enumerable.Range(0, Keys).All(_ => cursor.TryCopyNext(out StoredVersion _)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_hash_reads_the_store_at_most_twice_if_the_disk_has_room_and_leaves_no_file(bool isDiskFull)
    {
        using MvccReadTransaction view = _workload.Store.BeginRead();
        view.TryHash(0, out uint expectedHash);
        _disk.CapacityBytes = isDiskFull ? _disk.UsedBytes : long.MaxValue;
        long readsBefore = _disk.Reads;

        view.TryHash(0, [], memoryBytesMax: 32 << 10, out uint hash);

        Assert.Equal(expectedHash, hash);
        Assert.InRange(_disk.Reads - readsBefore, 0, isDiskFull ? long.MaxValue : _workload.Store.UsedBytes / WorkloadStore.PageBytes * 5 / 2);
        Assert.Equal([MvccStore.FileName], _disk.Files());
    }

    private static string Describe(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long revision) =>
        $"{revision} {Convert.ToHexString(key)} {Convert.ToHexString(value)}";

    private List<string> Scan(Action? afterBegin = null)
    {
        using MvccReadTransaction view = _workload.Store.BeginRead();
        CompactedVersionCursor cursor = view.ScanCompactedVersions(SortBytes);
        afterBegin?.Invoke();
        List<string> versions = [];
        while (cursor.TryCopyNext(out StoredVersion version))
            versions.Add(Describe(version.Key, version.Value, version.Revision));
        return versions;
    }
}
