using RaftKv.Raft;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Wal;

/// <summary>Source: <see cref="CustomLogStoreBackend"/>.</summary>
public sealed class CustomLogStoreBackendTests
{
    [Long]
    [Fact]
    public void A_log_in_a_custom_store_matches_the_built_in_log_and_survives_power_failures()
    {
        for (ulong seed = 1; seed <= 30; seed++)
        {
            (SplittableRandom random, SimulatedDisk disk) = (new(seed), WalWorld.Disk(seed));
            using WriteAheadLog builtIn = WalWorld.Open(WalWorld.Disk(seed));
            JournalStore store = new(disk.Root);
            WriteAheadLog.Create(store, builtIn.Identity);
            WriteAheadLog stored = WriteAheadLog.OpenExisting(store)!;
            for (int step = 0; step < 100; step++)
            {
                Action<WriteAheadLog> change = Draw(random, builtIn);
                Assert.Equal(Record.Exception(() => change(builtIn))?.GetType(), Record.Exception(() => change(stored))?.GetType());
                if (random.Chance(0.1))
                {
                    disk.Crash();
                    stored = WriteAheadLog.OpenExisting(store = new JournalStore(disk.Root))!;
                }
                Assert.Equal($"{seed}.{step} {Describe(builtIn)}", $"{seed}.{step} {Describe(stored)}");
                Assert.Equal(stored.Groups.Sum(group => stored.LastIndex(group) + 1 - stored.FirstIndex(group)), store.Entries);
            }
            using JournalStore copy = new(WalWorld.Disk().Root);
            builtIn.CopyTo(copy);
            Assert.Equal(Describe(builtIn), Describe(WriteAheadLog.OpenExisting(copy)!));
        }
    }

    [Fact]
    public void An_empty_store_holds_no_log() => Assert.Null(WriteAheadLog.OpenExisting(new JournalStore(WalWorld.Disk().Root)));

    [Fact]
    public void Missing_or_misplaced_entries_are_reported_and_never_returned()
    {
        using JournalStore store = Filled();
        byte[][] entries = [.. store.Read(0, 1, 6)];
        store.Truncate(0, 2);
        store.Append(0, 2, entries[2]);
        store.Append(0, 3, entries[1]);
        store.Append(0, 4, entries[3]);
        store.Flush();

        using WriteAheadLog log = WriteAheadLog.OpenExisting(store)!;

        Assert.Equal([new WalLoss(0, 2, 3, false), new WalLoss(0, 5, 6, false)], log.Recovery.Damage.SelectMany(damage => damage.Lost));
        Assert.Equal((6, WriteAheadLog.UnknownTag, 7), (log.LastIndex(0), log.Tag(0, 2), log.Tag(0, 4)));
        Assert.Throws<StorageCorruptException>(() => log.Read(0, 1, 4, long.MaxValue, []));
        Assert.Equal(1, log.Read(0, 4, 4, long.MaxValue, []));
        Assert.Contains("entries 2 to 3 of group 0", log.Recovery.Damage[0].What, StringComparison.Ordinal);
    }

    [Fact]
    public void A_damaged_hard_state_marks_its_group_doubtful_and_the_next_write_clears_its_entries()
    {
        using JournalStore store = Filled();
        store.WriteHardState(0, [1, 2, 3]);
        store.Flush();

        using WriteAheadLog log = WriteAheadLog.OpenExisting(store)!;

        Assert.Equal([0], log.Recovery.DoubtfulGroups);
        Assert.False(log.Recovery.Damage[0].LossIsKnown);
        Assert.Equal(new WalLoss(0, 1, 0, State: true), Assert.Single(Assert.Single(log.Recovery.Damage).Lost));
        Assert.Equal(6, store.Entries);
        log.Append(WalWorld.With(batch => batch.SetState(0, [4])));
        Assert.Equal(0, store.Entries);
    }

    [Fact]
    public void The_bytes_in_a_store_are_those_of_format_1()
    {
        using JournalStore store = Filled();

        Assert.Equal(
            "38BD5DA8070000000000000002BB 6A064D3E01000000000000000600000000000000AA 275926A00109000000000000000000000000000000",
            string.Join(' ', new[] { store.Read(0, 1, 1).Single(), store.ReadHardState(0)!, store.ReadHardState(long.MaxValue - 1)! }
                .Select(Convert.ToHexString)));
    }

