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
internal sealed class ProgressCheck(ScenarioRun run, Scenario scenario, Workload workload)
{
    private const long PauseMicros = 700_000;

    // The default election timeout. A leader whose flushes are faster than this need not be replaced.
    private const long SlowFlushMicros = 1_000_000;

    private const long HandOverMicrosMax = 10_000_000;
    private const long ReportMicrosMax = 1_000_000;

    // The extra log segments allowed: the open segment, a partly released one, one for the entries since a checkpoint, and four for a snapshot
    // transfer. A transfer may retain as much log as it has sent, and a snapshot is at most four segments large.
    private const int SegmentsMax = 7;

    // The extra batches that the log may hold on a slow disk: one awaits its commit, one its checkpoint, and one the flush that releases it.
    private const int SlowBatches = 3;

    private const long StoreBytesMax = 512 * 1024;

    // The extra file size allowed for an open view, which pins the state that it reads and the large values that are removed meanwhile. A view stays
    // open during the action "hold", or until a slow transfer is canceled after about two election timeouts.
    private const long OpenViewBytesMax = 512 * 1024;

    private readonly SimulatedCluster _cluster = run.Cluster;
    private readonly SortedSet<NodeId> _faulty = [];
    private readonly SortedSet<NodeId> _membersWithOpenView = [];
    private readonly SortedDictionary<NodeId, Term> _terms = [];

    // The start time of each client's pending request.
    private readonly SortedDictionary<NodeId, long> _waitingSince = [];
    private readonly SortedDictionary<NodeId, (long FoundAt, Func<bool> IsRepaired)> _damage = [];
    private (SimulatedNode Node, Term Term)? _stableLeader;
    private long _fastLeaderAt;
    private bool _hasSlowTransfer;
    private int _clients;
    private bool _isEnding;

    private int Voters => scenario.Members + _cluster.Nodes.Count(node => node.IsWitness);

    // How long a request may take. An election needs up to four flushes and may be repeated, and each request is a write followed by a read.
    private long RequestTimeoutMicros => 15_000_000 + (16 * scenario.FlushMicrosMax);

    /// <summary>Starts a client on each initial member. It retries each request until it succeeds.</summary>
    public void Begin()
    {
        foreach (SimulatedNode node in _cluster.Nodes)
            _ = run.GuardAsync(RequestAsync(node));
    }

    /// <summary>Records which member a fault affects, and whether the fault slows a snapshot transfer.</summary>
    public void RecordStep(string fault)
    {
        _hasSlowTransfer |= fault.StartsWith("narrow ", StringComparison.Ordinal);
        if (fault.Split(' ') is [not ("flush" or "bandwidth"), var member, ..])
            _faulty.Add(new NodeId(long.Parse(member, System.Globalization.CultureInfo.InvariantCulture)));
    }

    /// <summary>Records whether a client's action holds a view of a member's store open.</summary>
    public void RecordStep(SimulatedNode node, string action)
    {
        if (action.StartsWith("hold ", StringComparison.Ordinal))
            _membersWithOpenView.Add(node.Id);
    }

    /// <summary>Records that a reader has found damage in a member's state.</summary>
    /// <param name="node">The member.</param>
    /// <param name="isRepaired">Whether the damaged state has been replaced.</param>
    public void DamageFound(SimulatedNode node, Func<bool> isRepaired) => _damage.TryAdd(node.Id, (_cluster.NowMicros, isRepaired));

    /// <summary>Continues under the same conditions until every client has completed one more request, and all damage is repaired.</summary>
    public void Finish()
    {
        _isEnding = _cluster.AreExtraGroupsEnding = true;
        while (_clients > 0 || _damage.Count > 0 || HealthyExtraGroups().Any(static extra => !extra.Group.IsDone))
        {
            run.Run(ScenarioRun.PollMicros);
            Check();
        }
    }

    /// <exception cref="SimulationException">The property is violated.</exception>
    public void Check()
    {
        CheckRequests();
        CheckLeaderIsStable();
        CheckSlowLeaderIsReplaced();
        CheckDamage();
        if (_cluster.NowMicros % (10 * ScenarioRun.PollMicros) == 0)
            CheckFiles();
    }

    private async Task RequestAsync(SimulatedNode node)
    {
        _clients++;
        for (bool isLast = false; !isLast && !_faulty.Contains(node.Id);)
        {
            await run.DelayAsync(PauseMicros).ConfigureAwait(false);
            (isLast, _waitingSince[node.Id]) = (_isEnding, _cluster.NowMicros);
            while (!_faulty.Contains(node.Id) && !await workload.ProbeAsync(node).ConfigureAwait(false))
                await run.DelayAsync(ScenarioRun.PollMicros).ConfigureAwait(false);
            _waitingSince.Remove(node.Id);
        }
        _clients--;
    }

    private IEnumerable<(NodeId Member, ExtraGroup Group)> HealthyExtraGroups() =>
        _cluster.Nodes.Where(node => node.IsWorking && !_faulty.Contains(node.Id))
            .SelectMany(node => node.ExtraGroups, (node, group) => (node.Id, group));

