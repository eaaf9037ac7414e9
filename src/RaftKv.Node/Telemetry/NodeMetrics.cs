using System.Diagnostics.Metrics;
using RaftKv.Node.Limits;
using RaftKv.Raft;

namespace RaftKv.Node.Telemetry;

/// <summary>
/// The metrics of one host and its groups, under the meter <c>RaftKv.Node</c>. docs/operating/metrics.md describes each. Without a listener, a
/// request costs only reading the clock.
/// </summary>
/// <remarks>
/// Every metric is tagged with the cluster and the node. Gauges are also tagged with the group. Counters and histograms are not, because a host may
/// run thousands of groups.
/// </remarks>
internal sealed class NodeMetrics : IDisposable
{
    public const string Name = "RaftKv.Node";

    private readonly Meter _meter;
    private readonly Counter<long> _proposals;
    private readonly Counter<long> _reads;
    private readonly Counter<long> _refusals;
    private readonly Counter<long> _elections;
    private readonly Counter<long> _leaderChanges;
    private readonly Counter<long> _faults;
    private readonly Counter<long> _dropped;
    private readonly Counter<long> _connectionsRefused;
    private readonly Counter<long> _repaired;
    private readonly Counter<long> _attested;
    private readonly Counter<long> _rebuilt;
    private readonly Counter<long> _fetched;
    private readonly Counter<long> _decisions;
    private readonly Counter<long> _sent;
    private readonly Counter<long> _received;
    private readonly Histogram<double> _proposalSeconds;
    private readonly Histogram<double> _readSeconds;
    private readonly Histogram<double> _commitSeconds;
    private readonly Histogram<double> _applySeconds;
    private readonly Histogram<double> _logSeconds;
    private readonly Histogram<long> _applyCommands;
    private readonly Histogram<long> _logBytes;
    private readonly TimeProvider _time;

    public NodeMetrics(RaftNodeOptions options)
    {
        _time = options.TimeProvider;
        Flushes = new RecentFlushes(_time);
        _meter = new Meter(new MeterOptions(Name)
        {
            Tags = [new("raftkv.cluster", options.ClusterId), new("raftkv.node", options.NodeId.Value)],
        });
        _proposals = _meter.CreateCounter<long>("raftkv.proposals", "{proposal}");
        _reads = _meter.CreateCounter<long>("raftkv.reads", "{read}");
        _refusals = _meter.CreateCounter<long>("raftkv.refusals", "{request}");
        _elections = _meter.CreateCounter<long>("raftkv.elections", "{election}");
        _leaderChanges = _meter.CreateCounter<long>("raftkv.leader.changes", "{change}");
        _faults = _meter.CreateCounter<long>("raftkv.faults", "{fault}");
        _dropped = _meter.CreateCounter<long>("raftkv.peer.drops", "{event}");
        _connectionsRefused = _meter.CreateCounter<long>("raftkv.connection.refusals", "{connection}");
        _repaired = _meter.CreateCounter<long>("raftkv.log.mended", "{entry}");
        _attested = _meter.CreateCounter<long>("raftkv.state.attested", "{slice}");
        _rebuilt = _meter.CreateCounter<long>("raftkv.state.rebuilt", "{rebuild}");
        _fetched = _meter.CreateCounter<long>("raftkv.state.fetched", "{transfer}");
        _decisions = _meter.CreateCounter<long>("raftkv.membership.decisions", "{decision}");
        _sent = _meter.CreateCounter<long>("raftkv.peer.sent", "By");
        _received = _meter.CreateCounter<long>("raftkv.peer.received", "By");
        _proposalSeconds = _meter.CreateHistogram<double>("raftkv.proposal.duration", "s");
        _readSeconds = _meter.CreateHistogram<double>("raftkv.read.duration", "s");
        _commitSeconds = _meter.CreateHistogram<double>("raftkv.commit.duration", "s");
        _applySeconds = _meter.CreateHistogram<double>("raftkv.apply.duration", "s");
        _logSeconds = _meter.CreateHistogram<double>("raftkv.log.write.duration", "s");
        _applyCommands = _meter.CreateHistogram<long>("raftkv.apply.batch", "{entry}");
        _logBytes = _meter.CreateHistogram<long>("raftkv.log.write.size", "By");
    }

    public RecentFlushes Flushes { get; }

    /// <summary>Whether the commit latency has a listener.</summary>
    public bool MeasuresCommits => _commitSeconds.Enabled;

    /// <summary>Returns a timestamp to pass back when the operation ends.</summary>
    public long Start() => _time.GetTimestamp();