    [Fact]
    public void A_copy_has_the_same_content_and_reads_stop_at_the_byte_limit()
    {
        using JournalStore store = Filled(), target = new(WalWorld.Disk().Root);
        using WriteAheadLog log = WriteAheadLog.OpenExisting(store)!;
        log.CopyTo(target);

        using WriteAheadLog copy = WriteAheadLog.OpenExisting(target)!;

        Assert.Equal(Describe(log), Describe(copy));
        Assert.Equal((1, 3), (copy.Read(0, 1, 6, 0, []), copy.Read(0, 1, 6, 3, [])));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_disposed_log_rejects_every_call_that_needs_its_storage(bool isBuiltIn)
    {
        using JournalStore store = Filled();
        WriteAheadLog log = isBuiltIn ? WalWorld.Open(WalWorld.Disk()) : WriteAheadLog.OpenExisting(store)!;
        log.Dispose();

        Action[] calls = [() => WalWorld.Fill(log, 1), () => log.Release(0, 1), log.LookForRoom, log.BeginErasure, () => log.TryFinishErasure()];
        Assert.All(isBuiltIn ? calls : [.. calls, () => log.Read(0, 1, 1, 1, [])], call => Assert.Throws<ObjectDisposedException>(call));
    }

    [Theory]
    [InlineData(0, 16)]
    [InlineData(1, 32)]
    public void A_torn_flush_mark_leaves_the_previous_flushed_count(int block, long expected)
    {
        SimulatedDisk disk = WalWorld.Disk();
        using (FlushCountFile written = new(disk.Root, identity: 9))
            Array.ForEach([1L, 16], written.RecordCompletedFlush);
        using (FlushCountFile reopened = new(disk.Root, identity: 9))
            reopened.RecordCompletedFlush(32);
        Assert.Equal(3 * 4096, disk.ReadFile(FlushCountFile.FileName).Length);
        disk.Corrupt(FlushCountFile.FileName, block * 4096);

        using FlushCountFile mark = new(disk.Root, identity: 9), foreign = new(disk.Root, identity: 8);

        Assert.Equal((expected, 0), (mark.FlushCount, foreign.FlushCount));
    }

    [Theory]
    [InlineData(1, 6)]
    [InlineData(6, 6)]
    [InlineData(9, 9)]
    public void A_release_is_durable_and_a_store_that_lost_it_is_detected(long through, long last)
    {
        SimulatedDisk marks = WalWorld.Disk();
        using JournalStore store = Filled(), rolledBack = Filled();
        using WriteAheadLog log = WriteAheadLog.OpenExisting(store, marks.Root)!;
        log.Release(0, through);
        string released = Describe(log);
        log.Dispose();

        using WriteAheadLog same = WriteAheadLog.OpenExisting(store, marks.Root)!, older = WriteAheadLog.OpenExisting(rolledBack, marks.Root)!;

        Assert.Equal((through + 1, last, released), (same.FirstIndex(0), same.LastIndex(0), Describe(same)));
        Assert.Equal((0, 1), (same.Recovery.Damage.Count, older.Recovery.Damage.Count));
    }

    private static JournalStore Filled()
    {
        JournalStore store = new(WalWorld.Disk().Root);
        WriteAheadLog.Create(store, 9);
        using WriteAheadLog log = WriteAheadLog.OpenExisting(store)!;
        log.Append(WalWorld.With(batch =>
        {
            batch.SetState(0, [0xAA]);
            for (int index = 1; index <= 6; index++)
                batch.AddEntry(0, index, 7, 2, [0xBB]);
        }));
        return store;
    }

    // Some batches leave a gap or use a released index, and must be rejected entirely.
    private static Action<WriteAheadLog> Draw(SplittableRandom random, WriteAheadLog present)
    {
        long released = random.Next(3);
        long through = present.FirstIndex(released) + random.Range(-2, 8);
        if (random.Chance(0.15))
            return log => log.Release(released, through);
        List<Action<WalBatch>> parts = [];
        for (int count = random.Range(1, 4); count > 0; count--)
        {
            (long group, long tag, int entries) = (random.Next(3), random.Next(3), random.Next(4));
            long first = Math.Max(1, present.LastIndex(group) + (random.Chance(0.3) ? random.Range(-3, 3) : 1));
            byte[] bytes = new byte[random.Next(20)];
            random.NextBytes(bytes);
            parts.Add(batch => batch.SetState(group, bytes));
            parts.AddRange(Enumerable.Range(0, entries).Select(Action<WalBatch> (i) => batch => batch.AddEntry(group, first + i, tag, 1, bytes)));
        }
        return log => log.Append(WalWorld.With(batch => parts.ForEach(part => part(batch))));
    }

    private static string Describe(WriteAheadLog log) => $"{log.Identity} " + string.Join('\n', log.Groups.Select(group =>
        $"{group}: {log.FirstIndex(group)}..{log.LastIndex(group)} {Convert.ToHexString(log.State(group).Span)} "
        + string.Join(' ', WalWorld.ReadAll(log, group).Select(entry =>
            $"{entry.Index}/{entry.Tag}/{log.Tag(group, entry.Index)}/{entry.Kind}/{Convert.ToHexString(entry.Payload.Span)}"))
        + string.Join(' ', HeldRuns(log, group))));

    // The built-in log may still list a run of released entries.
    private static IEnumerable<(long, long)> HeldRuns(WriteAheadLog log, long group) =>
        log.TagRuns(group).GroupBy(run => Math.Max(run.FirstIndex, log.FirstIndex(group))).Select(runs => (runs.Key, runs.Last().Tag));
}
