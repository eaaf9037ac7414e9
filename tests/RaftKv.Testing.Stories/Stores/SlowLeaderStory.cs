using RaftKv.Commands;
using RaftKv.Coordination;
using RaftKv.Node;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Network;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>
/// The followers write 640 KiB to 1 MiB a second and hold locks, while links become slow and stay slow. It checks that a quorum with good links and
/// disks, in which a full member has every committed entry, serves within a bound. If no quorum does better than the leader, the leader must stay.
/// Work that follows the leadership must end.
/// </summary>
internal sealed class SlowLeaderStory
{
    private const long Second = 1_000_000;
    private const long Megabit = 125_000;
    private const int ServesWithinSeconds = 25;
    private const int ServesForSeconds = 3;
    private const int UploadSecondsMax = 150;
    private const int LargeValueBytes = 256 * 1024;
    private const int SmallValueBytes = 16 * 1024;

    private static readonly MvccOptions Files = new() { CacheBytes = 16 << 20 };
    private static readonly LogFormat NewestFormat = new(4, MachineFormat.Newest);

    private readonly SplittableRandom _random;
    private readonly SimulatedCluster _cluster;
    private readonly Dictionary<SimulatedNode, KeyValueStore> _stores;
    private readonly SimulatedNode[] _followers;
    private readonly KeyValueStore[] _writers;
    private readonly LockHandle[] _locks;
    private readonly byte[] _value;
    private readonly List<Task> _pendingWrites = [];
    private SimulatedNode _leader;
    private LeaderUpload? _upload;
    private Term _firstTerm;
    private double _writesPerSecond;
    private double _dueWrites;
    private int _writeCount;

