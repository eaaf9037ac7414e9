using System.Diagnostics.Metrics;
using RaftKv.Node.Limits;
using RaftKv.Raft;
using static RaftKv.Node.Telemetry.TaggedMeter;

namespace RaftKv.Node.Telemetry;

/// <summary>
/// The metrics of one host and its groups, under the meter <c>RaftKv.Node</c>. docs/reference/metrics.md describes each. Without a listener, a
/// request costs only reading the clock.
/// </summary>
/// <remarks>
/// Every metric is tagged with the cluster and the node. Gauges are also tagged with the group. Counters and histograms are not, because a host may
/// run thousands of groups.
/// </remarks>
internal sealed class NodeMetrics : IDisposable
{
    public const string MeterName = "RaftKv.Node";

    private readonly TaggedMeter _meter;
    private readonly TaggedCounter _proposals;
    private readonly TaggedCounter _reads;
    private readonly TaggedCounter _refusedRequests;
    private readonly TaggedCounter _elections;
    private readonly TaggedCounter _leaderChanges;
    private readonly TaggedCounter _faults;
    private readonly TaggedCounter _messageDrops;
    private readonly TaggedCounter _connectionsRefused;
    private readonly TaggedCounter _repairedEntries;
    private readonly TaggedCounter _comparedStateSlices;
    private readonly TaggedCounter _stateRebuilds;
    private readonly TaggedCounter _snapshotFetches;
    private readonly TaggedCounter _membershipDecisions;
    private readonly TaggedCounter _bytesSent;
    private readonly TaggedCounter _bytesReceived;
    private readonly TaggedHistogram<double> _proposalSeconds;
    private readonly TaggedHistogram<double> _readSeconds;
    private readonly TaggedHistogram<double> _commitSeconds;
    private readonly TaggedHistogram<double> _applySeconds;
    private readonly TaggedHistogram<double> _logWriteSeconds;
    private readonly TaggedHistogram<long> _applyBatchSize;
    private readonly TaggedHistogram<long> _logWriteBytes;
    private readonly TimeProvider _clock;

    public NodeMetrics(RaftNodeOptions options)
    {
        _clock = options.TimeProvider;
        FlushLatency = new FlushLatencyTracker(_clock);
        _meter = TaggedMeter.ForMember(MeterName, options.ClusterId, options.NodeId);
        _proposals = _meter.CreateCounter("raftkv.proposals", "{proposal}");
        _reads = _meter.CreateCounter("raftkv.reads", "{read}");
        _refusedRequests = _meter.CreateCounter("raftkv.refusals", "{request}");
        _elections = _meter.CreateCounter("raftkv.elections", "{election}");
        _leaderChanges = _meter.CreateCounter("raftkv.leader.changes", "{change}");
        _faults = _meter.CreateCounter("raftkv.faults", "{fault}");
        _messageDrops = _meter.CreateCounter("raftkv.peer.drops", "{event}");
        _connectionsRefused = _meter.CreateCounter("raftkv.connection.refusals", "{connection}");
        _repairedEntries = _meter.CreateCounter("raftkv.log.mended", "{entry}");
        _comparedStateSlices = _meter.CreateCounter("raftkv.state.attested", "{slice}");
        _stateRebuilds = _meter.CreateCounter("raftkv.state.rebuilt", "{rebuild}");
        _snapshotFetches = _meter.CreateCounter("raftkv.state.fetched", "{transfer}");
        _membershipDecisions = _meter.CreateCounter("raftkv.membership.decisions", "{decision}");
        _bytesSent = _meter.CreateCounter("raftkv.peer.sent", "By");
        _bytesReceived = _meter.CreateCounter("raftkv.peer.received", "By");
        _proposalSeconds = _meter.CreateHistogram<double>("raftkv.proposal.duration", "s");
        _readSeconds = _meter.CreateHistogram<double>("raftkv.read.duration", "s");
        _commitSeconds = _meter.CreateHistogram<double>("raftkv.commit.duration", "s");
        _applySeconds = _meter.CreateHistogram<double>("raftkv.apply.duration", "s");
        _logWriteSeconds = _meter.CreateHistogram<double>("raftkv.log.write.duration", "s");
        _applyBatchSize = _meter.CreateHistogram<long>("raftkv.apply.batch", "{entry}", lowest: 1, highest: 100_000);
        _logWriteBytes = _meter.CreateHistogram<long>("raftkv.log.write.size", "By", lowest: 10, highest: 100_000_000);
    }

    public FlushLatencyTracker FlushLatency { get; }

    /// <summary>Whether the commit latency has a listener.</summary>
    public bool IsCommitLatencyEnabled => _commitSeconds.Enabled;

    /// <summary>Returns a timestamp to pass back when the operation ends.</summary>
    public long GetStartTimestamp() => _clock.GetTimestamp();

