using RaftKv.Machine;
using RaftKv.Node.Limits;
using RaftKv.Node.Telemetry;
using RaftKv.Raft;
using RaftKv.Watch;

using static RaftKv.Node.Telemetry.TaggedMeter;

namespace RaftKv.Housekeeping;

/// <summary>The metrics of one store, under the meter <c>RaftKv</c>. docs/reference/metrics.md describes each.</summary>
internal sealed class StoreMetrics : IDisposable
{
    public const string MeterName = "RaftKv";

    private readonly TaggedMeter _meter;

    public StoreMetrics(
        KeyValueStateMachine machine, WatchHub watchHub, OverloadReporter overload, Func<long> getExpiredLeaseCount,
        Func<BackupStatus?> getBackupStatus, KeyValueStoreOptions options, NodeId localNodeId)
    {
        _meter = TaggedMeter.ForMember(MeterName, options.ClusterId, localNodeId);
        Locks = new LockMetrics(_meter);
        _meter.CreateObservableGauge("raftkv.store.size", () => machine.Store.FileBytes, "By");
        _meter.CreateObservableGauge("raftkv.store.used", () => machine.Store.UsedBytes, "By");
        _meter.CreateObservableGauge("raftkv.store.revision", () => machine.Store.Revision, "{revision}");
        _meter.CreateObservableGauge("raftkv.store.history", () => machine.Store.Revision - machine.Store.CompactedRevision, "{revision}");
        _meter.CreateObservableGauge("raftkv.writes.waiting", () => overload.WaitingCount, "{write}");
        _meter.CreateObservableGauge("raftkv.watches", () => watchHub.WatchCount, "{watch}");
        _meter.CreateObservableCounter("raftkv.watch.reads", () => watchHub.HistoryReadCount, "{read}");
        _meter.CreateObservableGauge("raftkv.store.alarms", () => machine.Metadata.Alarms.Count, "{alarm}");
        _meter.CreateObservableCounter("raftkv.lease.expired", getExpiredLeaseCount, "{lease}");
        if (getBackupStatus() is not null)
        {
            _meter.CreateObservableGauge("raftkv.backup.age", () => getBackupStatus()?.Age.TotalSeconds ?? 0, "s");
            _meter.CreateObservableGauge("raftkv.backup.failing", () => getBackupStatus()?.Failure is null ? 0 : 1, "{failure}");
        }
        TaggedHistogram<double> grantedTtlHistogram = _meter.CreateHistogram<double>("raftkv.lease.granted", "s", lowest: 0.1m, highest: 1_000_000);
        TaggedCounter endedLeaseCounter = _meter.CreateCounter("raftkv.lease.ended", "{lease}");
        machine.LeasesChanged += changes =>
        {
            foreach (LeaseChange change in changes)
            {
                if (change.Record is { } lease)
                    grantedTtlHistogram.Record(TimeSpan.FromMilliseconds(lease.TimeToLiveMillis).TotalSeconds);
                else
                    endedLeaseCounter.Add(1);
            }
        };
    }

    public LockMetrics Locks { get; }

    public void Dispose() => _meter.Dispose();
}
