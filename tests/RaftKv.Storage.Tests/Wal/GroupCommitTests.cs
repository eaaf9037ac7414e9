using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Wal;

/// <summary>Batches that share a write, or that overlap with other calls.</summary>
public sealed class GroupCommitTests
{
    [Fact]
    public void A_rejected_batch_does_not_affect_the_batches_around_it()
    {
        SimulatedDisk disk = WalWorld.Disk();
        using (WriteAheadLog first = WalWorld.Open(disk))
            first.Append(WalWorld.Entry(1, 1, 7, "a"));
        RecoveredLog recovered = LogOpener.Open(disk.Root, WalWorld.Options);
        List<WalAppendRequest> requests = [Request(2), Request(9), Request(3)];

        using (WalGroupCommitWriter writer = new(new DurableWalState(recovered), recovered, WalWorld.Options))
            writer.Commit(requests);

        Assert.Equal([false, true, false], requests.Select(request => request.ValidationError is not null));
        disk.Crash();
        using WriteAheadLog log = WalWorld.Open(disk);
        Assert.Equal("1 [] 1/7:a 2/7:b 3/7:b\n", WalWorld.Text(log));
    }

    [Fact]
    public void Callers_that_arrive_during_a_write_all_return_after_one_of_them_has_written()
    {
        (Thread[] callers, int written, TimeSpan timeout) = ([], 0, TimeSpan.FromMinutes(3));
        GroupCommitQueue queue = new(() => long.MaxValue, requests =>
        {
            foreach (Thread caller in written == 0 ? callers : [])
            {
                caller.Start();
                Assert.True(SpinWait.SpinUntil(() => caller.ThreadState.HasFlag(ThreadState.WaitSleepJoin), timeout));
            }

            written += requests.Count;
        });
        callers = [.. Enumerable.Range(2, 3).Select(index => new Thread(() => queue.SubmitAndWait(Request(index))) { IsBackground = true })];

        queue.SubmitAndWait(Request(1));

        Assert.All(callers, caller => Assert.True(caller.Join(timeout)));
        Assert.Equal(4, written);
    }

    [Fact]
    public void An_entry_that_is_released_during_its_write_still_replaces_the_later_entries()
    {
        SimulatedDisk disk = WalWorld.Disk();
        using WriteAheadLog log = WalWorld.Open(disk);
        WalWorld.Fill(log, 5);
        disk.Faults = _ =>
        {
            log.Release(1, 3);
            return DiskFault.None;
        };
        log.Append(WalWorld.Entry(1, 2, 8, "new"));
        disk.Faults = null;
        Assert.Equal((4, 3), (log.FirstIndex(1), log.LastIndex(1)));
    }

    [Fact]
    public void A_cleared_batch_is_empty()
    {
        WalBatch batch = WalWorld.Entry(1, 1, 7, "a");
        batch.Clear();
        Assert.Equal((true, 0), (batch.IsEmpty, batch.Bytes));
    }

    [Fact]
    public void Entries_below_the_sample_size_are_compressed_and_neighbors_are_read_together()
    {
        SimulatedDisk disk = WalWorld.Disk();
        WalOptions options = new() { SegmentBytes = WalWorld.SegmentBytes, CompressionThresholdBytes = 100, PreparesAhead = false };
        using WriteAheadLog log = WriteAheadLog.Open(disk.Root, options);
        byte[] noise = new byte[3000];
        new Raft.SplittableRandom(1).NextBytes(noise);
        log.Append(WalWorld.With(batch => batch.AddEntry(1, 1, 7, 0, noise)));
        log.Append(WalWorld.With(batch => batch.AddEntry(1, 2, 7, 0, new byte[200])));
        WalWorld.Fill(log, 99);
        long before = disk.Reads;
        Assert.Equal((101, 1), (log.Read(1, 1, 101, long.MaxValue, []), disk.Reads - before));
    }

    private static WalAppendRequest Request(long index)
    {
        WalAppendRequest request = new();
        request.Reset(WalWorld.Entry(1, index, 7, "b"));
        return request;
    }
}
