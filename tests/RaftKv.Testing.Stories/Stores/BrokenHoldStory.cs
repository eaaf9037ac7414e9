using RaftKv.Coordination;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>
/// A member that applies nothing has a hold of each kind. It must keep them while their keys exist, also after a change of leader and after their
/// leases have lost other keys. No holder may outlive the deletion of its key by more than its time to live. Partitions share a lease, and
/// each must be lost alone.
/// </summary>
internal sealed class BrokenHoldStory
{
    private const long Second = 1_000_000;
    private const long TimeToLiveMicros = 10 * Second;
    private const int PartitionCount = 12;

    private static readonly LockOptions Options = new() { TimeToLive = TimeSpan.FromMicroseconds(TimeToLiveMicros) };

    private readonly SplittableRandom _random;
    private readonly StoreCluster _world;
    private readonly SimulatedNode _holder;
    private readonly Hold[] _holds;
    private readonly List<PartitionOwnership> _partitions = [];

    // The keys of the holds, and of a registration, which has no handle that reports a loss.
    private readonly KeyValue[] _keys;

    private BrokenHoldStory(SplittableRandom random, bool hasShortLogs)
    {
        _random = random;
        _world = new StoreCluster(random.Fork("cluster"), members: 3, hasShortLogs);
        // Like TCP, the connections keep the order and drop nothing.
        Cluster.Network.Faults = new() { DelayMicrosMin = 200, DelayMicrosMax = 200 };
        Cluster.Network.BandwidthLimiter.QueueMicrosMax = long.MaxValue;
        _holder = Cluster.Nodes.First(node => node != Cluster.Leader);
        KeyValueStore store = _world.StoreOf(_holder);
        _ = store.Queues.EnqueueAsync("queue", default).AsTaskInPlace();
        IAsyncEnumerator<Leadership> turns = store.Elections.LeadAsync("election", default, Options).GetAsyncEnumerator();
        _world.Await(turns.MoveNextAsync());
        _holds =
        [
            _world.Await(store.Locks.AcquireAsync("lock", Options)), turns.Current,
            _world.Await(store.Semaphores.AcquireAsync("semaphore", 2, Options)), _world.Await(store.Queues.TakeAsync("queue", Options))!,
        ];
        _world.Await(store.Services.RegisterAsync("service", default(ReadOnlyMemory<byte>), Options));
        _keys = [.. _world.Await(store.RangeAsync(KeyRange.All)).Items.Where(static pair => pair.Lease != 0)];
        Require(_keys.Length == _holds.Length + 1, "Each hold must have one key with a lease.");
        _ = store.Partitions.RunAsync("partitions", PartitionCount, OwnForeverAsync, Options);
        _world.RunUntil(() => _partitions.Count == PartitionCount);
        _world.Run(random.Next(3 * (int)Second));
    }

    /// <summary>A seed runs the plot with its remainder: a hanging disk, a snapshot transfer, or a backed-up connection.</summary>
    public static int PlotCount => 3;

    private SimulatedCluster Cluster => _world.Cluster;

    private KeyValueStore LeaderStore => _world.StoreOf(Cluster.Leader!);

    /// <summary>Returns the violation, or null.</summary>
    public static string? Run(ulong seed)
    {
        try
        {
            ulong plot = seed % (ulong)PlotCount;
            BrokenHoldStory story = new(new SplittableRandom(seed).Fork("broken hold"), hasShortLogs: plot == 1);
            Action[] lags = [story.HangDisk, story.FetchSnapshot, story.BackUpConnection];
            lags[plot]();
            story.KeepAndBreakHolds();
            return null;
        }
        catch (Exception failure) when (failure is SimulationException or RaftKvException)
        {
            return $"A broken hold, seed {seed}: {failure.Message}";
        }
    }

    private static void Require(bool condition, string violation)
    {
        if (!condition)
            throw new SimulationException(violation);
    }

    private Task OwnForeverAsync(PartitionOwnership partition, CancellationToken lost)
    {
        _partitions.Add(partition);
        return new TaskCompletionSource().Task;
    }

    private void HangDisk() => _holder.Conditions.DiskHangs = true;

    private void FetchSnapshot()
    {
        Cluster.Network.Isolate(_holder.Id, Cluster.Nodes.Select(static node => node.Id));
        WriteFiller();
        _world.RunUntil(() => Cluster.Nodes.All(node => node == _holder || node.Driver!.Status.Base.Index > _holder.Driver!.Status.Last.Index));
        Cluster.Network.Heal();
        NarrowLink();
    }

    private void BackUpConnection()
    {
        NarrowLink();
        WriteFiller();
    }

    private void NarrowLink() => Cluster.Network.BandwidthLimiter.SetLimit(_holder.Id, 10_000);

    // The narrow link needs minutes for this.
    private void WriteFiller()
    {
        for (int i = 0; i < 150; i++)
            _world.Await(LeaderStore.PutAsync($"filler/{i}", Enumerable.Range(0, 8000).Select(_ => (byte)_random.Next(256)).ToArray()));
    }

    private void KeepAndBreakHolds()
    {
        foreach (KeyValue key in _keys)
        {
            _world.Await(LeaderStore.PutAsync("other", "", new PutOptions { Lease = key.Lease }));
            _world.Await(LeaderStore.DeleteAsync(KeyRange.Single("other")));
        }
        if (_random.Chance(0.5))
            ChangeLeader();
        _world.Run(TimeToLiveMicros + Second);
        Require(Array.TrueForAll(_holds, static hold => hold.IsHeld), "A holder on a lagging member has lost its hold, although its key exists.");
        Require(Array.TrueForAll(_keys, HasLease), "The lease of an intact key has ended.");

        long deletedAt = Cluster.NowMicros;
        PartitionOwnership broken = _partitions[_random.Next(PartitionCount)];
        long revision = _world.Await(LeaderStore.DeleteAsync(KeyRange.Single(broken.WaitEntry.Key))).Revision;
        foreach (KeyValue key in _keys)
        {
            // A key that loses its lease no longer belongs to the holder either.
            revision = _random.Chance(0.7)
                ? _world.Await(LeaderStore.DeleteAsync(KeyRange.Single(key.Key))).Revision
                : _world.Await(LeaderStore.PutAsync(key.Key, key.Value)).Revision;
        }
        if (_random.Chance(0.5))
            ChangeLeader();
        _world.Run(deletedAt + TimeToLiveMicros - Cluster.NowMicros);
        Require(((KeyValueStateMachine)_holder.Machine!).Store.Revision < revision - _keys.Length, "The holder's member does not lag.");
        foreach (Hold hold in _holds.Append(broken))
            Require(hold is { IsHeld: false, Lost.IsCancellationRequested: true }, $"A {hold.GetType().Name} outlives its key by its time to live.");
        _world.Run(TimeToLiveMicros + Second);
        Require(!Array.Exists(_keys, HasLease), "A holder still renews the lease of a key that is gone.");
        foreach (PartitionOwnership other in _partitions.Where(partition => partition != broken))
            Require(other.IsHeld, $"Partition {other.Index} is lost with the key of another: {other.WaitEntry.Lease.EndReason?.Text}.");
    }

    private bool HasLease(KeyValue key) => _world.Await(LeaderStore.Leases.GetAsync(key.Lease)) is not null;

    private void ChangeLeader()
    {
        SimulatedNode successor = Cluster.Nodes.Single(node => node != _holder && node != Cluster.Leader);
        Cluster.Leader!.TransferLeadership(successor.Id);
        _world.RunUntil(() => Cluster.Leader == successor && successor.Requests!.Status.Raft.Role == Role.Leader);
    }
}
