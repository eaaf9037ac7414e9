using System.Diagnostics.Metrics;
using Prometheus;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Users;

namespace RaftKv.Etcd.Telemetry;

/// <summary>The metrics of the member, its log and its store, under the names that etcd dashboards use.</summary>
internal sealed class ServerMetrics : IDisposable
{
    // etcd's threshold for a slow read.
    private const double SlowReadThresholdSeconds = 0.5;

    private static readonly ReadOptions LocalReadOptions = new() { Serializable = true };

    private readonly MetricFactory _factory;
    private readonly KeyValueStore _store;
    private readonly EtcdMemberRegistry _members;
    private readonly Gauge _keyCountGauge;
    private readonly Gauge _alarmGauge;
    private readonly MeterListener _listener = new();

    // The handlers for the library's instruments, by instrument name. Each receives the value, the outcome tag and the peer tag.
    private readonly Dictionary<string, Action<double, string, long>> _handlersByInstrument = [];
    private readonly List<Action<KeyValueStoreStatus>> _metricUpdaters = [];

    public ServerMetrics(
        MetricFactory factory, KeyValueStore store, EtcdMemberRegistry members, AuthStore authStore, PeerMetrics peerMetrics,
        EtcdApiOptions apiOptions)
    {
        (_factory, _store, _members) = (factory, store, members);
        long nodeId = store.Status.NodeId.Value;
        AddRaftMetrics();
        AddStoreMetrics(apiOptions.QuotaBytes);
        AddLeaseMetrics();
        AddLogMetrics();
        AddPeerMetrics(peerMetrics);
        _keyCountGauge = factory.CreateGauge("etcd_debugging_mvcc_keys_total", "The number of keys.");
        _alarmGauge = factory.CreateGauge("etcd_debugging_server_alarms", "1 for each active alarm.", "alarm_type", "server_id");
        AddGauge(
            "etcd_debugging_auth_revision", "How often users and roles were changed.", status =>
                status is { Fault: null, IsRebuilding: false } && !store.IsPartiallyRestored ? authStore.Current.Revision : 0);
        AddInfoGauge("etcd_server_version", "server_version", () => apiOptions.Version);
        AddInfoGauge("etcd_cluster_version", "cluster_version", () => apiOptions.ReportedVersion.ToString(2));
        AddInfoGauge("etcd_server_id", "server_id", () => PeerMetrics.LabelOf(members.LocalMemberId));
        _listener.InstrumentPublished = (instrument, listener) =>
        {
            // Listen only to this store's instruments, because other stores may run in the same process.
            if (instrument.Meter.Name is "RaftKv" or "RaftKv.Node"
                && _handlersByInstrument.TryGetValue(instrument.Name, out Action<double, string, long>? handler)
                && instrument.Meter.Tags?.Any(tag => tag.Key == "raftkv.node" && Equals(tag.Value, nodeId)) == true)
                listener.EnableMeasurementEvents(instrument, handler);
        };
        _listener.SetMeasurementEventCallback<double>(static (_, value, tags, handler) => OnMeasurement(handler!, value, tags));
        _listener.SetMeasurementEventCallback<long>(static (_, value, tags, handler) => OnMeasurement(handler!, value, tags));
        _listener.SetMeasurementEventCallback<int>(static (_, value, tags, handler) => OnMeasurement(handler!, value, tags));
        _listener.Start();
    }

    public void Dispose() => _listener.Dispose();

    /// <summary>Brings the metrics up to date.</summary>
    public async Task PublishToPrometheusAsync(CancellationToken cancellationToken)
    {
        KeyValueStoreStatus status = _store.Status;
        foreach (Action<KeyValueStoreStatus> updateMetric in _metricUpdaters)
            updateMetric(status);
        _listener.RecordObservableInstruments();
        if (status is not { Fault: null, IsRebuilding: false })
            return;
        string[][] activeAlarmLabels = [.. _store.Alarms.Current
            .Select(alarm => new[] { alarm.Kind.ToString().ToUpperInvariant(), PeerMetrics.LabelOf(_members.EtcdIdOf(alarm.Member)) })];
        foreach (string[] alarm in _alarmGauge.GetAllLabelValues().Concat(activeAlarmLabels).ToArray())
            _alarmGauge.WithLabels(alarm).Set(activeAlarmLabels.Any(alarm.SequenceEqual) ? 1 : 0);
        try
        {
            _keyCountGauge.Set(await _store.CountAsync(KeyRange.All, LocalReadOptions, cancellationToken).ConfigureAwait(false));
        }
        catch (RaftKvException)
        {
            // Continue without the key count, because the other metrics are needed most when the store cannot be read.
            _keyCountGauge.Set(double.NaN);
        }
    }

