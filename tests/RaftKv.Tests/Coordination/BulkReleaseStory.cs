using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Testing.Stores;
using RaftKv.Testing.World;

namespace RaftKv.Tests.Coordination;

/// <summary>
/// A replica releases half of its partitions to one that joins, while it renews their lease. That must cost no further renewals, no other hold and
/// no election. Partitions that are stopping must not hide the deleted key of one that runs.
/// </summary>
internal sealed class BulkReleaseStory
{
    private const long TimeToLiveMicros = 2_000_000;

    private static readonly LockOptions Options = new() { TimeToLive = TimeSpan.FromMicroseconds(TimeToLiveMicros) };

    private readonly SplittableRandom _random;
    private readonly int _count;
    private readonly StoreCluster _world;
    private readonly SimulatedNode _holder;
    private readonly LockHandle _unrelatedLock;
    private readonly Term _term;
    private readonly List<PartitionOwnership> _started = [];
    private Func<PartitionOwnership, long> _windDownMicros = static _ => 0;
    private int _renewalCount;

    private BulkReleaseStory(SplittableRandom random, int count, bool mayLead)
    {
        _random = random;
        _count = count;
        _world = new StoreCluster(random.Fork("cluster"), members: 3, hasShortLogs: false);
        int delayMicros = random.Range(1000, 10_000);
        Cluster.Network.Faults = new() { DelayMicrosMin = delayMicros, DelayMicrosMax = delayMicros };
        _holder = mayLead && random.Chance(0.3) ? Cluster.Leader! : Cluster.Nodes.First(node => node != Cluster.Leader);
        _unrelatedLock = _world.Await(_world.StoreOf(_holder).Locks.AcquireAsync("lock", Options));
        _term = _holder.Driver!.Term;
        StartReplica(new PassThrough(_world.StoreOf(_holder)) { Before = (call, _) => _renewalCount += call == "KeepAlive" ? 1 : 0 }, default);
        _world.RunUntil(() => _started.Count == count);
        _world.Run(random.Next((int)TimeToLiveMicros));
    }

    /// <summary>A seed runs the plot with its remainder.</summary>
    public static int PlotCount => 2;

    private SimulatedCluster Cluster => _world.Cluster;

    private KeyValueStore LeaderStore => _world.StoreOf(Cluster.Leader!);

    /// <summary>Returns the violation, or null.</summary>
    public static string? Run(ulong seed, int count = 256)
    {
        try
        {
            bool deletesKey = seed % (ulong)PlotCount == 1;
            BulkReleaseStory story = new(new SplittableRandom(seed).Fork("bulk release"), count, mayLead: !deletesKey);
            if (deletesKey)
                story.DeleteKeyBesideStoppingPartitions();
            else
                story.ReleaseDuringRenewals();
            story.RequireLockAndLeader();
            return null;
        }
        catch (Exception failure) when (failure is SimulationException or RaftKvException)
        {
            return $"A bulk release, seed {seed}: {failure.Message}";
        }
    }

    private static void Require(bool condition, string violation) => SimulationException.ThrowUnless(condition, violation);

    private void ReleaseDuringRenewals()
    {
        (long joinedAt, int renewalsBefore) = (Cluster.NowMicros, _renewalCount);
        _windDownMicros = _ => _random.Next((int)TimeToLiveMicros / 2);

        StartReplica(LeaderStore, default);
        _world.RunUntil(() => _started.Count >= _count * 3 / 2);
        _world.Run(TimeToLiveMicros);

        // One renewal may be in flight when the partitions begin to stop, and is then repeated.
        long renewalsMax = ((Cluster.NowMicros - joinedAt) / (TimeToLiveMicros / 4)) + 2;
        Require(_renewalCount - renewalsBefore <= renewalsMax, $"{_renewalCount - renewalsBefore} renewals were sent, instead of {renewalsMax}.");
        Require(_started.Count == _count * 3 / 2, $"{_started.Count - _count} methods have started for {_count / 2} moves.");
        Require(_started.Count(static partition => partition.IsHeld) == _count, "A partition that did not have to move is lost.");
    }

    // The first replica gets back the partitions that it has released, so its newest keys follow those of methods that have yet to end.
    private void DeleteKeyBesideStoppingPartitions()
    {
        using CancellationTokenSource stopping = new();
        PartitionOwnership[] first = [.. _started];
        _windDownMicros = partition => partition.Index % 2 == 0 && first.Contains(partition) ? 100 * TimeToLiveMicros : 0;
        StartReplica(LeaderStore, stopping.Token);
        _world.Run(TimeToLiveMicros);
        stopping.Cancel();
        _world.Run(TimeToLiveMicros);
        PartitionOwnership[] running = [.. _started.Where(static partition => partition.IsHeld)];
        Require(running.Length > _count / 2 && running.Length < _count, $"{running.Length} of {_count} partitions run.");

        _holder.Conditions.DiskHangs = true;
        PartitionOwnership broken = running[_random.Next(running.Length)];
        _world.Await(LeaderStore.DeleteAsync(KeyRange.Single(broken.WaitEntry.Key)));
        _world.Run(TimeToLiveMicros / 2);

        Require(!broken.IsHeld, $"Partition {broken.Index} outlives its key.");
        Require(running.Count(static partition => partition.IsHeld) == running.Length - 1, "A partition is lost with the key of another.");
    }

    private void RequireLockAndLeader()
    {
        Require(_unrelatedLock.IsHeld, "An unrelated lock is lost.");
        Require(Cluster.Leader?.Driver!.Term == _term, "There was an election.");
    }

    private void StartReplica(IKeyValueStore store, CancellationToken stopping) =>
        _ = store.Partitions.RunAsync("partitions", _count, OwnAsync, Options, stopping);

    // The callbacks of the method's own token would run on the thread pool.
    private Task OwnAsync(PartitionOwnership partition, CancellationToken lost)
    {
        _started.Add(partition);
        TaskCompletionSource ended = new();
        partition.WaitEntry.EndedToken.UnsafeRegister(_ => Cluster.Events.ScheduleAfter(_windDownMicros(partition), ended.SetResult), null);
        return ended.Task;
    }
}
