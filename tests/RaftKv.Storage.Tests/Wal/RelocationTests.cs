using RaftKv.Raft;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Wal;

/// <summary>Source: <see cref="SegmentFileLogBackend.RelocateEntries"/>.</summary>
public sealed class RelocationTests
{
    private static readonly WalOptions Options = new() { SegmentBytes = 64 << 10, PreparesAhead = false, SpareSegmentsMax = 0, Identity = 1 };

    private readonly SimulatedDisk _disk = new(new SplittableRandom(1));

    [Theory]
    [InlineData(100)]
    [InlineData(20_000, Traits = ["Category", "Long"])]
    public void A_crash_at_any_point_keeps_every_entry_and_the_old_segments_are_freed(int bytes)
    {
        using WriteAheadLog log = Fill(bytes);
        string[] expected = Content(log);
        void Check(SimulatedDisk crashed)
        {
            using WriteAheadLog reopened = WriteAheadLog.Open(crashed.Root, Options);
            Assert.Equal(expected, Content(reopened));
        }

        CrashExplorer explorer = new(_disk, new SplittableRandom(2), statesMax: 6);
        explorer.Watch(Check);
        log.BuiltInLog!.RelocateEntries([1, 2]);
        explorer.Explore(Check);
        Assert.Equal(expected, Content(log));
        Assert.InRange(_disk.Files().Count, 1, 2);
    }

    [Theory]
    [InlineData(3)]
    [InlineData(9)]
    public void Entries_that_are_released_while_they_are_copied_stay_released(long through)
    {
        using WriteAheadLog log = Fill(100);
        _disk.Faults = operation =>
        {
            if (operation.Kind == DiskOperationKind.Write)
                log.Release(1, through);
            return DiskFault.None;
        };
        log.BuiltInLog!.RelocateEntries([1, 2]);
        _disk.Faults = null;
        Assert.Equal(through + 1, log.FirstIndex(1));
        AppendAndReopen(log);
    }

    [Fact]
    public void A_copy_that_meets_a_damaged_entry_leaves_the_log_as_it_was()
    {
        using WriteAheadLog log = Fill(100);
        string[] expected = Content(log);
        string file = _disk.Files()[0];
        int at = _disk.ReadFile(file).AsSpan().IndexOf(Payload(2, 4, 100));
        _disk.Corrupt(file, at);
        Assert.Throws<StorageCorruptException>(() => log.BuiltInLog!.RelocateEntries([1, 2]));
        _disk.Corrupt(file, at);
        Assert.Equal(expected, Content(log));
        AppendAndReopen(log);
    }

    [Fact]
    public void Damage_to_a_copy_is_reported_as_the_loss_of_its_entry()
    {
        using WriteAheadLog log = Fill(100);
        log.BuiltInLog!.RelocateEntries([1, 2]);
        _disk.Crash();
        string file = Assert.Single(_disk.Files());
        _disk.Corrupt(file, _disk.ReadFile(file).AsSpan().IndexOf(Payload(2, 4, 100)) - 1);
        using WriteAheadLog reopened = WriteAheadLog.Open(_disk.Root, new WalOptions { KeepWhatFollowsDamage = true });
        Assert.Equal([new WalLoss(2, 4, 4, false)], Assert.Single(reopened.Recovery.Damage).Lost);
    }

    // Entry 3 is compressible.
    private static byte[] Payload(long group, long index, int bytes)
    {
        byte[] payload = new byte[bytes];
        if (index != 3)
            new SplittableRandom((ulong)((100 * group) + index)).NextBytes(payload);
        return payload;
    }

    private static void Append(WriteAheadLog log, long group, long index, int bytes)
    {
        WalBatch batch = new();
        batch.AddEntry(group, index, index / 2, 1, Payload(group, index, bytes));
        log.Append(batch);
    }

    private static string[] Content(WriteAheadLog log)
    {
        List<WalEntry> entries = [];
        for (long group = 1; group <= 2; group++)
            log.Read(group, log.FirstIndex(group), log.LastIndex(group), long.MaxValue, entries);
        return [.. entries.Select(entry => $"{entry.Index} {entry.Tag} {entry.Kind} {Crc32C.Compute(entry.Payload.Span)}")];
    }

    private void AppendAndReopen(WriteAheadLog log)
    {
        Append(log, 1, log.LastIndex(1) + 1, 10);
        string[] expected = Content(log);
        _disk.Crash();
        using WriteAheadLog reopened = WriteAheadLog.Open(_disk.Root, Options);
        Assert.Equal(expected, Content(reopened));
    }

    // Groups 1 and 2 have old entries, of which some were released, overwritten or repaired. Group 3 has filled and released later segments.
    private WriteAheadLog Fill(int bytes)
    {
        WriteAheadLog log = WriteAheadLog.Open(_disk.Root, Options);
        for (int i = 0; i < 12; i++)
            Append(log, 1 + (i / 6), 1 + (i % 6), bytes);
        Append(log, 2, 5, 7);
        WalBatch repair = new();
        repair.AddRepair(1, 4, 2, 1, Payload(1, 4, bytes));
        log.Append(repair);
        log.Release(1, 1);
        for (long index = 4; index <= 6; index++)
            Append(log, 3, index, 40_000);
        log.Release(3, 6);
        return log;
    }
}