    private void AddRaftMetrics()
    {
        AddGauge("etcd_server_has_leader", "Whether the member knows a leader.", status => status.Leader is null ? 0 : 1);
        AddGauge("etcd_server_is_leader", "Whether the member is the leader.", status => status.Role == Raft.Role.Leader ? 1 : 0);
        AddGauge("etcd_server_is_learner", "Whether the member is a learner.", _ => _members.NeedsManualPromotion ? 1 : 0);
        AddGauge("etcd_server_proposals_committed_total", "The last entry that is committed.", status => status.Committed.Value);
        AddGauge("etcd_server_proposals_applied_total", "The last entry that was applied.", status => status.Applied.Value);
        Gauge pendingWrites = _factory.CreateGauge("etcd_server_proposals_pending", "Writes that are in flight or wait for admission.");
        _handlersByInstrument["raftkv.proposals.pending"] = (value, _, _) => pendingWrites.Set(value + _store.WriteQueues.Reporter.WaitingCount);
        Counter failedWrites = _factory.CreateCounter("etcd_server_proposals_failed_total", "Writes that failed or were refused.");
        _handlersByInstrument["raftkv.proposals"] = (value, outcome, _) => failedWrites.Inc(outcome == "applied" ? 0 : value);
        long countedRefusals = 0;
        _metricUpdaters.Add(_ =>
        {
            // Scrapes can run concurrently.
            lock (_metricUpdaters)
            {
                long refusals = _store.WriteQueues.Reporter.RefusedCount;
                failedWrites.Inc(refusals - countedRefusals);
                countedRefusals = refusals;
            }
        });
        Counter failedReads = _factory.CreateCounter("etcd_server_read_indexes_failed_total", "Linearizable reads that failed.");
        _handlersByInstrument["raftkv.reads"] = (value, outcome, _) => failedReads.Inc(outcome == "confirmed" ? 0 : value);
        Counter slowReads = _factory.CreateCounter("etcd_server_slow_read_indexes_total", "Linearizable reads that waited half a second or more.");
        _handlersByInstrument["raftkv.read.duration"] = (value, _, _) => slowReads.Inc(value < SlowReadThresholdSeconds ? 0 : 1);
        Counter leaderChanges = _factory.CreateCounter("etcd_server_leader_changes_seen_total", "Leader changes seen.");
        leaderChanges.Inc(_store.Leader is null ? 0 : 1);
        _handlersByInstrument["raftkv.leader.changes"] = (value, _, _) => leaderChanges.Inc(value);
    }

    private void AddStoreMetrics(long quotaBytes)
    {
        AddGauge("etcd_server_quota_backend_bytes", "The store's quota.", _ => quotaBytes);
        AddGauge("etcd_mvcc_db_total_size_in_bytes", "The size of the store's file.", status => status.StoreBytes);
        AddGauge("etcd_mvcc_db_total_size_in_use_in_bytes", "The part of the store's file that is in use.", status => status.StoreBytesUsed);
        AddGauge("etcd_debugging_mvcc_current_revision", "The newest revision.", status => status.Revision);
        AddGauge("etcd_debugging_mvcc_compact_revision", "The last revision that was compacted.",
            status => status.CompactedRevision == 0 ? -1 : status.CompactedRevision);
        (long Revision, long At) lastCompaction = (_store.Status.CompactedRevision, 0);
        AddGauge("etcd_debugging_mvcc_db_compaction_last", "The time of the first scrape after the last compaction, in seconds since 1970.",
            status => lastCompaction.Revision == status.CompactedRevision
                ? lastCompaction.At
                : (lastCompaction = (status.CompactedRevision, TimeProvider.System.GetUtcNow().ToUnixTimeSeconds())).At);
        AddGauge("etcd_debugging_mvcc_pending_events_total", "Always 0: nothing is queued for a watch.", _ => 0);
        if (_store.BackupStatus is not null)
        {
            AddGauge("raftkv_backup_age_seconds", "How old the last good backup is.", _ => _store.BackupStatus?.Age.TotalSeconds ?? 0);
            AddGauge("raftkv_backup_failing", "Whether saving backups fails.", _ => _store.BackupStatus?.Failure is null ? 0 : 1);
        }
        AddGauge("etcd_disk_defrag_inflight", "Always 0: space is reclaimed in the background.", _ => 0);
        Histogram commitDurations = CreateDurationHistogram("etcd_disk_backend_commit_duration_seconds", "How long a batch took in the store.");
        _handlersByInstrument["raftkv.apply.duration"] = (value, _, _) => commitDurations.Observe(value);
    }

