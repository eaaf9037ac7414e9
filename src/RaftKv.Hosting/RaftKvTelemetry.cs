namespace RaftKv.Hosting;

/// <summary>Under which names stores are observed. docs/operating/metrics.md lists what there is.</summary>
/// <remarks>
/// With OpenTelemetry: <c>builder.Services.AddOpenTelemetry().WithMetrics(metrics => metrics.AddMeter(RaftKvTelemetry.Meters)).WithTracing(traces =>
/// traces.AddSource(RaftKvTelemetry.ActivitySource))</c>.
/// </remarks>
public static class RaftKvTelemetry
{
    /// <summary>The meters, of the store and of the node beneath it, in one pattern.</summary>
    public const string Meters = "RaftKv*";

    /// <summary>The source of activities.</summary>
    public const string ActivitySource = "RaftKv.Node";
}
