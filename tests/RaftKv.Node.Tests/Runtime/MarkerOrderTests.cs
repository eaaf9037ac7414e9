using RaftKv.Node.Tests.Support;
using RaftKv.Node.Workers;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: docs/internals/architecture.md, "Marker files".</summary>
public sealed class MarkerOrderTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_marker_follows_earlier_work_and_precedes_later_writes()
    {
        await using RaftNode node =
            await RaftNode.StartAsync(new() { Storage = new MemoryDirectory(), RequestTimeout = Until.WaitLimit }, new ListMachine(), Token);
        using Gate gate = new();
        await Until.Bootstrapped(node);
        await node.ProposeAsync(new byte[] { 1 }, Token);
        HostRuntime host = node.Runtime.Host;
        TaskCompletionSource isBlocked = new(TaskCreationOptions.RunContinuationsAsynchronously);
        host.LogWriteWorker.Enqueue(() =>
        {
            isBlocked.SetResult();
            gate.Wait();
        });
        await isBlocked.Task;
        long lastIndex = host.Log.LastIndex(0);
        List<(string Job, long LastIndex)> jobs = [];

        host.LogWriteWorker.Enqueue(() => jobs.Add(("work", host.Log.LastIndex(0))));
        host.LogWriteWorker.EnqueueMarker(() => jobs.Add(("marker", host.Log.LastIndex(0))));
        Task write = node.ProposeAsync(new byte[] { 2 }, Token).AsTask();
        await Until.True(() => host.LogWriteWorker.QueueLength >= 3, "the write is queued");
        gate.Open();
        await write;

        Assert.Equal([("work", lastIndex), ("marker", lastIndex)], jobs);
        Assert.True(host.Log.LastIndex(0) > lastIndex);
    }
}
