using System.Collections.Concurrent;
using System.Collections.ObjectModel;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using OpenTelemetry;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;
using RaftKv.Hosting.Tests.Nodes;

namespace RaftKv.Hosting.Tests;

/// <summary>What is told to listeners that subscribe by name, as OpenTelemetry's do.</summary>
public sealed class TelemetryTests
{
    // Listeners hear the whole process, where other tests have clients and servers.
    private static readonly HashSet<string> OfAMember = ["RaftKv", "RaftKv.Node"];

    [Fact]
    public async Task The_telemetry_names_match_all_meters_and_the_activity_source()
    {
        ConcurrentDictionary<string, bool> meters = [];
        using MeterListener metrics = new();
        metrics.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Name.StartsWith("RaftKv", StringComparison.Ordinal))
                meters[instrument.Meter.Name] = true;
        };
        metrics.Start();
        ConcurrentQueue<string> activities = [];
        using ActivityListener traces = new()
        {
            ShouldListenTo = source => source.Name == "RaftKv.Node",
            Sample = (ref ActivityCreationOptions<ActivityContext> _) => ActivitySamplingResult.AllData,
            ActivityStopped = activity => activities.Enqueue(activity.OperationName),
        };
        ActivitySource.AddActivityListener(traces);
        using TemporaryFolder folder = new();
        await using TestHost host = await TestHost.StartAsync(folder);

        await host.Store.PutAsync("k", "v");

        Assert.Superset(OfAMember, meters.Keys.ToHashSet());
        await Until.True(() => activities.Contains("raftkv.propose"), "the activity has ended");
    }

    [Fact]
    public async Task The_OpenTelemetry_extensions_export_all_meters_and_traces()
    {
        List<Metric> measured = [];
        // Other tests' threads export too, so the exporter's collection cannot be enumerated safely.
        ObservableCollection<Activity> traced = [];
        ConcurrentQueue<string> activities = [];
        traced.CollectionChanged += (_, added) => activities.Enqueue(((Activity)added.NewItems![0]!).OperationName);
        using MeterProvider metrics = Sdk.CreateMeterProviderBuilder().AddRaftKv().AddInMemoryExporter(measured).Build();
        using TracerProvider traces = Sdk.CreateTracerProviderBuilder().AddRaftKv().AddInMemoryExporter(traced).Build();
        using TemporaryFolder folder = new();
        await using TestHost host = await TestHost.StartAsync(folder);

        await host.Store.PutAsync("k", "v");

        await Until.True(() => activities.Contains("raftkv.propose"), "the activity has ended");
        Assert.True(metrics.Shutdown() && traces.Shutdown());
        Assert.Superset(OfAMember, measured.Select(metric => metric.MeterName).ToHashSet());
    }

    [Fact]
    public async Task A_hosted_node_exports_its_counters_histograms_and_gauges()
    {
        const string Cluster = "measured-tally";
        List<Metric> measured = [];
        using MeterProvider metrics = Sdk.CreateMeterProviderBuilder().AddRaftKv()
            .AddView(instrument => instrument.Meter.Tags?.Any(tag => tag.Value is Cluster) == true ? null : MetricStreamConfiguration.Drop)
            .AddInMemoryExporter(measured).Build();
        using TemporaryFolder folder = new();
        await using TestHost host = TestHost.Build(
            folder, TallyHosts.Settings(("ClusterId", Cluster)), static builder => builder.AddRaftNode(static (_, _) => new Tally()));
        await host.Host.StartAsync();

        await host.Host.GetTally().ProposeAsync(Tally.Add(1));

        HashSet<string> expected = ["raftkv.proposals", "raftkv.proposal.duration", "raftkv.members.voters"];
        await Until.True(() => metrics.ForceFlush() && expected.IsSubsetOf(measured.Select(metric => metric.Name)), "the metrics are exported");
    }
}
