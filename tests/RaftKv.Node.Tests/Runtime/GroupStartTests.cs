using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Testing.Disk;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: docs/using/sharding.md, "Start or join a group".</summary>
public sealed class GroupStartTests
{
    private static readonly GroupId Group = new(1);

    private readonly SimulatedDisk _disk = new(new SplittableRandom(1));

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_group_serves_after_each_host_has_lost_power_right_after_starting_it()
    {
        await using HostCluster cluster = new(3);
        SimulatedDisk[] disks = [.. Enumerable.Range(1, 3).Select(static seed => new SimulatedDisk(new SplittableRandom((ulong)seed)))];
        for (int host = 1; host <= 3; host++)
        {
            await cluster.StartHostAsync(host, disks[host - 1].Root);
            await cluster.StartMemberAsync(host, Group.Value);
            disks[host - 1].Crash();
            await cluster.StopHostAsync(host);
        }

        for (int host = 1; host <= 3; host++)
        {
            await cluster.StartHostAsync(host, disks[host - 1].Root);
            Assert.Equal([Group], cluster[host].StoredGroups);
            await cluster.JoinMemberAsync(host, Group.Value);
        }

        await cluster.Node(1, Group.Value).ProposeAsync(new byte[1], Token);
    }

    [Fact]
    public async Task Starts_that_wait_for_the_same_flush_share_the_next_one()
    {
        await using HostCluster cluster = new(2);
        await cluster.StartHostAsync(1, _disk.Root);
        NodeHost host = cluster[1];
        RaftNode first = await host.StartGroupAsync(new GroupId(0), [], new ListMachine(), Token);
        using ManualResetEventSlim mayWrite = new();
        TaskCompletionSource isBlocked = new(TaskCreationOptions.RunContinuationsAsynchronously);
        first.Runtime.Host.LogWriteWorker.Enqueue(() =>
        {
            isBlocked.SetResult();
            mayWrite.Wait(Token);
        });
        await isBlocked.Task;
        int flushes = 0;
        _disk.Faults = operation =>
        {
            flushes += operation is { Kind: DiskOperationKind.Flush, Path: "wal/0000000000000000001.wal" } ? 1 : 0;
            return DiskFault.None;
        };

        Task[] starts = [.. Enumerable.Range(1, 10).Select(group => host.StartGroupAsync(new GroupId(group), [], new ListMachine(), Token))];
        await Until.True(() => first.Runtime.Host.LogWriteWorker.QueueLength >= 2 * starts.Length || starts[0].IsCompleted, "all starts wait");
        bool hasReturnedEarly = Array.Exists(starts, static start => start.IsCompleted);
        mayWrite.Set();
        await Task.WhenAll(starts);

        Assert.False(hasReturnedEarly);
        Assert.Equal(1, flushes);
    }

    [Theory]
    [InlineData(RaftKvError.Storage)]
    [InlineData(RaftKvError.NoSpace)]
    public async Task A_start_fails_with_an_unknown_outcome_if_the_log_cannot_be_written(RaftKvError error)
    {
        DiskFault fault = error == RaftKvError.NoSpace ? DiskFault.Full : DiskFault.Fail;
        await using HostCluster cluster = new(2);
        await cluster.StartHostAsync(1, _disk.Root);
        _disk.Faults = operation => operation is { Kind: DiskOperationKind.Write, Path: "wal/0000000000000000001.wal" } ? fault : DiskFault.None;

        RaftKvException failure = await Assert.ThrowsAsync<RaftKvException>(() => cluster.StartMemberAsync(1, Group.Value));

        Assert.Equal((error, WriteOutcome.Unknown), (failure.Error, failure.Outcome));
        Assert.Null(cluster[1].Find(Group));
    }

    [Fact]
    public async Task A_forgotten_group_starts_without_members_and_is_not_stored()
    {
        await using HostCluster cluster = new(2);
        await cluster.StartHostAsync(1, _disk.Root);
        await (await cluster.StartMemberAsync(1, Group.Value)).DisposeAsync();
        await cluster[1].ForgetGroupAsync(Group, Token);

        RaftNode node = await cluster.StartMemberAsync(1, Group.Value);

        Assert.Empty(node.Status.Raft.Configuration.Members());
        Assert.Empty(cluster[1].StoredGroups);
    }

    [Fact]
    public async Task A_stored_group_resumes_with_a_member_that_is_missing_from_the_settings()
    {
        await using HostCluster cluster = new(2);
        await cluster.StartHostsAsync();
        await cluster.StartGroupAsync(Group.Value);
        await cluster.Node(1, Group.Value).ProposeAsync(new byte[1], Token);
        await cluster.StopHostAsync(1);
        cluster.RemoveFromSettings(2);
        await cluster.StartHostAsync(1);

        await Assert.ThrowsAsync<RaftKvException>(() => cluster.StartMemberAsync(1, Group.Value + 1, 1, 2));
        RaftNode node = await cluster.StartMemberAsync(1, Group.Value, 1, 2);

        await node.ReadBarrierAsync(Token);
        Assert.Single(cluster.Machine(1, Group.Value).Commands);
    }
}
