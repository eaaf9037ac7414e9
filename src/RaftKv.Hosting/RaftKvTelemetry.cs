namespace RaftKv.Hosting;

/// <summary>The names of RaftKv's meters and activity source. docs/reference/metrics.md lists the instruments.</summary>
/// <remarks>
/// With OpenTelemetry: <c>builder.Services.AddOpenTelemetry().WithMetrics(metrics => metrics.AddMeter(RaftKvTelemetry.Meters)).WithTracing(traces =>
/// traces.AddSource(RaftKvTelemetry.ActivitySource))</c>.
/// </remarks>
public static class RaftKvTelemetry
{
    /// <summary>A pattern that matches the meters of the store and of its node.</summary>
    public const string Meters = "RaftKv*";

    /// <summary>The name of the activity source.</summary>
    public const string ActivitySource = "RaftKv.Node";
}