    private void CheckRequests()
    {
        foreach ((NodeId member, ExtraGroup group) in HealthyExtraGroups())
        {
            if (_cluster.NowMicros - group.WaitingSinceMicros > RequestTimeoutMicros)
                throw Violation($"a write to group {group.Id} at member {member} has not completed within {RequestTimeoutMicros / 1_000_000} s");
        }
        foreach ((NodeId member, long since) in _waitingSince)
        {
            if (_cluster.NowMicros - since <= RequestTimeoutMicros)
                continue;
            if (!_faulty.Contains(member))
                throw Violation($"a request at member {member} has not completed within {RequestTimeoutMicros / 1_000_000} s");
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
            _terms[node.Id] = node.Driver!.Term;
        if (_stableLeader is var (leader, term))
        {
            if (_faulty.Contains(leader.Id) || IsSlowerThanQuorum(leader) || _faulty.Any(member => IsDeposing(member, leader, term)))
                _stableLeader = null;
            else if (leader.Driver!.Role != Role.Leader || leader.Driver.Term != term)
                throw Violation($"member {leader.Id} has lost its leadership of term {term}, although no other member was better suited to lead");
        }
        else if (_cluster.Leader is { IsWorking: true, Driver: { } driver } elected && _terms.Values.All(memberTerm => memberTerm <= driver.Term)
            && !_faulty.Contains(elected.Id) && !IsSlowerThanQuorum(elected)
            && driver.Status.Peers.All(peer => peer.Match > LogIndex.Zero || _faulty.Contains(peer.Peer)))
        {
            _stableLeader = (elected, driver.Term);
        }
    }

    // Whether a faulty member has deposed the leader. A member that only followed the others into a later term did not cause the change.
    private bool IsDeposing(NodeId member, SimulatedNode leader, Term term) =>
        _terms.GetValueOrDefault(member) > term && (leader.Driver!.Role == Role.Leader || leader.Driver.Term > term);

    private void CheckSlowLeaderIsReplaced()
    {
        if (_cluster.Leader is not { IsWorking: true, IsPaused: false } leader || !IsSlowerThanQuorum(leader, healthyOnly: true))
            _fastLeaderAt = _cluster.NowMicros;
        else if (_cluster.NowMicros - _fastLeaderAt > HandOverMicrosMax)
            throw Violation($"member {leader.Id} keeps leading with a slow disk, although a quorum has fast disks");
    }

    private bool IsSlowerThanQuorum(SimulatedNode leader, bool healthyOnly = false) =>
        (leader.Conditions.DiskHangs || leader.Conditions.FlushMicros > SlowFlushMicros)
        && 2 * _cluster.Nodes.Take(Voters).Count(
            other => other != leader && other.Conditions.FlushMicros == 0 && !(healthyOnly && _faulty.Contains(other.Id))) > Voters;

    private void CheckDamage()
    {
        foreach ((NodeId member, (long foundAt, Func<bool> isRepaired)) in _damage.ToArray())
        {
            SimulatedNode node = _cluster.Node(member);
            long micros = _cluster.NowMicros - foundAt;
            if (node.IsWorking && isRepaired())
                _damage.Remove(member);
            else if (micros > ReportMicrosMax && node is { IsWorking: true, Driver.NotReadyReason: null })
                throw Violation($"member {member} is ready, although a reader has found damage in its state");
            else if (micros > 2 * RequestTimeoutMicros)
                throw Violation($"the damaged state of member {member} was not rebuilt within {2 * RequestTimeoutMicros / 1_000_000} s");
        }
    }

    // The log bound does not apply to a simulated log store, which never frees space.
    private void CheckFiles()
    {
        // Allow for large batches. A fast quorum does not wait for a slow follower, so its batch holds everything that was written during its last
        // flush. A batch that does not fit in a segment also leaves the rest of that segment empty.
        long segmentBytes = _cluster.Options.SegmentBytes;
        long batchBytes = scenario.FlushMicrosMax == 0 ? 0 : ProgressScenarios.BulkBytesDuring(scenario.FlushMicrosMax) + segmentBytes;
        long logBytesMax = _cluster.Options.LogBytesKeptMax + (SegmentsMax * segmentBytes) + (SlowBatches * batchBytes);
        if (scenario.ExtraGroups > 0)
            logBytesMax *= LogCompactor.GainMin;
        foreach (SimulatedNode node in _cluster.Nodes.Take(Voters).Where(node => !_faulty.Contains(node.Id)))
        {
            if (!node.HasLogStore && node.Disk.BytesUnder("wal/") is var log && log > logBytesMax)
                throw Violation($"the log of member {node.Id} has {log} bytes, but its bound is {logBytesMax}");
            long storeBytesMax = StoreBytesMax + (_hasSlowTransfer || _membersWithOpenView.Contains(node.Id) ? OpenViewBytesMax : 0);
            if (node.Disk.BytesUnder("store/store.db") is var store && store > storeBytesMax)
                throw Violation($"the store of member {node.Id} has {store} bytes, but its bound is {storeBytesMax}");
        }
    }

    private SimulationException Violation(string description) =>
        new($"Seed {scenario.Seed}, {_cluster.NowMicros} us: Progress is violated: {description}.");
}
