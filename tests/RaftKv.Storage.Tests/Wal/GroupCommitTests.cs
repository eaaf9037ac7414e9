using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Wal;

/// <summary>Several batches that share one write.</summary>
public sealed class GroupCommitTests
{
    [Fact]
    public void A_rejected_batch_does_not_affect_the_batches_around_it()
    {
        SimulatedDisk disk = WalWorld.Disk();
        using (WriteAheadLog first = WalWorld.Open(disk))
            first.Append(WalWorld.Entry(1, 1, 7, "a"));
        RecoveredLog recovered = LogOpener.Open(disk.Root, WalWorld.Options);
        List<AppendRequest> requests = [Request(2), Request(9), Request(3)];

        using (LogWriter writer = new(new LogState(recovered), recovered, WalWorld.Options))
            writer.Commit(requests);

        Assert.Equal([false, true, false], requests.Select(request => request.Refusal is not null));
        disk.Crash();
        using WriteAheadLog log = WalWorld.Open(disk);
        Assert.Equal("1 [] 1/7:a 2/7:b 3/7:b\n", WalWorld.Text(log));
    }

    [Fact]
    public void Callers_that_arrive_during_a_write_all_return_after_one_of_them_has_written()
    {
        (Thread[] callers, int written, TimeSpan patience) = ([], 0, TimeSpan.FromMinutes(3));
        CommitQueue queue = new(() => long.MaxValue, requests =>
        {
            foreach (Thread caller in written == 0 ? callers : [])
            {
                caller.Start();
                Assert.True(SpinWait.SpinUntil(() => caller.ThreadState.HasFlag(ThreadState.WaitSleepJoin), patience));
            }

            written += requests.Count;
        });
        callers = [.. Enumerable.Range(2, 3).Select(index => new Thread(() => queue.Submit(Request(index))) { IsBackground = true })];

        queue.Submit(Request(1));

        Assert.All(callers, caller => Assert.True(caller.Join(patience)));
        Assert.Equal(4, written);
    }

    private static AppendRequest Request(long index)
    {
        AppendRequest request = new();
        request.Reset(WalWorld.Entry(1, index, 7, "b"));
        return request;
    }
}
