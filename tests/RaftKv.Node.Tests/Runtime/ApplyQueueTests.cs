using System.Collections.Concurrent;
using RaftKv.Node.Tests.Support;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="Workers.ApplyQueue"/>: which threads a machine works on.</summary>
public sealed class ApplyQueueTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "Long"])]
    public async Task Neither_commands_nor_checkpoints_run_on_the_thread_pool(bool besideApply)
    {
        using TemporaryFolder directory = new();
        ThreadNotingMachine machine = new() { CheckpointsBesideApply = besideApply };
        RaftNodeOptions options = new() { DataDirectory = directory.Path, RequestTimeout = Until.WaitLimit };
        await using RaftNode node = await RaftNode.StartAsync(options, machine, Token);
        for (int i = 0; i < 40; i++)
            await node.ProposeAsync(new byte[] { 1 }, Token);
        machine.CheckpointDue = true;
        await node.ProposeAsync(new byte[] { 1 }, Token);
        await Until.True(() => machine.CheckpointedByPool is not null, "the checkpoint is done");
        Assert.False(machine.CheckpointedByPool);
        Assert.DoesNotContain(true, machine.AppliedByPool);
    }

    [Long]
    [Fact]
    public async Task Only_quick_commands_are_applied_outside_the_apply_thread_and_all_stay_in_order()
    {
        ConcurrentBag<byte> elsewhere = [];
        await using TestCluster cluster = new(3) { NewMachine = () => new HintingList(elsewhere.Add), TickInterval = TestCluster.PatientTick / 6 };
        await cluster.StartAllAsync();
        RaftNode leader = await cluster.UntilLeaderAsync();
        int count = 0;
        await Until.True(
            async () =>
            {
                await leader.ProposeAsync(new[] { count % 2 == 0 ? HintingList.Quick : HintingList.Slow, (byte)count++ }, Token);
                return count >= 100 && !elsewhere.IsEmpty;
            },
            "a command was applied on a connection's thread");

        // The followers get no requests, so the timer applies their last commands.
        await Until.True(() => cluster.Nodes.All(node => cluster.Machine(node.Status.NodeId.Value).Count == count), "all have applied everything");
        Assert.DoesNotContain(HintingList.Slow, elsewhere);
        Assert.All(
            cluster.Nodes,
            node => Assert.Equal(
                Enumerable.Range(0, count).Select(static number => (byte)number),
                cluster.Machine(node.Status.NodeId.Value).Commands.Select(static command => command[1])));
    }

    // Reports the kind of each command that is applied outside the apply threads.
    private sealed class HintingList : ListMachine, IApplyHints
    {
        public const byte Quick = 1;
        public const byte Slow = 2;

        public HintingList(Action<byte> appliedElsewhere) => ThrowOn = command =>
        {
            if (!Thread.CurrentThread.Name!.StartsWith("RaftKv apply", StringComparison.Ordinal))
                appliedElsewhere(command.Payload.Span[0]);
            return false;
        };

        public bool TakeObserved() => false;

        public bool IsQuick(ReadOnlyMemory<byte> command) => command.Span[0] == Quick;
    }
}
