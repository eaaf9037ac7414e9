using System.Globalization;
using RaftKv.Node.Workers;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>
/// Checks the Progress property, which applies while a quorum can write and communicate, however slowly. Retried requests complete, the leader is
/// stable, files stay within their bounds, and detected damage is repaired. No fault is healed for this check: slowness and the faults of a minority
/// continue.
/// </summary>
/// <remarks>A member counts as faulty from the first fault other than slow flushes or limited bandwidth. Its requests need not complete.</remarks>
internal sealed class ProgressUnderFaultsChecker(ScenarioRunner runner, Scenario scenario, Workload workload)
{
    private const long RequestIntervalMicros = 700_000;

    // The default election timeout. A leader whose flushes are faster than this need not be replaced.
    private const long SlowFlushThresholdMicros = 1_000_000;

    private const long LeaderTransferMicrosMax = 10_000_000;
    private const long DamageReportMicrosMax = 1_000_000;

    // The extra log segments allowed: the open segment, a partly released one, one for the entries since a checkpoint, and five for a snapshot's
    // receiver. The leader keeps up to 256 KiB of entries for it, which exceed four segments together with the headers of their records.
    private const int ExtraLogSegmentsMax = 8;

    // The extra batches that the log may hold on a slow disk: one awaits its commit, one its checkpoint, and one the flush that releases it.
    private const int SlowDiskExtraBatches = 3;

    private const long StoreBytesMax = 512 * 1024;

    // The extra file size allowed for an open view. It pins the state that it reads, the large values that are removed meanwhile, and all pages that
    // are freed until it counts as long-running. A view stays open during the action "hold", while a backup is saved, or until a slow
    // transfer is canceled after about two election timeouts.
    private const long OpenViewExtraFileBytesMax = 512 * 1024;

    private readonly SimulatedCluster _cluster = runner.Cluster;
    private readonly SortedSet<NodeId> _faultyMembers = [];
    private readonly SortedSet<NodeId> _membersWithOpenView = [];
    private readonly SortedDictionary<NodeId, Term> _termByMember = [];

    // The start time of each client's pending request.
    private readonly SortedDictionary<NodeId, long> _requestStartMicrosByMember = [];
    private readonly SortedDictionary<NodeId, (long FoundAt, Func<bool> IsRepaired)> _unrepairedDamage = [];
    private (SimulatedNode Node, Term Term)? _stableLeader;
    private long _leaderSlowSinceMicros;
    private bool _hasSlowSnapshotTransfer;
    private int _activeClientCount;
    private bool _shouldClientsFinish;

    private int VoterCount => scenario.Members + _cluster.Nodes.Count(node => node.IsWitness);

    // How long a request may take. An election needs up to four flushes and may be repeated, and each request is a write followed by a read.
    private long RequestTimeoutMicros => 15_000_000 + (16 * scenario.FlushMicrosMax);

    /// <summary>Starts a client on each initial member. It retries each request until it succeeds.</summary>
    public void StartClients()
    {
        foreach (SimulatedNode node in _cluster.Nodes)
            runner.FailRunOnError(RunClientAsync(node));
    }

    /// <summary>Records which members a fault affects, and whether the fault slows a snapshot transfer.</summary>
    public void RecordStep(string faultStep)
    {
        _hasSlowSnapshotTransfer |= faultStep.StartsWith("narrow ", StringComparison.Ordinal);
        string[] words = faultStep.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        if (words is ["part", var memberMask])
            _faultyMembers.UnionWith(MembersCutOffFromQuorum(long.Parse(memberMask, CultureInfo.InvariantCulture)));
        else if (words is [not ("flush" or "bandwidth" or "weather" or "installpower"), var member, ..])
            MarkFaulty(new NodeId(long.Parse(member, CultureInfo.InvariantCulture)));
    }

    /// <summary>Records that a fault affects a member.</summary>
    public void MarkFaulty(NodeId member) => _faultyMembers.Add(member);

    /// <summary>Records whether a client's action holds a view of a member's store open.</summary>
    public void RecordStep(SimulatedNode node, string action)
    {
        if (action.StartsWith("hold ", StringComparison.Ordinal))
            _membersWithOpenView.Add(node.Id);
        else if (action.StartsWith("backup ", StringComparison.Ordinal))
            _membersWithOpenView.UnionWith(_cluster.Nodes.Select(static member => member.Id));
    }

    /// <summary>Records that a reader has found damage in a member's state.</summary>
    /// <param name="node">The member.</param>
    /// <param name="isRepaired">Whether the damaged state has been replaced.</param>
    public void OnDamageFound(SimulatedNode node, Func<bool> isRepaired) => _unrepairedDamage.TryAdd(node.Id, (_cluster.NowMicros, isRepaired));

