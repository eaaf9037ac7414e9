using RaftKv.Backups;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;

namespace RaftKv.Tests.Damage;

/// <summary>Recovering the only copy on disks that are full, unreadable or lose power. The tool's tests are in RaftKv.Cli.Tests.</summary>
public sealed class MemberSalvageTests
{
    private const string StoreFile = "store/store.db";
    private const int CheckpointedKeys = 40;
    private const int AllKeys = 100;

    private readonly SimulatedDisk _disk = new(new SplittableRandom(1));

    [Fact]
    public async Task Without_room_for_a_scratch_copy_the_checkpoint_is_copied_and_the_report_says_so()
    {
        await WriteAsync();
        SimulatedDisk target = new(new SplittableRandom(2));
        target.Faults = static operation => operation.Kind == DiskOperationKind.Write && operation.Path.EndsWith(".scratch", StringComparison.Ordinal)
            ? throw new StorageFullException("The disk is full.")
            : DiskFault.None;

        SalvageResult result = Salvage(target.Root);

        Assert.Equal((CheckpointedKeys, 0), (result.Copy.Keys, result.ReplayedEntries));
        Assert.Contains("no room for a scratch copy", Assert.Single(result.Losses), StringComparison.Ordinal);
        Assert.Contains("authentication may be off in the copy, and revoked users", result.Losses[0], StringComparison.Ordinal);
        Assert.Equal([MvccStore.FileName], target.Files());
    }

    [Fact]
    public async Task The_segments_before_a_missing_last_one_are_replayed()
    {
        await WriteAsync();
        IStorageDirectory log = _disk.Root.OpenDirectory("wal");
        log.Delete(WalInspector.Verify(log).Segments[^1].File);

        SalvageResult result = Salvage(new MemoryDirectory());

        Assert.InRange(result.Copy.Keys, CheckpointedKeys + 1, AllKeys);
        Assert.Contains("cannot be read to its end", Assert.Single(result.Losses), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Entries_after_the_recorded_commit_index_are_counted()
    {
        await WriteAsync();
        long before = Salvage(new MemoryDirectory()).UncommittedEntries;
        using (WriteAheadLog log = WriteAheadLog.Open(_disk.Root.OpenDirectory("wal"), new() { SegmentBytes = 64 * 1024, PreparesAhead = false }))
        {
            WalBatch batch = new();
            batch.AddEntry(0, log.LastIndex(0) + 1, log.Tag(0, log.LastIndex(0)), (byte)EntryKind.Noop, []);
            log.Append(batch);
        }

        Assert.Equal(before + 1, Salvage(new MemoryDirectory()).UncommittedEntries);
    }

    [Fact, Long]
    public async Task Forcing_past_an_entry_that_the_checkpoint_covers_survives_a_crash_at_every_operation()
    {
        await WriteAsync();
        byte[] coveredKey = System.Text.Encoding.ASCII.GetBytes($"key/{CheckpointedKeys - 2:d3}");
        string segment = _disk.Files().Single(
            path => path.EndsWith(".wal", StringComparison.Ordinal) && _disk.ReadFile(path).AsSpan().IndexOf(coveredKey) >= 0);
        _disk.Corrupt(segment, _disk.ReadFile(segment).AsSpan().IndexOf(coveredKey));
        SimulatedDisk rehearsal = _disk.CopyWithOnlyFlushedData();
        StoreRecovery.ForceNewCluster(rehearsal.Root, "new");

        for (int number = 1; number < rehearsal.Operations; number++)
        {
            SimulatedDisk disk = _disk.CopyWithOnlyFlushedData();
            disk.Faults = operation => operation.Number == number ? DiskFault.Crash : DiskFault.None;
            Assert.True(Record.Exception(() => StoreRecovery.ForceNewCluster(disk.Root, "interrupted")) is null or RaftKvException);
            disk.Faults = null;
            disk.Crash();

            StoreRecovery.ForceNewCluster(disk.Root, "new");

            Assert.Equal(AllKeys, StoreInspector.Inspect(disk.Root.OpenDirectory("store")).Keys);
        }
    }

    [Theory, Long]
    [InlineData(false)]
    [InlineData(true)]
    public async Task With_any_page_damaged_or_unreadable_the_replay_only_adds_to_what_the_checkpoint_gives(bool isUnreadable)
    {
        await WriteAsync();
        for (int offset = 40; offset < _disk.ReadFile(StoreFile).AsSpan().TrimEnd((byte)0).Length; offset += 4096)
        {
            SimulatedDisk damaged = _disk.CopyWithOnlyFlushedData();
            if (isUnreadable)
                damaged.MakeUnreadable(StoreFile, offset, 1);
            else
                damaged.Corrupt(StoreFile, offset);
            long keysWithoutReplay = StoreSalvage.Copy(damaged.Root.OpenDirectory("store"), new MemoryDirectory()).Keys;

            SalvageResult result = new MemberSalvage(damaged.Root, default).CopyTo(new MemoryDirectory());

            Assert.InRange(result.Copy.Keys, result.Copy.IsComplete && result.Losses.Count == 0 ? AllKeys : keysWithoutReplay, AllKeys);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_scratch_copy_acts_like_a_file_and_leaves_the_original_unchanged(bool usesScratchFile)
    {
        SplittableRandom random = new(Seeds.First);
        byte[] Draw(int length) => [.. Enumerable.Range(0, length).Select(_ => (byte)random.Next(256))];
        byte[] original = Draw(20_000), expected = [.. original];
        _disk.WriteFile("file", original);
        using OverlayDirectory copy = new(_disk.Root, usesScratchFile ? new MemoryDirectory().Create("scratch") : null);

        for (int step = 0; step < 200; step++)
        {
            using IStorageFile file = copy.Open("file");
            int offset = random.Next(30_000);
            byte[] bytes = Draw(random.Chance(0.3) ? 0 : 1 + random.Next(9000));
            Array.Resize(ref expected, bytes.Length == 0 ? offset : Math.Max(expected.Length, offset + bytes.Length));
            bytes.CopyTo(expected, offset);
            if (bytes.Length == 0)
                file.SetLength(offset);
            else
                file.Write(offset, bytes);
            byte[] actual = new byte[file.Length];
            file.ReadExactly(0, actual);
            Assert.True(expected.AsSpan().SequenceEqual(actual), $"step {step}");
        }

        Assert.Equal(original, _disk.ReadFile("file"));
    }

    private SalvageResult Salvage(IStorageDirectory target) => new MemberSalvage(_disk.Root, default).CopyTo(target);

    // The erasure releases the log's beginning, so that the log cannot replace the checkpoint.
    private async Task WriteAsync()
    {
        KeyValueStoreOptions options = new() { Storage = _disk.Root, LogSegmentBytes = 64 * 1024, RequestTimeout = Until.WaitLimit };
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(options))
        {
            await PutAsync(store, 0, CheckpointedKeys / 2);
            await store.EraseAsync(Until.WaitLimit);
            await PutAsync(store, CheckpointedKeys / 2, CheckpointedKeys);
        }
        byte[] checkpoint = _disk.ReadFile(StoreFile);
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(options))
            await PutAsync(store, CheckpointedKeys, AllKeys);
        _disk.WriteFile(StoreFile, checkpoint);
    }

    private static async Task PutAsync(KeyValueStore store, int first, int end)
    {
        for (int key = first; key < end; key++)
            await store.PutAsync($"key/{key:d3}", Incompressible.Text(key % 2 == 0 ? 300 : 3000));
    }
}
