namespace OpenTelemetry.Trace;

/// <summary>Adds RaftKv to OpenTelemetry tracing.</summary>
public static class RaftKvTracerExtensions
{
    /// <summary>Collects the activities of all nodes in this process.</summary>
    /// <param name="builder">The tracer provider builder.</param>
    public static TracerProviderBuilder AddRaftKv(this TracerProviderBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.AddSource("RaftKv.Node");
    }
}