    /// <summary>Continues under the same conditions until every client has completed one more request, and all damage is repaired.</summary>
    public void RunFinalRequestsAndRepairs()
    {
        _shouldClientsFinish = _cluster.ShouldExtraGroupsFinish = true;
        while (_activeClientCount > 0 || _unrepairedDamage.Count > 0 || HealthyExtraGroups().Any(static extra => !extra.Group.HasFinishedWriting))
        {
            runner.AdvanceTime(ScenarioRunner.ClusterCheckIntervalMicros);
            CheckProgress();
        }
    }

    /// <exception cref="SimulationException">The property is violated.</exception>
    public void CheckProgress()
    {
        if (_stableLeader is not null)
            _cluster.ActiveCheckers.Add(typeof(ProgressUnderFaultsChecker));
        CheckRequestsCompleteInTime();
        CheckLeaderIsStable();
        CheckSlowLeaderIsReplaced();
        CheckDamageIsRepairedInTime();
        if (_cluster.NowMicros % (10 * ScenarioRunner.ClusterCheckIntervalMicros) == 0)
            CheckFileSizes();
    }

    private IEnumerable<NodeId> MembersCutOffFromQuorum(long memberMask) =>
        _cluster.Nodes.Select(static node => node.Id).GroupBy(member => (memberMask >> (int)(member.Value - 1)) & 1)
            .Where(side => 2 * side.Count(member => member.Value <= VoterCount) <= VoterCount).SelectMany(static side => side);

    private async Task RunClientAsync(SimulatedNode node)
    {
        _activeClientCount++;
        for (bool isLastRequest = false; !isLastRequest && !_faultyMembers.Contains(node.Id);)
        {
            await runner.DelayAsync(RequestIntervalMicros).ConfigureAwait(false);
            (isLastRequest, _requestStartMicrosByMember[node.Id]) = (_shouldClientsFinish, _cluster.NowMicros);
            while (!_faultyMembers.Contains(node.Id) && !await workload.ProbeAsync(node).ConfigureAwait(false))
                await runner.DelayAsync(ScenarioRunner.ClusterCheckIntervalMicros).ConfigureAwait(false);
            _requestStartMicrosByMember.Remove(node.Id);
        }
        _activeClientCount--;
    }

    private IEnumerable<(NodeId Member, ExtraRaftGroupWorkload Group)> HealthyExtraGroups() =>
        _cluster.Nodes.Where(node => node.IsWorking && !_faultyMembers.Contains(node.Id))
            .SelectMany(node => node.ExtraGroups, (node, group) => (node.Id, group));

    private void CheckRequestsCompleteInTime()
    {
        foreach ((NodeId member, ExtraRaftGroupWorkload group) in HealthyExtraGroups())
        {
            if (_cluster.NowMicros - group.PendingWriteStartMicros > RequestTimeoutMicros)
                throw CreateViolation(
                    $"a write to group {group.Id} at member {member} has not completed within {RequestTimeoutMicros / 1_000_000} s");
        }
        foreach ((NodeId member, long requestStartMicros) in _requestStartMicrosByMember)
        {
            if (_cluster.NowMicros - requestStartMicros <= RequestTimeoutMicros)
                continue;
            if (!_faultyMembers.Contains(member))
                throw CreateViolation($"a request at member {member} has not completed within {RequestTimeoutMicros / 1_000_000} s");
            // Crash the faulty member, because a request to a paused process ends only with the process.
            _cluster.Node(member).Crash();
            return;
        }
    }

    // A leader is established once every healthy member has acknowledged an entry of its term, and no member has a later term. Before that, a member
    // may still be flushing the term, and cannot respond to heartbeats. From then on only a faulty member may depose the leader.
    private void CheckLeaderIsStable()
    {
        foreach (SimulatedNode node in _cluster.Nodes.Where(node => node.IsWorking))
            _termByMember[node.Id] = node.Driver!.Term;
        if (_stableLeader is var (leader, term))
        {
            if (_faultyMembers.Contains(leader.Id) || IsSlowerThanQuorum(leader)
                || _faultyMembers.Any(member => HasDeposedLeader(member, leader, term)))
                _stableLeader = null;
            else if (leader.Driver!.Role != Role.Leader || leader.Driver.Term != term)
                throw CreateViolation(
                    $"member {leader.Id} has lost its leadership of term {term}, although no other member was better suited to lead");
        }
        else if (_cluster.Leader is { IsWorking: true, Driver: { } driver } electedLeader
            && _termByMember.Values.All(memberTerm => memberTerm <= driver.Term)
            && !_faultyMembers.Contains(electedLeader.Id) && !IsSlowerThanQuorum(electedLeader)
            && driver.Status.Peers.All(peer => peer.Match > LogIndex.Zero || _faultyMembers.Contains(peer.Peer)))
        {
            _stableLeader = (electedLeader, driver.Term);
        }
    }

