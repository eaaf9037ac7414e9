using RaftKv.Commands;
using RaftKv.Coordination;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Network;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>
/// Three members each hold a lock of ten seconds, while their links carry far less than the load. The urgent connections must keep the locks and
/// the leader, and must hide neither a lag nor a dead main connection.
/// </summary>
internal sealed class NarrowLinkStory
{
    private const long Second = 1_000_000;
    private const int WritesPerSecond = 20;

    private static readonly TimeSpan TimeToLive = TimeSpan.FromSeconds(10);
    private static readonly MvccOptions Files = new() { CacheBytes = 16 << 20 };

    private readonly SplittableRandom _random;
    private readonly SimulatedCluster _cluster;

    // The leader is first, and the member that may lag is last.
    private readonly SimulatedNode[] _nodes;
    private readonly KeyValueStore[] _stores;
    private readonly LockHandle[] _locks;
    private readonly Term _term;
    private readonly byte[] _value;
    private int _writeCount;

    private NarrowLinkStory(SplittableRandom random, bool hasEarlierLeader)
    {
        _random = random;
        LogFormat newest = new(4, MachineFormat.Newest);
        _cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = random.NextUInt64(),
            SegmentBytes = 1 << 20,
            OpenMachine = static (_, directory) => new KeyValueStateMachine(directory, Files, wakesWatchesInline: true),
            Formats = new LogFormatRange(LogFormat.First, newest),
        });
        // Like TCP, the connections keep the order and drop nothing.
        _cluster.Network.Faults = new() { DelayMicrosMin = 200, DelayMicrosMax = 200 };
        _cluster.Network.BandwidthLimiter.QueueMicrosMax = long.MaxValue;
        Dictionary<SimulatedNode, KeyValueStore> stores = _cluster.Nodes.ToDictionary(static node => node, static node => node.OpenStore());
        _cluster.RunUntil(() => _cluster.Nodes.All(node => node.Requests!.Status.ActiveFormat == newest));
        _nodes = [.. _cluster.Nodes.OrderBy(node => node != _cluster.Leader)];
        _nodes[0].ChecksNoHoldKeys = hasEarlierLeader;
        _stores = [.. _nodes.Select(node => stores[node])];
        _locks = [.. _stores.Select((store, i) => Await(store.Locks.AcquireAsync($"lock/{i}", new LockOptions { TimeToLive = TimeToLive })))];
        _term = _nodes[0].Driver!.Term;
        _value = [.. Enumerable.Range(0, random.Range(8000, 16_000)).Select(_ => (byte)random.Next(256))];
        Write(Second + random.Next(3 * (int)Second));
        Require(_cluster.Network.UrgentCopyCount == 0, "A healthy cluster has used an urgent connection.");
    }

    /// <summary>A seed runs the plot with its remainder.</summary>
    public static int PlotCount => 8;

    private long LoadBytesPerSecond => WritesPerSecond * _value.Length;

    private bool IsLastMemberReady => _nodes[2].Driver!.NotReadyReason is null;

    /// <summary>Returns the violation, or null.</summary>
    public static string? Run(ulong seed)
    {
        try
        {
            // Keys are deleted under a leader that does not check them. BrokenHoldStory has a leader that does.
            NarrowLinkStory story = new(new SplittableRandom(seed).Fork("narrow link"), hasEarlierLeader: seed % (ulong)PlotCount is 3 or 4);
            Action[] plots =
            [
                story.NarrowOneFollower, story.NarrowAllLinks, story.SendLargeEntry, story.DeleteKeyBehindGrowingLag,
                story.DeleteKeyBehindSteadyLag, () => story.BreakMainConnections(areOutgoing: true),
                () => story.BreakMainConnections(areOutgoing: false), story.FloodThinLinks,
            ];
            plots[seed % (ulong)PlotCount]();
            return null;
        }
        catch (SimulationException failure)
        {
            return $"Narrow link, seed {seed}: {failure.Message}";
        }
    }

    private static void Require(bool condition, string violation) => SimulationException.ThrowUnless(condition, violation);

    private void NarrowOneFollower()
    {
        Narrow(_nodes[2], LoadBytesPerSecond * 10 / _random.Range(35, 50));
        Write(45 * Second);
        RequireLocksAndLeader();
        Require(!IsLastMemberReady, "A follower that lags by half a minute is ready.");
        _cluster.Network.BandwidthLimiter.RemoveLimits();
        _cluster.RunUntil(() => IsLastMemberReady);
    }

    private void NarrowAllLinks()
    {
        long bytesPerSecond = LoadBytesPerSecond * 10 / _random.Range(35, 50);
        Array.ForEach(_nodes, node => Narrow(node, bytesPerSecond));
        Write(20 * Second, writerCount: 3);
        RequireLocksAndLeader();
    }

    // The links carry 0.4 to 4 Mbit/s. A light load precedes the flood, and the delay may rise when the flood begins.
    private void FloodThinLinks()
    {
        long bytesPerSecond = (long)(50_000 * Math.Pow(10, _random.Next(100) / 100.0));
        double writesPerSecond = (double)bytesPerSecond / _value.Length * _random.Range(20, 40) / 10;
        Array.ForEach(_nodes, node => Narrow(node, bytesPerSecond));
        Write(3 * Second, writerCount: 3, writesPerSecond / 10);
        if (_random.Chance(0.5) && _random.Range(20_000, 120_000) is var delayMicros)
            _cluster.Network.Faults = new() { DelayMicrosMin = delayMicros, DelayMicrosMax = delayMicros };
        Write(20 * Second, writerCount: 3, writesPerSecond);
        RequireLocksAndLeader();
    }

    // Neither follower receives a whole message for more than ten seconds.
    private void SendLargeEntry()
    {
        Array.ForEach(_nodes, node => Narrow(node, 50_000));
        _ = _stores[0].PutAsync("large", new byte[_random.Range(550_000, 700_000)]).AsTaskInPlace();
        _cluster.Run(7 * Second);
        Require(!IsLastMemberReady, "A follower that has received no entry for seven seconds is ready.");
        Require(_cluster.Nodes.All(node => node.Driver!.Term == _term), "A large entry has caused an election.");
    }

    private void DeleteKeyBehindGrowingLag()
    {
        Narrow(_nodes[2], LoadBytesPerSecond / 4);
        Write(_random.Range(4, 10) * Second);
        DeleteKeyOfLastMember();
    }

    // The member applies the deletion while its lease is still valid, but none of its linearizable reads completes.
    private void DeleteKeyBehindSteadyLag()
    {
        Narrow(_nodes[2], LoadBytesPerSecond);
        for (int count = 0; count < 5 * WritesPerSecond; count++)
            _ = _stores[0].PutAsync($"{_writeCount++}", _value).AsTaskInPlace();
        Write(Second + _random.Next(3 * (int)Second));
        DeleteKeyOfLastMember();
    }

    private void BreakMainConnections(bool areOutgoing)
    {
        ConnectionFault fault = _random.Chance(0.5) ? ConnectionFault.Broken : ConnectionFault.Stalled;
        foreach (SimulatedNode follower in _nodes[1..])
        {
            (SimulatedNode from, SimulatedNode to) = areOutgoing ? (_nodes[0], follower) : (follower, _nodes[0]);
            _cluster.Network.SetConnectionFault(from.Id, to.Id, isUrgent: false, fault);
        }
        Write(8 * Second, writerCount: 3);
        Require(_cluster.Network.UrgentCopyCount > 0, "A connection that gets no response has caused no copy.");
        Require(_nodes[0].Driver!.Role != Role.Leader, "A leader that can commit nothing has stayed in office.");
    }

    private void DeleteKeyOfLastMember()
    {
        RequireLocksAndLeader();
        Require(Await(_stores[0].DeleteAsync(KeyRange.Prefix("lock/2"))).Deleted == 1, "The holder has no key.");
        Write((long)TimeToLive.TotalMicroseconds);
        Require(!_locks[2].IsHeld, "A lagging member holds a lock whose key was deleted a time to live ago.");
    }

    private void RequireLocksAndLeader()
    {
        Require(Array.TrueForAll(_locks, static held => held.IsHeld), "A lock was lost.");
        Require(_cluster.Nodes.All(node => node.Driver!.Term == _term && node.Driver.Leader == _nodes[0].Id), "A member has lost its leader.");
    }

    private void Narrow(SimulatedNode node, long bytesPerSecond) => _cluster.Network.BandwidthLimiter.SetLimit(node.Id, bytesPerSecond);

    // Overload refuses many of these writes, so their results are ignored.
    private void Write(long micros, int writerCount = 1, double writesPerSecond = WritesPerSecond)
    {
        long intervalMicros = (long)(Second / writesPerSecond);
        for (long elapsed = 0; elapsed < micros; elapsed += intervalMicros)
        {
            _ = _stores[_writeCount % writerCount].PutAsync($"{_writeCount++ % 64}", _value).AsTaskInPlace();
            _cluster.Run(intervalMicros);
        }
    }

    private T Await<T>(ValueTask<T> call) => _cluster.Await(call);
}
