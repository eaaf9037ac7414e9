using RaftKv.Commands;
using RaftKv.Raft;
using RaftKv.Testing.Stores;
using RaftKv.Testing.World;

namespace RaftKv.Simulator.Application;

/// <summary>Observes the effects of faults, reports which preconditions of the product's promises hold, and checks failover times.</summary>
/// <param name="workload">The workload that owns the cluster.</param>
/// <param name="getDecoratorThrowMicros">Returns when a decorator last threw, or null if the workloads have none.</param>
internal sealed class FaultMonitor(KeyValueWorkload workload, Func<long?> getDecoratorThrowMicros)
{
    /// <summary>The most that a clock without a fault gains or loses, as a share of the elapsed time.</summary>
    public const double DriftMax = 0.025;

    // A wall clock that is set before this time has a constant error.
    private const long SetupMicros = 1000;

    private readonly SimulatedCluster _cluster = workload.Cluster;
    private readonly Dictionary<NodeId, (long Boot, long WallClockError, LogFormatRange Build)> _lastObserved = [];
    private readonly HashSet<NodeId> _jumpedClocks = [];
    private NodeId[] _members = [.. workload.Cluster.Nodes.Select(static node => node.Id)];
    private NodeId[] _voters = [.. workload.Cluster.Nodes.Select(static node => node.Id)];
    private Term _term;
    private long _unhealthyAt;
    private long _polledAt;
    private long _leaderSeenAt;
    private long _erasedRevision;
    private bool _mayLosePower;

    /// <summary>Raised when an incident is over.</summary>
    public event Action<Incident>? Recovered;

    /// <summary>The faults that are in effect.</summary>
    public FaultClasses Faults { get; private set; }

    /// <summary>The newest machine format that a leader has activated.</summary>
    public int Format { get; private set; }

    /// <summary>The incident in progress, or null.</summary>
    public Incident? Incident { get; private set; }

    /// <summary>Whether all clocks have always run at the same rate, within <see cref="DriftMax"/>.</summary>
    public bool ClockRatesAgree { get; private set; } = true;

    /// <summary>How many members' wall clocks have ever jumped.</summary>
    public int JumpedClocks => _jumpedClocks.Count;

    /// <summary>Whether a quorum's wall clocks have never jumped, so that downtime is measured correctly.</summary>
    public bool MeasuresDowntime { get; private set; } = true;

    /// <summary>Whether the cluster has been healthy since a time.</summary>
    public bool IsHealthySince(long micros) => Incident is null && _unhealthyAt < micros && _cluster.Leader?.Driver?.Term == _term
        && _cluster.Nodes.All(node => !_members.Contains(node.Id) || (node.IsWorking && node.OverloadedUntilMicros < micros))
        && !_cluster.Nodes.Any(IsJoiningOrLeaving) && !HasDecoratorThrownSince(_polledAt);

    /// <param name="step">The first word of the fault step that has just run, or null.</param>
    public void Poll(string? step)
    {
        SimulatedNode? leader = _cluster.Leader is { IsWorking: true } working ? working : null;
        bool isElected = leader is not null && leader.Driver!.Term > _term;
        bool isReconfigured = leader is not null && TrackLeader(leader);
        Faults = _cluster.Nodes.Aggregate(_cluster.Network.HasFaults ? FaultClasses.Network : default, (all, node) => all | Observe(node));
        if (HasDecoratorThrownSince(_polledAt))
            Faults |= FaultClasses.Decorators;
        _polledAt = workload.VirtualNowMicros;
        MeasuresDowntime &= 2 * _jumpedClocks.Count < _voters.Length;
        // These steps take effect at some later disk operation.
        _mayLosePower |= step is "power" or "storepower" or "flushpower" or "installpower" or "flushfails" or "writefails";
        bool isImpaired = isReconfigured || Format < MachineFormat.Second || _cluster.Nodes.Any(IsFull)
            || (Faults & ~(FaultClasses.Crash | FaultClasses.Pause | FaultClasses.Clock)) != 0;
        if (step is not null || isElected || isImpaired || Faults != 0 || leader is null
            || _members.Any(member => _cluster.Node(member).Driver?.Leader != leader.Id))
        {
            Record(Incident ??= new Incident(workload.VirtualNowMicros), step, isElected, isImpaired);
            if (leader is null)
                CheckFailover(Incident);
        }
        else if (Incident is { } ended && workload.VirtualNowMicros - ended.EndMicros >= FeatureWorkload.Second)
        {
            Incident = null;
            Recovered?.Invoke(ended);
        }
    }

    /// <summary>Whether a member's store refuses puts, or is about to.</summary>
    public bool IsFull(SimulatedNode node) => node is { IsWorking: true, Machine: KeyValueStateMachine machine }
        && (machine.Metadata.Alarms.Count > 0
            || (workload.Application!.StoreQuotaBytes is > 0 and var quota && machine.Store.UsedBytes > quota * 3 / 4));

    private bool HasDecoratorThrownSince(long micros) => getDecoratorThrowMicros() >= micros;