    // Whether a faulty member has deposed the leader. A member that only followed the others into a later term did not cause the change.
    private bool HasDeposedLeader(NodeId member, SimulatedNode leader, Term term) =>
        _termByMember.GetValueOrDefault(member) > term && (leader.Driver!.Role == Role.Leader || leader.Driver.Term > term);

    private void CheckSlowLeaderIsReplaced()
    {
        if (_cluster.Leader is not { IsWorking: true, IsPaused: false } leader || !IsSlowerThanQuorum(leader, healthyOnly: true))
            _leaderSlowSinceMicros = _cluster.NowMicros;
        else if (_cluster.NowMicros - _leaderSlowSinceMicros > LeaderTransferMicrosMax)
            throw CreateViolation($"member {leader.Id} keeps leading with a slow disk, although a quorum has fast disks");
    }

    private bool IsSlowerThanQuorum(SimulatedNode leader, bool healthyOnly = false) =>
        (leader.Conditions.DiskHangs || leader.Conditions.FlushDelayMicros > SlowFlushThresholdMicros)
        && 2 * _cluster.Nodes.Take(VoterCount).Count(
            other => other != leader && other.Conditions.FlushDelayMicros == 0 && !(healthyOnly && _faultyMembers.Contains(other.Id))) > VoterCount;

    private void CheckDamageIsRepairedInTime()
    {
        foreach ((NodeId member, (long foundAtMicros, Func<bool> isRepaired)) in _unrepairedDamage.ToArray())
        {
            SimulatedNode node = _cluster.Node(member);
            long unrepairedMicros = _cluster.NowMicros - foundAtMicros;
            if (node.IsWorking && isRepaired())
                _unrepairedDamage.Remove(member);
            else if (unrepairedMicros > DamageReportMicrosMax && node is { IsWorking: true, Driver.NotReadyReason: null })
                throw CreateViolation($"member {member} is ready, although a reader has found damage in its state");
            else if (unrepairedMicros > 2 * RequestTimeoutMicros)
                throw CreateViolation($"the damaged state of member {member} was not rebuilt within {2 * RequestTimeoutMicros / 1_000_000} s");
        }
    }

    // The log bound does not apply to a simulated log store, which never frees space.
    private void CheckFileSizes()
    {
        // Allow for large batches. A fast quorum does not wait for a slow follower, so its batch holds everything that was written during its last
        // flush. A batch that does not fit in a segment also leaves the rest of that segment empty.
        long segmentBytes = _cluster.Options.SegmentBytes;
        long batchBytes = scenario.FlushMicrosMax == 0 ? 0 : ProgressScenarioGenerator.MaxBulkBytesWrittenIn(scenario.FlushMicrosMax) + segmentBytes;
        long logBytesMax = _cluster.Options.LogBytesKeptMax + (ExtraLogSegmentsMax * segmentBytes) + (SlowDiskExtraBatches * batchBytes);
        if (scenario.ExtraGroupCount > 0)
            logBytesMax *= SharedLogCompactor.FreedToCopiedRatioMin;
        foreach (SimulatedNode node in _cluster.Nodes.Take(VoterCount).Where(node => !_faultyMembers.Contains(node.Id)))
        {
            if (!node.UsesCustomLogStore && node.Disk.TotalBytesUnderPathPrefix("wal/") is var logBytes && logBytes > logBytesMax)
                throw CreateViolation($"the log of member {node.Id} has {logBytes} bytes, but its bound is {logBytesMax}");
            long storeBytesMax = StoreBytesMax + (_hasSlowSnapshotTransfer || _membersWithOpenView.Contains(node.Id) ? OpenViewExtraFileBytesMax : 0);
            if (node.Disk.TotalBytesUnderPathPrefix("store/store.db") is var storeBytes && storeBytes > storeBytesMax)
                throw CreateViolation($"the store of member {node.Id} has {storeBytes} bytes, but its bound is {storeBytesMax}");
        }
    }

    private SimulationException CreateViolation(string description) =>
        new($"Seed {scenario.Seed}, {_cluster.NowMicros} us: Progress is violated: {description}.");
}
