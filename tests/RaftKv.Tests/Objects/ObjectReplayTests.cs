using RaftKv.Objects;
using RaftKv.Testing.World;
using RaftKv.Tests.Objects.Upgrades;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Objects;

/// <summary>A build that charges a fee does not change the deposits that a build without the fee has acknowledged.</summary>
public sealed class ObjectReplayTests
{
    private const long Second = 1_000_000;

    private static readonly JournalBuild Free = new(IsFixed: true);
    private static readonly JournalBuild Charging = new(IsFixed: true, Fee: 1);

    private readonly StoreWorld _world = new(seed: 1);

    // The leader comes first.
    private readonly SimulatedNode[] _nodes;
    private readonly ReplicatedObject<Journal>[] _replicas;

    public ObjectReplayTests()
    {
        _nodes = [.. _world.Cluster.Nodes.OrderBy(node => node != _world.Cluster.Leader)];
        _replicas = [.. _nodes.Select(node => Free.Open(_world.Store(node)))];
        // Each snapshot doubles the interval, so the next one is due first on a replica that restarts.
        for (int i = 0; i < 5; i++)
            Run(_replicas[0].SnapshotAsync());
    }

    [Long]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_restarted_replica_whose_replay_differs_adopts_the_acknowledged_state_and_warns(bool catchesUp)
    {
        Deposit(0);

        Restart(1, Charging, catchesUp);

        int first = Balance(_replicas[1]);
        _world.Cluster.Run(10 * Second);
        Assert.Equal([1000, 1000, 1000, 1000], [.. _replicas.Select(Balance), first]);
        Assert.Equal([false, true, false], _replicas.Select(static replica => replica.Warning is not null));
    }

    [Long]
    [Fact]
    public void Killing_and_upgrading_one_replica_after_another_keeps_the_acknowledged_state()
    {
        Deposit(0);

        for (int i = 0; i < _nodes.Length; i++)
        {
            Restart(i, Charging);
            Assert.Equal(1000, Balance(_replicas[i]));
        }
    }

    [Long]
    [Theory]
    [InlineData("timer")]
    [InlineData("call")]
    [InlineData("stop")]
    public void A_replica_that_has_sent_nothing_leaves_the_snapshot_to_the_sender(string cause)
    {
        Restart(1, Charging, catchesUp: true);
        Balance(_replicas[1]);
        Deposit(2);
        Balance(_replicas[1]);

        if (cause == "timer")
            _world.Cluster.Run(10 * Second);
        else
            Run(cause == "call" ? _replicas[1].SnapshotAsync() : _world.Store(_nodes[1]).DisposeAsync().AsTask());

        Assert.Equal(1000, Balance(_replicas[2]));
        Assert.NotNull(_replicas[1].Warning);
    }

    [Long]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Stopping_all_replicas_in_order_leaves_nothing_to_replay(bool disposesObjectsFirst)
    {
        Deposit(0);
        if (disposesObjectsFirst)
            Array.ForEach(_replicas, static replica => replica.Dispose());

        // A simulated member cannot apply entries after its store is closed, so the others are killed as soon as the first has stopped.
        Run(_world.Store(_nodes[0]).DisposeAsync().AsTask());
        for (int i = 0; i < _nodes.Length; i++)
            Restart(i, Charging);

        Assert.Equal([1000, 1000, 1000], _replicas.Select(Balance));
    }

    [Fact]
    public void After_a_crash_of_all_replicas_a_quorum_serves_the_replayed_state()
    {
        Deposit(0);

        _nodes[0].Kill();
        Restart(1, Free);
        Restart(2, Free);
        _world.NextLeader(_nodes[0]);

        Assert.Equal([1000, 1000], _replicas[1..].Select(Balance));
        Assert.All(_replicas[1..], static replica => Assert.Null(replica.Warning));
    }

    private void Deposit(int replica)
    {
        for (int i = 0; i < 10; i++)
            _world.Run(_replicas[replica].ExecuteAsync<int>(new Posting(100, PostingKind.Valid)));
    }

    private int Balance(ReplicatedObject<Journal> replica) => _world.Run(replica.QueryAsync(static journal => journal.Ids.Sum()));

    private void Restart(int replica, JournalBuild build, bool catchesUp = false)
    {
        _nodes[replica].Kill();
        _nodes[replica].Start();
        // A member that has caught up does not replay the old checkpoints, which would lengthen its interval between snapshots.
        if (catchesUp)
            _world.Run(_world.Store(_nodes[replica]).ReadBarrierAsync());
        _replicas[replica] = build.Open(_world.Store(_nodes[replica]));
    }

    private void Run(Task call)
    {
        _world.Cluster.RunUntil(() => call.IsCompleted);
        Assert.Null(call.Exception);
    }
}