    // With Peers, clients also use a replica that is not a member yet.
    private bool IsJoiningOrLeaving(SimulatedNode node) =>
        node.IsShuttingDown || (_cluster.Options.Peers is not null && node.IsUp && !_members.Contains(node.Id));

    private void Record(Incident incident, string? step, bool isElected, bool isImpaired)
    {
        _unhealthyAt = incident.EndMicros = workload.VirtualNowMicros;
        incident.Elections += isElected ? 1 : 0;
        incident.IsOnlyDowntime &= !isImpaired;
        incident.IsAbrupt |= _mayLosePower || _voters.Length == 2;
        if (step is not null)
            incident.Steps.Add(step);
    }

    // After a graceful stop or a killed process, the election needs no timeout. After a power cut or with LeaseReads it needs one,
    // and may be repeated.
    private void CheckFailover(Incident incident)
    {
        if (_voters.Length < 3 || !ClockRatesAgree || incident is not { IsOnlyDowntime: true, IsAbrupt: false, Elections: 0, Steps: [var step] })
            return;
        // After a restart, two followers that discovery has not shown to each other connect only when they search for a leader.
        if (_cluster.PeerDirectory is { } directory && directory.Faults != default)
            return;
        long? microsMax = step switch
        {
            "crash" => 5_000_000,
            "kill" or "stop" or "restart" => _cluster.Options.LeaseReads ? 5_000_000 : 900_000,
            _ => null,
        };
        if (_leaderSeenAt > 0 && workload.VirtualNowMicros - _leaderSeenAt > microsMax)
            throw new SimulationException(
                $"At {workload.VirtualNowMicros} us, a healthy quorum has had no leader for {microsMax / 1000} ms after '{step}'.");
    }

    // Returns whether the membership has changed.
    private bool TrackLeader(SimulatedNode leader)
    {
        RaftStatus status = leader.Driver!.Status;
        if (status.Term < _term)
            return false;
        (NodeId[] members, NodeId[] voters) = ([.. status.Configuration.Members()], [.. status.Configuration.Voters]);
        bool isChanged = !members.SequenceEqual(_members) || !voters.SequenceEqual(_voters);
        long erased = ((KeyValueStateMachine)leader.Machine!).Metadata.ErasureRecord.Revision;
        if (isChanged)
            _cluster.FeatureExercised?.Invoke(ExercisedFeature.Members);
        if (isChanged && _cluster.Options.Peers is not null)
            _cluster.FeatureExercised?.Invoke(ExercisedFeature.Peers);
        if (erased > _erasedRevision)
            _cluster.FeatureExercised?.Invoke(ExercisedFeature.Erasure);
        (_members, _voters, _term, _erasedRevision) = (members, voters, status.Term, Math.Max(erased, _erasedRevision));
        Format = Math.Max(Format, leader.Driver.ActiveFormat.Machine);
        _leaderSeenAt = workload.VirtualNowMicros;
        return isChanged;
    }

    private FaultClasses Observe(SimulatedNode node)
    {
        NodeConditions conditions = node.Conditions;
        (long boot, long error, LogFormatRange build) = _lastObserved.GetValueOrDefault(node.Id, (node.BootNumber, 0, node.ProcessSupportedFormats));
        _lastObserved[node.Id] = (node.BootNumber, conditions.WallClockAheadMicros, node.ProcessSupportedFormats);
        bool hasJumped = error != conditions.WallClockAheadMicros && workload.VirtualNowMicros > SetupMicros;
        bool hasWrongRate = Math.Abs(conditions.TickMicros - workload.TickMicros) > DriftMax * workload.TickMicros;
        ClockRatesAgree &= !hasWrongRate;
        if (hasJumped)
            _jumpedClocks.Add(node.Id);
        if (build != node.ProcessSupportedFormats)
            _cluster.FeatureExercised?.Invoke(ExercisedFeature.Builds);
        if (!_members.Contains(node.Id))
            return FlagIf(IsJoiningOrLeaving(node), FaultClasses.Crash);
        bool isSlow = conditions.DiskHangs || conditions.FlushDelayMicros > 0 || conditions.DiskMicrosMax > _cluster.Options.DiskMicrosMax
            || conditions.LogBytesPerSecond is not null;
        bool hasDiverged = !workload.CreateTrustTracker(node).IsTrusted;
        return FlagIf(!node.IsWorking || node.IsShuttingDown || boot != node.BootNumber, FaultClasses.Crash)
            | FlagIf(node.IsPaused, FaultClasses.Pause)
            | FlagIf(hasJumped || hasWrongRate, FaultClasses.Clock)
            | FlagIf(conditions.EntryBytesMax is not null || workload.VirtualNowMicros < node.OverloadedUntilMicros, FaultClasses.Memory)
            | FlagIf(isSlow || node.Disk.CapacityBytes != long.MaxValue, FaultClasses.Disk)
            | FlagIf(node is { IsWorking: true, IsWitness: false } && !hasDiverged && !workload.TrustedMembers().Contains(node), FaultClasses.Damage)
            | FlagIf(hasDiverged, FaultClasses.Divergence);

        static FaultClasses FlagIf(bool condition, FaultClasses fault) => condition ? fault : FaultClasses.None;
    }
}