    /// <summary>Registers the gauges of a host.</summary>
    public void Observe(IObservedHost host)
    {
        _meter.CreateObservableGauge("raftkv.groups", () => host.Groups.Count(), "{group}");
        _meter.CreateObservableGauge("raftkv.loop.queue", () => host.WaitingInputs, "{input}");
        _meter.CreateObservableGauge("raftkv.log.queue", () => host.WaitingWrites, "{write}");
        _meter.CreateObservableGauge("raftkv.log.full", () => host.IsLogFull ? 1 : 0, "{log}");
        _meter.CreateObservableGauge("raftkv.memory.limit", () => MemoryOf(host, static part => part.BytesMax), "By");
        _meter.CreateObservableGauge("raftkv.memory.used", () => MemoryOf(host, static part => part.Used), "By");
        AddGroupGauge("raftkv.role", "{role}", host, group => (long)group.Status.Raft.Role);
        AddGroupGauge("raftkv.ready", "{group}", host, group => group.Status.IsReady ? 1 : 0);
        AddGroupGauge("raftkv.failures.tolerated", "{member}", host, group => group.Status.Health?.FailuresTolerated);
        AddGroupGauge("raftkv.members.voters", "{member}", host, group => group.Status.Raft.Configuration.Voters.Length);
        AddGroupGauge("raftkv.members.learners", "{member}", host, group => group.Status.Raft.Configuration.Learners.Length);
        AddGroupGauge("raftkv.members.absent", "{member}", host, group => group.Status.Health?.Absent.Count);
        AddGroupGauge("raftkv.term", "{term}", host, group => group.Status.Raft.Term.Value);
        AddGroupGauge("raftkv.commit.index", "{entry}", host, group => group.Status.Raft.Commit.Value);
        AddGroupGauge("raftkv.applied.index", "{entry}", host, group => group.Status.Applied.Value);
        AddGroupGauge("raftkv.apply.lag", "{entry}", host, group => group.Status.Raft.Commit.Value - group.Status.Applied.Value);
        AddGroupGauge("raftkv.format.library", "{format}", host, group => group.Status.ActiveFormat.Library);
        AddGroupGauge("raftkv.format.machine", "{format}", host, group => group.Status.ActiveFormat.Machine);
        AddGroupGauge("raftkv.log.length", "{entry}", host,
            group => group.Status.Raft.Last.Index.Value - group.Status.Raft.Base.Index.Value);
        AddGroupGauge("raftkv.log.repairing", "{group}", host, group => group.Status.IsRepairing ? 1 : 0);
        AddGroupGauge("raftkv.disk.short", "{group}", host, group => group.IsShortOfSpace ? 1 : 0);
        AddGroupGauge("raftkv.state.rebuilding", "{group}", host, group => group.Status.IsRebuilding ? 1 : 0);
        AddGroupGauge("raftkv.proposals.pending", "{proposal}", host, group => group.Status.PendingProposals);
        AddGroupGauge("raftkv.reads.pending", "{read}", host, group => group.Status.PendingReads);
        AddGroupGauge("raftkv.apply.queue", "{page}", host, group => group.WaitingToApply);
        _meter.CreateObservableGauge("raftkv.peer.lag", () => host.Groups.SelectMany(PeerLags), "{entry}");
    }

    public void MembershipDecided() => _decisions.Add(1);

    public void ProposalEnded(string outcome, long start)
    {
        KeyValuePair<string, object?> tag = new("raftkv.outcome", outcome);
        _proposals.Add(1, tag);
        _proposalSeconds.Record(SecondsSince(start), tag);
    }

    public void ReadEnded(string outcome, long start)
    {
        KeyValuePair<string, object?> tag = new("raftkv.outcome", outcome);
        _reads.Add(1, tag);
        _readSeconds.Record(SecondsSince(start), tag);
    }

    /// <summary>Counts a request that was rejected before it began.</summary>
    public void Refused(RaftKvError error) => _refusals.Add(1, new KeyValuePair<string, object?>("raftkv.error", error.ToString()));

    public void Elected() => _elections.Add(1);

    public void LeaderChanged() => _leaderChanges.Add(1);

    public void Faulted(RaftKvError error) => _faults.Add(1, new KeyValuePair<string, object?>("raftkv.error", error.ToString()));

    public void Dropped(NodeId peer) => _dropped.Add(1, new KeyValuePair<string, object?>("raftkv.peer", peer.Value));

    public void ConnectionRefused() => _connectionsRefused.Add(1);

    public void Repaired(int entries) => _repaired.Add(entries);

    /// <summary>A slice of the state was compared.</summary>
    public void Attested(string outcome) => _attested.Add(1, new KeyValuePair<string, object?>("raftkv.outcome", outcome));

    public void Rebuilt() => _rebuilt.Add(1);

    public void Fetched(string outcome) => _fetched.Add(1, new KeyValuePair<string, object?>("raftkv.outcome", outcome));

    public void Sent(NodeId peer, long bytes) => _sent.Add(bytes, new KeyValuePair<string, object?>("raftkv.peer", peer.Value));

    public void Received(NodeId peer, long bytes) => _received.Add(bytes, new KeyValuePair<string, object?>("raftkv.peer", peer.Value));

    public void Committed(long start) => _commitSeconds.Record(SecondsSince(start));

    public void Applied(int entries, long start)
    {
        _applyCommands.Record(entries);
        _applySeconds.Record(SecondsSince(start));
    }

    public void Written(long bytes, long start)
    {
        Flushes.Add(start);
        _logBytes.Record(bytes);
        _logSeconds.Record(SecondsSince(start));
    }

    public void Dispose() => _meter.Dispose();

    private static IEnumerable<Measurement<long>> MemoryOf(IObservedHost host, Func<MemoryPart, long> value) =>
        host.MemoryParts().Select(part => new Measurement<long>(value(part), new KeyValuePair<string, object?>("raftkv.part", part.Name)));

    private static IEnumerable<Measurement<long>> PeerLags(IObservedGroup group)
    {
        RaftStatus status = group.Status.Raft;
        foreach (PeerStatus peer in status.Peers)
        {
            yield return new Measurement<long>(
                status.Last.Index.Value - peer.Match.Value,
                new KeyValuePair<string, object?>("raftkv.group", group.Id.Value),
                new KeyValuePair<string, object?>("raftkv.peer", peer.Peer.Value));
        }
    }

    // A null value produces no measurement.
    private void AddGroupGauge(string name, string unit, IObservedHost host, Func<IObservedGroup, long?> value) => _meter.CreateObservableGauge(
        name,
        () => host.Groups.Select(group => (group.Id, Value: value(group))).Where(sample => sample.Value is not null)
            .Select(sample => new Measurement<long>(sample.Value!.Value, new KeyValuePair<string, object?>("raftkv.group", sample.Id.Value))),
        unit);

    private double SecondsSince(long start) => _time.GetElapsedTime(start).TotalSeconds;
}
