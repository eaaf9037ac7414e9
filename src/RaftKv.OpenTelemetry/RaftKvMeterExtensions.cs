namespace OpenTelemetry.Metrics;

/// <summary>Adds RaftKv to OpenTelemetry metrics.</summary>
public static class RaftKvMeterExtensions
{
    /// <summary>Collects the metrics of all stores, nodes and clients in this process.</summary>
    /// <param name="builder">The meter provider builder.</param>
    public static MeterProviderBuilder AddRaftKv(this MeterProviderBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.AddMeter("RaftKv", "RaftKv.*");
    }
}