    private SlowLeaderStory(SlowLeaderPlot plot, SplittableRandom random)
    {
        _random = random;
        bool hasWitness = plot is SlowLeaderPlot.Witness or SlowLeaderPlot.OverloadWithWitness or SlowLeaderPlot.WitnessAndNarrowSeparateLinks;
        _cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = random.NextUInt64(),
            Members = hasWitness ? 2 : plot == SlowLeaderPlot.FiveVoters ? 5 : 3,
            ExtraGroupCount = plot == SlowLeaderPlot.ManyGroups ? 20 : 0,
            OpenMachine = static (_, directory) => new KeyValueStateMachine(directory, Files, wakesWatchesInline: true),
            Formats = new LogFormatRange(LogFormat.First, NewestFormat),
            SegmentBytes = 1 << 20,
        });
        // Like TCP, the connections keep the order and drop nothing.
        Links.QueueMicrosMax = long.MaxValue;
        _cluster.Network.Faults = new() { DelayMicrosMin = 500, DelayMicrosMax = 500 };
        _stores = _cluster.Nodes.ToDictionary(static node => node, static node => node.OpenStore());
        _cluster.RunUntil(() => _stores.Keys.All(static node => node.Requests!.Status.ActiveFormat == NewestFormat));
        _leader = _cluster.Leader!;
        _followers = [.. _stores.Keys.Where(node => node != _leader)];
        if (hasWitness)
            AddWitness();
        _writers = [.. _followers.Select(node => _stores[node])];
        LockOptions lockOptions = new() { TimeToLive = TimeSpan.FromSeconds(10) };
        _locks = [.. _writers.Select((store, i) => _cluster.Await(store.Locks.AcquireAsync($"lock/{i}", lockOptions)))];
        _value = new byte[plot switch
        {
            SlowLeaderPlot.UplinkOf1MegabitWithLargeValues => LargeValueBytes,
            SlowLeaderPlot.UplinkOf1MegabitWithSmallValues or >= SlowLeaderPlot.UploadFollowsLeader => SmallValueBytes,
            _ => SmallValueBytes << random.Next(5),
        }];
        _writesPerSecond = 1024.0 * random.Range(640, 1024) / _value.Length;
        _firstTerm = _leader.Driver!.Term;
        WriteForSeconds(random.Range(2, 4));
    }

    private LinkBandwidthLimiter Links => _cluster.Network.BandwidthLimiter;

    private long ElectionCount => _cluster.Nodes.Max(static node => node.Driver!.Term.Value) - _firstTerm.Value;

    /// <summary>Runs one of the plots that decide on a first handover, chosen by the seed's remainder. Returns the violation, or null.</summary>
    public static string? Run(ulong seed) => Run((SlowLeaderPlot)(seed % (ulong)SlowLeaderPlot.WitnessAndNarrowSeparateLinks), seed);

    /// <summary>Returns the violation, or null.</summary>
    public static string? Run(SlowLeaderPlot plot, ulong seed)
    {
        try
        {
            new SlowLeaderStory(plot, new SplittableRandom(seed).Fork("slow leader")).Play(plot);
            return null;
        }
        catch (SimulationException failure)
        {
            return $"{plot}, seed {seed}: {failure.Message}";
        }
    }

    private void Play(SlowLeaderPlot plot)
    {
        switch (plot)
        {
            case SlowLeaderPlot.UplinkOf20Kilobytes:
                // In a larger buffer, the heartbeats' copies would be late enough for an ordinary election.
                Links.SharedBufferBytes = 2048;
                NarrowUplinkAndRequireService(_leader, 20_000);
                break;
            case SlowLeaderPlot.UplinkOf1MegabitWithLargeValues or SlowLeaderPlot.UplinkOf1MegabitWithSmallValues or SlowLeaderPlot.FiveVoters
                or SlowLeaderPlot.Witness:
                NarrowUplinkAndRequireService(_leader, Megabit);
                break;
            case SlowLeaderPlot.LateMainConnections or SlowLeaderPlot.LateResponses:
                DelayGraduallyAndRequireService(delaysResponses: plot == SlowLeaderPlot.LateResponses);
                break;
            case SlowLeaderPlot.NarrowDownlink:
                Links.SetDownlink(_leader.Id, _random.Range(20_000, (int)Megabit));
                RequireService();
                break;
            case SlowLeaderPlot.NarrowSeparateLinks:
                Links.SetLimit(_leader.Id, _random.Range(20_000, (int)Megabit));
                RequireService();
                break;
            case SlowLeaderPlot.WitnessAndNarrowSeparateLinks:
                Links.SetLimit(_leader.Id, _random.Range(20_000, (int)Megabit));
                WriteForSeconds(ServesWithinSeconds);
                RequireLeaderToServeItsOwnWrites();
                break;
            case SlowLeaderPlot.ManyGroups:
                NarrowUplinkAndRequireService(_leader, Megabit);
                SimulationException.ThrowUnless(
                    !_leader.ExtraGroups.Any(static group => group.LeadsOthers), "A host with a narrow uplink still leads a group.");
                break;
            case SlowLeaderPlot.NarrowMemberIsElected:
                TransferToNarrowMemberAndRequireService();
                break;
            case SlowLeaderPlot.NarrowSuccessor:
                NarrowUplinkAndRequireService(_leader, Megabit);
                Links.RemoveLimits();
                WriteForSeconds(10);
                NarrowSuccessorAndRequireHandover(Megabit);
                break;
            case SlowLeaderPlot.UploadFollowsLeader:
                RequireUploadToEnd(StartUpload(megabytes: 200, startDelaySeconds: _random.Range(0, 4)), electionsMax: 1);
                break;
            case SlowLeaderPlot.LateUploadFollowsLeader:
                // A host waits longer for the load only when it takes over for the second time.
                RequireUploadToEnd(StartUpload(megabytes: 50, startDelaySeconds: 12), electionsMax: _cluster.Nodes.Count + 1);
                break;
            case SlowLeaderPlot.UploadingSuccessorNarrows:
                NarrowUploadingSuccessorAndRequireHandover();
                break;
            default:
                WriteForSeconds(SlowDownWithoutBetterQuorum(plot));
                SimulationException.ThrowUnless(ElectionCount == 0, "The leader has changed, although no quorum does better.");
                break;
        }
        SimulationException.ThrowUnless(Array.TrueForAll(_locks, static held => held.IsHeld), "A lock was lost.");
    }

    // Returns for how many seconds to watch the leader.
    private int SlowDownWithoutBetterQuorum(SlowLeaderPlot plot)
    {
        switch (plot)
        {
            case SlowLeaderPlot.AllUplinksOf1Megabit:
                NarrowAll(Links.SetUplink, Megabit);
                return 40;
            case SlowLeaderPlot.OverloadOnEqualLinks or SlowLeaderPlot.OverloadWithWitness:
                NarrowAll(_random.Next(3) switch { 0 => Links.SetUplink, 1 => Links.SetDownlink, _ => Links.SetLimit }, Megabit << _random.Next(3));
                _writesPerSecond *= 2;
                break;
            case SlowLeaderPlot.DistantFollower:
                foreach (SimulatedNode other in _cluster.Nodes)
                {
                    Links.SetMainDelay(other.Id, _followers[0].Id, Second / 4);
                    Links.SetMainDelay(_followers[0].Id, other.Id, Second / 4);
                }
                break;
            case SlowLeaderPlot.SlowApply:
                foreach (SimulatedNode node in _random.Chance(0.5) ? [_leader] : _cluster.Nodes)
                    node.Conditions.ApplyDelayMicros = 2 * Second;
                break;
            case SlowLeaderPlot.SnapshotTransfer:
                SimulatedNode newcomer = _cluster.AddNode();
                NarrowAll(Links.SetUplink, 8 * Megabit);
                _leader.Change(MembershipChange.Add(newcomer.Id, SimulatedCluster.AddressOf(newcomer.Id)));
                break;
            default:
                _followers[0].Conditions.DiskHangs = true;
                Links.SetUplink(_leader.Id, 4 * Megabit);
                break;
        }
        return 15;
    }

    private void NarrowAll(Action<NodeId, long> setLimit, long bytesPerSecond)
    {
        foreach (SimulatedNode node in _cluster.Nodes)
            setLimit(node.Id, bytesPerSecond);
    }

    private void NarrowUplinkAndRequireService(SimulatedNode node, long bytesPerSecond)
    {
        Links.SetUplink(node.Id, bytesPerSecond);
        RequireService();
    }

    // The new leader has never seen its links without the load.
    private void TransferToNarrowMemberAndRequireService()
    {
        Links.SetUplink(_followers[0].Id, Megabit);
        _writers[0] = _writers[1];
        _leader.TransferLeadership(_followers[0].Id);
        _cluster.RunUntil(() => _cluster.Leader == _followers[0]);
        (_leader, _firstTerm) = (_followers[0], _followers[0].Driver!.Term);
        RequireService();
    }

    // The successor's own writes then wait for its uplink, so only the leadership is checked.
    private void NarrowSuccessorAndRequireHandover(long bytesPerSecond)
    {
        SimulatedNode successor = _cluster.Leader!;
        Links.SetUplink(successor.Id, bytesPerSecond);
        for (int second = 0; second < ServesWithinSeconds && _cluster.Leader == successor; second++)
            WriteForSeconds(1);
        SimulationException.ThrowUnless(_cluster.Leader != successor, "A successor whose uplink has narrowed stays the leader.");
    }

    // The members' own traffic is light, so an idle follower passes the trial.
    private LeaderUpload StartUpload(int megabytes, int startDelaySeconds)
    {
        const long bytesPerSecond = 20 * Megabit;
        _writesPerSecond /= 16;
        _upload = new LeaderUpload(_cluster, megabytes << 20, startDelaySeconds * Second);
        NarrowAll(Links.SetUplink, bytesPerSecond);
        Links.SharedBufferBytes = (int)(bytesPerSecond * _upload.BufferMicros / Second);
        return _upload;
    }

    private void RequireUploadToEnd(LeaderUpload upload, int electionsMax)
    {
        for (int second = 0; !upload.IsComplete; second++)
        {
            WriteForSeconds(1);
            SimulationException.ThrowUnless(ElectionCount <= electionsMax, $"The leader has changed {ElectionCount} times during an upload.");
            SimulationException.ThrowUnless(second < UploadSecondsMax, $"An upload has not ended in {UploadSecondsMax} s.");
        }
    }

    // The router's buffer keeps its size, so its queue becomes five times as long.
    private void NarrowUploadingSuccessorAndRequireHandover()
    {
        LeaderUpload upload = StartUpload(megabytes: 200, startDelaySeconds: 0);
        WriteForSeconds(_random.Range(15, 35));
        SimulationException.ThrowUnless(ElectionCount == 1, $"The leader has changed {ElectionCount} times during an upload.");
        upload.BufferMicros *= 5;
        NarrowSuccessorAndRequireHandover(4 * Megabit);
    }

    // The delay grows by less than an election timeout at a time, so the main connections keep delivering.
    private void DelayGraduallyAndRequireService(bool delaysResponses)
    {
        for (long delayMicros = Second / 2; delayMicros <= 8 * Second; delayMicros += Second / 2)
        {
            foreach (SimulatedNode follower in _followers)
                Links.SetMainDelay(delaysResponses ? follower.Id : _leader.Id, delaysResponses ? _leader.Id : follower.Id, delayMicros);
            WriteForSeconds(1);
        }
        RequireService(secondsMax: ServesWithinSeconds - 16);
    }

    private void RequireService(int secondsMax = ServesWithinSeconds)
    {
        for (int second = 0, servedSeconds = 0; servedSeconds < ServesForSeconds; second++)
        {
            SimulationException.ThrowUnless(
                second - servedSeconds < secondsMax,
                $"A quorum with good links and disks has not served half of the load in {ServesWithinSeconds} s.");
            servedSeconds = 2 * WriteForSeconds(1) >= _writesPerSecond && _cluster.Leader != _leader ? servedSeconds + 1 : 0;
        }
        // The first successor can lose to a voter that has meanwhile received more entries.
        SimulationException.ThrowUnless(ElectionCount <= 2, $"The handover has taken {ElectionCount} elections.");
    }

    private void RequireLeaderToServeItsOwnWrites()
    {
        _writers[0] = _stores[_cluster.Leader!];
        SimulationException.ThrowUnless(
            2 * WriteForSeconds(ServesForSeconds) >= ServesForSeconds * _writesPerSecond,
            "The leader and the witness do not serve half of the load.");
    }

    private void AddWitness()
    {
        NodeId witness = _cluster.AddNode().Id;
        SimulatedMembership change = _leader.Change(MembershipChange.AddWitness(witness, SimulatedCluster.AddressOf(witness)));
        _cluster.RunUntil(() => change.IsOver && _leader.Driver!.Status.Configuration.IsVoter(witness));
    }

    // Returns how many writes were acknowledged meanwhile.
    private int WriteForSeconds(int seconds)
    {
        const int stepsPerSecond = 50;
        for (int step = 0; step < seconds * stepsPerSecond; step++)
        {
            for (_dueWrites += _writesPerSecond / stepsPerSecond; _dueWrites >= 1; _dueWrites--)
                _pendingWrites.Add(_writers[_writeCount % _writers.Length].PutAsync($"{_writeCount++ % 16}", _value).AsTaskInPlace());
            _upload?.Advance();
            _cluster.Run(Second / stepsPerSecond);
        }
        int acknowledgedCount = _pendingWrites.Count(static write => write.IsCompletedSuccessfully);
        _pendingWrites.RemoveAll(static write => write.IsCompleted);
        return acknowledgedCount;
    }
}