    /// <summary>Registers the gauges of a host.</summary>
    public void RegisterGauges(IHostMetricsSource host)
    {
        _meter.CreateObservableGauge("raftkv.groups", () => host.Groups.Count(), "{group}");
        _meter.CreateObservableGauge("raftkv.loop.queue", () => host.InputQueueLength, "{input}");
        _meter.CreateObservableGauge("raftkv.proposals.waiting", () => host.Overload.WaitingCount, "{proposal}");
        _meter.CreateObservableGauge("raftkv.log.queue", () => host.LogWriteQueueLength, "{write}");
        _meter.CreateObservableGauge("raftkv.log.full", () => host.IsLogDiskFull ? 1 : 0, "{log}");
        _meter.CreateObservableGauge("raftkv.memory.limit", () => MeasureMemory(host, static quota => quota.BytesMax), "By");
        _meter.CreateObservableGauge("raftkv.memory.used", () => MeasureMemory(host, static quota => quota.UsedBytes), "By");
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
        AddGroupGauge("raftkv.disk.short", "{group}", host, group => group.RejectsGrowth ? 1 : 0);
        AddGroupGauge("raftkv.state.rebuilding", "{group}", host, group => group.Status.IsRebuilding ? 1 : 0);
        AddGroupGauge("raftkv.proposals.pending", "{proposal}", host, group => group.Status.PendingProposals);
        AddGroupGauge("raftkv.reads.pending", "{read}", host, group => group.Status.PendingReads);
        AddGroupGauge("raftkv.apply.queue", "{page}", host, group => group.ApplyQueueLength);
        _meter.CreateObservableGauge("raftkv.peer.lag", () => host.Groups.SelectMany(MeasurePeerLags), "{entry}");
    }

    public void RecordMembershipDecision() => _membershipDecisions.Add(1);

    public void RecordProposal(string outcome, long startTimestamp)
    {
        KeyValuePair<string, object?> tag = new("raftkv.outcome", outcome);
        _proposals.Add(1, tag);
        _proposalSeconds.Record(SecondsSince(startTimestamp), tag);
    }

    public void RecordRead(string outcome, long startTimestamp)
    {
        KeyValuePair<string, object?> tag = new("raftkv.outcome", outcome);
        _reads.Add(1, tag);
        _readSeconds.Record(SecondsSince(startTimestamp), tag);
    }

    /// <summary>Counts a request that was rejected before it began.</summary>
    public void RecordRefusedRequest(RaftKvError error) =>
        _refusedRequests.Add(1, new KeyValuePair<string, object?>("raftkv.error", error.ToString()));

    public void RecordElection() => _elections.Add(1);

    public void RecordLeaderChange() => _leaderChanges.Add(1);

    public void RecordFault(RaftKvError error) => _faults.Add(1, new KeyValuePair<string, object?>("raftkv.error", error.ToString()));

    public void RecordMessageDrop(NodeId peer) => _messageDrops.Add(1, new KeyValuePair<string, object?>("raftkv.peer", peer.Value));

    public void RecordRefusedConnection() => _connectionsRefused.Add(1);

    public void RecordRepairedEntries(int entryCount) => _repairedEntries.Add(entryCount);

    /// <summary>A slice of the state was compared.</summary>
    public void RecordConsistencyCheck(string outcome) => _comparedStateSlices.Add(1, new KeyValuePair<string, object?>("raftkv.outcome", outcome));

    public void RecordStateRebuild() => _stateRebuilds.Add(1);

    public void RecordSnapshotFetch(string outcome) => _snapshotFetches.Add(1, new KeyValuePair<string, object?>("raftkv.outcome", outcome));

    public void RecordBytesSent(NodeId peer, long bytes) => _bytesSent.Add(bytes, new KeyValuePair<string, object?>("raftkv.peer", peer.Value));

    public void RecordBytesReceived(NodeId peer, long bytes) =>
        _bytesReceived.Add(bytes, new KeyValuePair<string, object?>("raftkv.peer", peer.Value));

    public void RecordCommit(long startTimestamp) => _commitSeconds.Record(SecondsSince(startTimestamp));

    public void RecordApply(int entryCount, long startTimestamp)
    {
        _applyBatchSize.Record(entryCount);
        _applySeconds.Record(SecondsSince(startTimestamp));
    }

    public void RecordLogWrite(long bytes, long startTimestamp)
    {
        FlushLatency.RecordFlush(startTimestamp);
        _logWriteBytes.Record(bytes);
        _logWriteSeconds.Record(SecondsSince(startTimestamp));
    }

    public void Dispose() => _meter.Dispose();

    private static IEnumerable<Measurement<long>> MeasureMemory(IHostMetricsSource host, Func<MemoryQuotaUsage, long> getValue) =>
        host.GetMemoryUsage().Select(quota => new Measurement<long>(getValue(quota), new KeyValuePair<string, object?>("raftkv.part", quota.Name)));

    private static IEnumerable<Measurement<long>> MeasurePeerLags(IGroupMetricsSource group)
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
    private void AddGroupGauge(string name, string unit, IHostMetricsSource host, Func<IGroupMetricsSource, long?> getValue) =>
        _meter.CreateObservableGauge(
        name,
        () => host.Groups.Select(group => (group.Id, Value: getValue(group))).Where(sample => sample.Value is not null)
            .Select(sample => new Measurement<long>(sample.Value!.Value, new KeyValuePair<string, object?>("raftkv.group", sample.Id.Value))),
        unit);

    private double SecondsSince(long startTimestamp) => _clock.GetElapsedTime(startTimestamp).TotalSeconds;
}