    private void AddLeaseMetrics()
    {
        Counter grantedLeases = _factory.CreateCounter("etcd_debugging_lease_granted_total", "Leases that were granted.");
        Histogram leaseTtls = OperationMetrics.CreateSecondsHistogram(_factory, "etcd_debugging_lease_ttl_total",
            "The time to live of granted leases, in seconds.", 1, 24);
        _handlersByInstrument["raftkv.lease.granted"] = (value, _, _) =>
        {
            grantedLeases.Inc();
            leaseTtls.Observe(value);
        };
        Counter endedLeases = _factory.CreateCounter("etcd_debugging_lease_revoked_total", "Leases that were revoked or expired.");
        _handlersByInstrument["raftkv.lease.ended"] = (value, _, _) => endedLeases.Inc(value);
        Counter expiredLeases = _factory.CreateCounter("etcd_debugging_server_lease_expired_total",
            "Leases that expired while this member was the leader.");
        _handlersByInstrument["raftkv.lease.expired"] = (value, _, _) => expiredLeases.IncTo(value);
    }

    private void AddLogMetrics()
    {
        Histogram flushDurations = CreateDurationHistogram(
            "etcd_disk_wal_fsync_duration_seconds", "How long a write of the log with its flush took.");
        Histogram writeDurations = CreateDurationHistogram(
            "etcd_disk_wal_write_duration_seconds", "How long a write of the log took, including its flush.");
        _handlersByInstrument["raftkv.log.write.duration"] = (value, _, _) =>
        {
            flushDurations.Observe(value);
            writeDurations.Observe(value);
        };
        Gauge bytesWrittenGauge = _factory.CreateGauge("etcd_disk_wal_write_bytes_total", "Bytes written to the log.");
        _handlersByInstrument["raftkv.log.write.size"] = (value, _, _) => bytesWrittenGauge.Inc(value);
    }

    private void AddPeerMetrics(PeerMetrics peerMetrics)
    {
        _handlersByInstrument["raftkv.peer.sent"] = (value, _, peer) => peerMetrics.RecordSent(peer, (long)value);
        _handlersByInstrument["raftkv.peer.received"] = (value, _, peer) => peerMetrics.RecordReceived(peer, (long)value);
        _handlersByInstrument["raftkv.peer.drops"] = (_, _, peer) => peerMetrics.RecordFailure(peer);
        Counter receivedSnapshots = _factory.CreateCounter(
            "etcd_network_snapshot_receive_success", "Snapshots received from another member.", "From");
        Counter failedSnapshots = _factory.CreateCounter("etcd_network_snapshot_receive_failures", "Snapshots that could not be received.", "From");
        long[] snapshotCountsByOutcome = [0, 0];
        _handlersByInstrument["raftkv.state.fetched"] = (_, outcome, _) =>
            Interlocked.Increment(ref snapshotCountsByOutcome[outcome == "installed" ? 0 : 1]);
        // "0" is etcd's label for an unknown sender.
        _metricUpdaters.Add(_ => receivedSnapshots.WithLabels("0").IncTo(snapshotCountsByOutcome[0]));
        _metricUpdaters.Add(_ => failedSnapshots.WithLabels("0").IncTo(snapshotCountsByOutcome[1]));
    }

    private void AddGauge(string name, string help, Func<KeyValueStoreStatus, double> getValue)
    {
        Gauge gauge = _factory.CreateGauge(name, help);
        _metricUpdaters.Add(status => gauge.Set(getValue(status)));
    }

    // The label is evaluated at each scrape, because a joining member learns its ID after startup.
    private void AddInfoGauge(string name, string label, Func<string> getValue)
    {
        Gauge gauge = _factory.CreateGauge(name, $"Always 1; the label {label} has the value.", label);
        _metricUpdaters.Add(_ =>
        {
            string currentLabel = getValue();
            foreach (string[] staleLabels in gauge.GetAllLabelValues().Where(labels => labels[0] != currentLabel).ToArray())
                gauge.RemoveLabelled(staleLabels);
            gauge.WithLabels(currentLabel).Set(1);
        });
    }

    // Runs on the thread that records the measurement.
    private static void OnMeasurement(object handler, double value, ReadOnlySpan<KeyValuePair<string, object?>> tags)
    {
        (string outcome, long peer) = ("", 0);
        foreach ((string name, object? tag) in tags)
        {
            if (name == "raftkv.outcome")
                outcome = tag as string ?? "";
            else if (name == "raftkv.peer" && tag is long number)
                peer = number;
        }
        ((Action<double, string, long>)handler)(value, outcome, peer);
    }

    private Histogram CreateDurationHistogram(string name, string help) => OperationMetrics.CreateSecondsHistogram(_factory, name, help, 0.001, 14);
}
