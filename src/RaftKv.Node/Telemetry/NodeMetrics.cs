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
    public const string MeterName = "RaftKv.Node";

    private readonly Meter _meter;
    private readonly Counter<long> _proposals;
    private readonly Counter<long> _reads;
    private readonly Counter<long> _refusedRequests;
    private readonly Counter<long> _elections;
    private readonly Counter<long> _leaderChanges;
    private readonly Counter<long> _faults;
    private readonly Counter<long> _messageDrops;
    private readonly Counter<long> _connectionsRefused;
    private readonly Counter<long> _repairedEntries;
    private readonly Counter<long> _comparedStateSlices;
    private readonly Counter<long> _stateRebuilds;
    private readonly Counter<long> _snapshotFetches;
    private readonly Counter<long> _membershipDecisions;
    private readonly Counter<long> _bytesSent;
    private readonly Counter<long> _bytesReceived;
    private readonly Histogram<double> _proposalSeconds;
    private readonly Histogram<double> _readSeconds;
    private readonly Histogram<double> _commitSeconds;
    private readonly Histogram<double> _applySeconds;
    private readonly Histogram<double> _logWriteSeconds;
    private readonly Histogram<long> _applyBatchSize;
    private readonly Histogram<long> _logWriteBytes;
    private readonly TimeProvider _clock;

    public NodeMetrics(RaftNodeOptions options)
    {
        _clock = options.TimeProvider;
        FlushLatency = new FlushLatencyTracker(_clock);
        _meter = new Meter(new MeterOptions(MeterName)
        {
            Tags = [new("raftkv.cluster", options.ClusterId), new("raftkv.node", options.NodeId.Value)],
        });
        _proposals = _meter.CreateCounter<long>("raftkv.proposals", "{proposal}");
        _reads = _meter.CreateCounter<long>("raftkv.reads", "{read}");
        _refusedRequests = _meter.CreateCounter<long>("raftkv.refusals", "{request}");
        _elections = _meter.CreateCounter<long>("raftkv.elections", "{election}");
        _leaderChanges = _meter.CreateCounter<long>("raftkv.leader.changes", "{change}");
        _faults = _meter.CreateCounter<long>("raftkv.faults", "{fault}");
        _messageDrops = _meter.CreateCounter<long>("raftkv.peer.drops", "{event}");
        _connectionsRefused = _meter.CreateCounter<long>("raftkv.connection.refusals", "{connection}");
        _repairedEntries = _meter.CreateCounter<long>("raftkv.log.mended", "{entry}");
        _comparedStateSlices = _meter.CreateCounter<long>("raftkv.state.attested", "{slice}");
        _stateRebuilds = _meter.CreateCounter<long>("raftkv.state.rebuilt", "{rebuild}");
        _snapshotFetches = _meter.CreateCounter<long>("raftkv.state.fetched", "{transfer}");
        _membershipDecisions = _meter.CreateCounter<long>("raftkv.membership.decisions", "{decision}");
        _bytesSent = _meter.CreateCounter<long>("raftkv.peer.sent", "By");
        _bytesReceived = _meter.CreateCounter<long>("raftkv.peer.received", "By");
        _proposalSeconds = _meter.CreateHistogram<double>("raftkv.proposal.duration", "s");
        _readSeconds = _meter.CreateHistogram<double>("raftkv.read.duration", "s");
        _commitSeconds = _meter.CreateHistogram<double>("raftkv.commit.duration", "s");
        _applySeconds = _meter.CreateHistogram<double>("raftkv.apply.duration", "s");
        _logWriteSeconds = _meter.CreateHistogram<double>("raftkv.log.write.duration", "s");
        _applyBatchSize = _meter.CreateHistogram<long>("raftkv.apply.batch", "{entry}");
        _logWriteBytes = _meter.CreateHistogram<long>("raftkv.log.write.size", "By");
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
        AddGroupGauge("raftkv.disk.short", "{group}", host, group => group.IsLowOnDiskSpace ? 1 : 0);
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
