using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.Options;
using Prometheus;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Users;

namespace RaftKv.Etcd.Telemetry;

/// <summary>Serves <c>/metrics</c> in Prometheus' text format.</summary>
internal sealed class EtcdMetrics : IDisposable
{
    private readonly CollectorRegistry _registry = Metrics.NewCustomRegistry();
    private readonly ServerMetrics _serverMetrics;
    private readonly Counter _healthSuccesses;
    private readonly Counter _healthFailures;
    private readonly Gauge _lastHealthCheckResult;
    private readonly Counter _healthCheckCounter;

    public EtcdMetrics(KeyValueStore store, EtcdMemberRegistry members, AuthStore authStore, IOptions<EtcdApiOptions> options)
    {
        MetricFactory factory = Metrics.WithCustomRegistry(_registry);
        factory.ExemplarBehavior = ExemplarBehavior.NoExemplars();
        Calls = new ApiMetrics(factory, options.Value.MeasuresCallDurations);
        (Peers, Watches) = (new PeerMetrics(factory, members), new WatchMetrics(factory));
        _serverMetrics = new ServerMetrics(factory, store, members, authStore, Peers, options.Value);
        foreach (Action publish in (Action[])[Calls.PublishToPrometheus, Peers.PublishToPrometheus, Watches.PublishToPrometheus])
            _registry.AddBeforeCollectCallback(publish);
        _registry.AddBeforeCollectCallback(_serverMetrics.PublishToPrometheusAsync);
        ProcessMetrics.Register(factory, _registry);
        _healthSuccesses = factory.CreateCounter("etcd_server_health_success", "Successful /health checks.");
        _healthFailures = factory.CreateCounter("etcd_server_health_failures", "Failed /health checks.");
        _lastHealthCheckResult = factory.CreateGauge(
            "etcd_server_healthcheck", "Whether a /livez or /readyz check passed when it last ran.", "name", "type");
        _healthCheckCounter = factory.CreateCounter(
            "etcd_server_healthchecks_total", "Checks of /livez and /readyz, by result.", "name", "status", "type");
    }

    public ApiMetrics Calls { get; }

    public PeerMetrics Peers { get; }

    public WatchMetrics Watches { get; }

    /// <summary>Counts a response of <c>/health</c>.</summary>
    public void RecordHealthProbe(bool isHealthy) => (isHealthy ? _healthSuccesses : _healthFailures).Inc();

    /// <summary>Counts a check of <c>/livez</c> or <c>/readyz</c>.</summary>
    public void RecordHealthProbe(string probe, string check, bool hasPassed)
    {
        _lastHealthCheckResult.WithLabels(check, probe).Set(hasPassed ? 1 : 0);
        _healthCheckCounter.WithLabels(check, hasPassed ? "success" : "error", probe).Inc();
    }

    public void Map(IEndpointRouteBuilder endpoints) => endpoints.Map("/metrics", async context =>
    {
        context.Response.ContentType = "text/plain; version=0.0.4; charset=utf-8";
        await _registry.CollectAndExportAsTextAsync(context.Response.Body, context.RequestAborted).ConfigureAwait(false);
    });

    public void Dispose() => _serverMetrics.Dispose();
}
