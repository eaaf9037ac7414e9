using RaftKv.Storage.Local;
using RaftKv.Storage.Tests.Wal;
using RaftKv.Testing.Disk;
using static RaftKv.Storage.Tests.Local.LocalWorld;

namespace RaftKv.Storage.Tests.Local;

/// <summary>Asynchronous commits share writes, block no thread of the caller or the pool, and always get an outcome.</summary>
public sealed class LocalStoreAsyncTests
{
    [Fact]
    public async Task Commits_during_a_flush_share_the_next_and_only_waiting_commits_are_canceled()
    {
        SimulatedDisk disk = NewDisk();
        using ManualResetEventSlim hangs = new(), goOn = new();
        using CancellationTokenSource cancellation = new();
        HangingDirectory directory = new(disk.Root, hangs, goOn);
        using LocalStore store = LocalStore.OpenIn(directory, Options(runsInline: false));
        store.Put("prepare", "the log");
        long flushes = disk.Flushes;
        disk.Faults = _ => Thread.CurrentThread.IsThreadPoolThread ? DiskFault.Fail : DiskFault.None;
        directory.Hang = true;
        List<Task<long>> commits = [store.CommitAsync(new LocalBatch().Put("taken", ""), cancellation.Token)];
        try
        {
            Assert.True(hangs.Wait(WaitLimit));
            Task waiting = store.CommitAsync(new LocalBatch().Put("canceled", ""), cancellation.Token);
            LocalBatch reused = new();
            for (int i = 0; i < 200; i++, reused.Clear())
                commits.Add(store.CommitAsync(reused.Put($"key/{i}", "")));
            await cancellation.CancelAsync();
            Assert.True(waiting.IsCanceled && store.CommitAsync(reused.Put("canceled", ""), cancellation.Token).IsCanceled);
            Assert.DoesNotContain(commits, commit => commit.IsCompleted);
        }
        finally
        {
            goOn.Set();
        }
        Assert.Equal(Enumerable.Range(3, 201).Select(i => (long)i), await Task.WhenAll(commits).WaitAsync(WaitLimit));
        disk.Faults = null;
        Assert.Equal((2, 200, 0), (disk.Flushes - flushes, store.Count("key/"), store.Count("canceled")));
    }

    [Fact]
    public async Task A_full_queue_rejects_commits_and_disposal_ends_the_waiting_ones()
    {
        // An inline store has no thread that would write them.
        LocalStore store = Open(NewDisk());
        LocalBatch batch = new LocalBatch().Put("a", "");
        Task[] waiting = [.. Enumerable.Range(0, LocalCommitQueue.WaitingCountMax).Select(_ => store.CommitAsync(batch))];
        await Assert.ThrowsAsync<StorageBusyException>(() => store.CommitAsync(batch));
        await Assert.ThrowsAsync<ArgumentException>("batch", () => store.CommitAsync(new LocalBatch().Require("a", 0)));
        store.Dispose();
        Assert.All([.. waiting, store.TryCommitAsync(batch)], commit => Assert.IsType<ObjectDisposedException>(commit.Exception?.InnerException));
    }

    [Fact]
    public async Task Blocking_and_asynchronous_callers_each_get_their_own_revision()
    {
        using LocalStore store = LocalStore.OpenIn(NewDisk().Root, Options(runsInline: false));
        async Task<long[]> AlternateAsync()
        {
            long[] revisions = new long[200];
            for (int i = 0; i < revisions.Length; i++)
                revisions[i] = i % 2 == 0 ? await store.CommitAsync(new LocalBatch().Put("a", "")) : store.Put("a", "");
            return revisions;
        }
        long[][] all = await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => Task.Run(AlternateAsync))).WaitAsync(WaitLimit);
        Assert.Equal(Enumerable.Range(2, 800).Select(i => (long)i), all.SelectMany(revisions => revisions).Order());
    }
}
