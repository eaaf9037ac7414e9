using System.Diagnostics.Metrics;
using RaftKv.Coordination;
using RaftKv.Node.Telemetry;

namespace RaftKv.Hosting.Partitioning;

/// <summary>The meter <c>RaftKv.Partitions</c>. It reports what the replica last saw, and sends no request.</summary>
internal static class PartitionMetrics
{
    public static TaggedMeter Publish(PartitionRunner runner, string? storeKey)
    {
        PartitionContext context = runner.Context;
        TaggedMeter meter = new("RaftKv.Partitions", [new("raftkv.partitions", context.Settings.Name), new("raftkv.store", storeKey ?? "")]);
        meter.CreateObservableGauge<int>("raftkv.partitions.owned", () => runner.ReadStatus()?.Owned ?? 0, "{partition}");
        meter.CreateObservableGauge<int>("raftkv.partitions.failing", () => runner.ReadStatus()?.Failing.Count ?? 0, "{partition}");
        meter.CreateObservableGauge("raftkv.partitions.unowned", () => ObserveCluster(static status => status.Unowned), "{partition}");
        meter.CreateObservableGauge(
            "raftkv.partitions.disagreeing_replicas",
            () => ObserveCluster(static status => status.Replicas.Count(replica => replica.Count != status.Replicas[0].Count)), "{replica}");
        meter.CreateObservableCounter("raftkv.partitions.acquired", () => context.ClaimCount, "{partition}");
        meter.CreateObservableCounter("raftkv.partitions.lost", () => context.LossCount, "{partition}");
        meter.CreateObservableCounter("raftkv.partitions.failures", () => context.FailureCount, "{failure}");
        return meter;

        // While the store cannot be read, nothing is reported, because an old value would look healthy.
        IEnumerable<Measurement<int>> ObserveCluster(Func<PartitionReplicaStatus, int?> getValue) =>
            context.StoreError is null && runner.ReadStatus() is { } status && getValue(status) is { } value ? [new(value)] : [];
    }
}
