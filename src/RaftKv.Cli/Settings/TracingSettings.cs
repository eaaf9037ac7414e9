using OpenTelemetry;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;

namespace RaftKv.Cli.Settings;

/// <summary>The settings for distributed tracing.</summary>
/// <param name="CollectorUrl">The collector, which receives OTLP over gRPC.</param>
/// <param name="ServiceName">The service's name in traces.</param>
/// <param name="InstanceId">This member's instance ID in traces, or null.</param>
/// <param name="SamplingRatio">The fraction of calls to sample among those that the client does not trace.</param>
internal sealed record TracingSettings(Uri CollectorUrl, string ServiceName, string? InstanceId, double SamplingRatio)
{
    private const int Million = 1_000_000;

    /// <returns>The settings, or null if tracing is disabled.</returns>
    /// <exception cref="SettingsException">The address or the sampling rate is invalid.</exception>
    public static TracingSettings? FromFlags(FlagValues flags)
    {
        if (!flags.GetBool("enable-distributed-tracing"))
            return null;
        long samplesPerMillion = flags.GetNumber("distributed-tracing-sampling-rate");
        if (samplesPerMillion is < 0 or > Million)
            throw new SettingsException($"--distributed-tracing-sampling-rate is {samplesPerMillion}, but must be between 0 and {Million}");
        string address = flags.GetText("distributed-tracing-address");
        if (!Uri.TryCreate(address.Contains("://", StringComparison.Ordinal) ? address : $"http://{address}", UriKind.Absolute, out Uri? collector)
            || collector.Scheme is not ("http" or "https"))
            throw new SettingsException($"--distributed-tracing-address is \"{address}\", but must have the form host:port");
        string service = flags.GetTextOrNull("distributed-tracing-service-name")
            ?? FlagTable.FlagsByName["distributed-tracing-service-name"].Default;
        return new TracingSettings(collector, service, flags.GetTextOrNull("distributed-tracing-instance-id"), (double)samplesPerMillion / Million);
    }

    /// <summary>Sends traces until the result is disposed of.</summary>
    public IDisposable StartExportingTraces() => Sdk.CreateTracerProviderBuilder()
        .AddSource("RaftKv.*")
        .SetSampler(new ParentBasedSampler(new TraceIdRatioBasedSampler(SamplingRatio)))
        .ConfigureResource(resource => resource.AddService(ServiceName, autoGenerateServiceInstanceId: false, serviceInstanceId: InstanceId))
        .AddOtlpExporter(exporter => exporter.Endpoint = CollectorUrl)
        .Build();
}
