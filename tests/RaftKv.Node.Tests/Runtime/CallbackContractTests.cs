using System.Diagnostics;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: the threading contract of <see cref="IStateMachine"/> and <see cref="ISnapshotMachine"/>.</summary>
public sealed class CallbackContractTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("Apply", false)]
    [InlineData("Checkpoint", false)]
    [InlineData("Checkpoint", true)]
    public async Task A_group_does_not_wait_for_a_tick_while_other_groups_block_all_threads(string callback, bool isParallel)
    {
        using TemporaryFolder directory = new();
        await using NodeHost host = await NodeHost.OpenAsync(
            new RaftNodeOptions { DataDirectory = directory.Path, TimeProvider = new ManualTime(), LogSegmentBytes = 1 << 20 }, Token);
        using Gate gate = new();
        int blocked = 0;
        for (int group = 1; group <= Environment.ProcessorCount + 1; group++)
        {
            ContractMachine machine = new(isParallel) { Inside = Block(callback, gate, () => Interlocked.Increment(ref blocked)) };
            _ = (await host.StartGroupAsync(new GroupId(group), [], machine, Token)).CommitAsync(new byte[1], Token).AsTask();
            await Until.True(() => blocked == group, $"group {group} has reached {callback}");
        }

        RaftNode free = await host.StartGroupAsync(default, [], new ListMachine(), Token);
        await free.ProposeAsync(new byte[1], Token).AsTask().WaitAsync(Until.WaitLimit, Token);
    }

    [Long]
    [Theory]
    [InlineData("OpenSnapshot", false)]
    [InlineData("OpenSnapshot", true)]
    [InlineData("Length", true)]
    [InlineData("Read", false)]
    [InlineData("Snapshot.Dispose", false)]
    [InlineData("BeginReceive", false)]
    [InlineData("Write", true)]
    [InlineData("Verify", false)]
    [InlineData("Install", true)]
    public async Task A_blocked_transfer_callback_delays_the_stop_of_its_own_group_but_no_other_group(string callback, bool isParallel)
    {
        await using HostCluster cluster = new(3) { HasShortLogs = true };
        await cluster.StartHostsAsync();
        using Gate gate = new();
        bool isBlocked = false;
        (RaftNode Node, ContractMachine Machine)[] stuck =
            await BeginTransferAsync(cluster, 1, isParallel, Block(callback, gate, () => isBlocked = true));
        await Until.True(() => isBlocked, $"{callback} is called");

        Task stopping = Task.WhenAll(stuck.Select(StopAsync));
        (RaftNode Node, ContractMachine Machine)[] other = await BeginTransferAsync(cluster, 2, isParallel, null);
        await Until.True(() => other[^1].Machine.Installed > 0, "another group has transferred its state");
        gate.Open();
        await Task.WhenAll([stopping, .. other.Select(StopAsync)]).WaitAsync(Until.WaitLimit, Token);

        Assert.Equal("", string.Join("; ", stuck.Concat(other).SelectMany(member => member.Machine.Breaches)));
    }

    [Long]
    [Fact]
    public async Task A_member_catches_up_although_every_snapshot_takes_eleven_seconds_to_open()
    {
        await using HostCluster cluster = new(3) { HasShortLogs = true };
        await cluster.StartHostsAsync();
        (RaftNode Node, ContractMachine Machine)[] members = await BeginTransferAsync(cluster, 1, isParallel: true, name =>
        {
            // Real time, because a limit on a blocked thread need not use the node's clock.
            long start = Stopwatch.GetTimestamp();
            if (name == "OpenSnapshot")
                SpinWait.SpinUntil(() => Stopwatch.GetElapsedTime(start).TotalSeconds >= 11);
        });
        await Until.True(() => members[^1].Machine.Installed > 0, "the late member has the state");
    }

    private static Action<string> Block(string callback, Gate gate, Action reached) => name =>
    {
        if (name != callback)
            return;
        reached();
        gate.Wait();
    };

    private static async Task StopAsync((RaftNode Node, ContractMachine Machine) member)
    {
        await member.Node.DisposeAsync();
        member.Machine.Close();
    }

    // Starts a group's third member after the other two have released the start of their logs.
    private static async Task<(RaftNode, ContractMachine)[]> BeginTransferAsync(
        HostCluster cluster, long group, bool isParallel, Action<string>? inside)
    {
        async Task<(RaftNode Node, ContractMachine)> StartAsync(long host)
        {
            ContractMachine machine = new(isParallel) { Inside = inside };
            return (await cluster[host].StartGroupAsync(new GroupId(group), [], machine, Token), machine);
        }

        (RaftNode Node, ContractMachine)[] early = [await StartAsync(1), await StartAsync(2)];
        await Until.True(
            async () =>
            {
                // An election may fail a write, and the next one replaces it.
                await Task.WhenAny(early[0].Node.ProposeAsync(new byte[1], Token).AsTask());
                return early.All(member => member.Node.Status.Raft.Base.Index > LogIndex.Zero);
            },
            "the logs are released");
        return [.. early, await StartAsync(3)];
    }
}
