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
    private readonly Gauge _lastCheckResult;
    private readonly Counter _checkCounter;

    public EtcdMetrics(KeyValueStore store, MemberRegistry members, AuthStore users, IOptions<EtcdApiOptions> options)
    {
        MetricFactory factory = Metrics.WithCustomRegistry(_registry);
        factory.ExemplarBehavior = ExemplarBehavior.NoExemplars();
        Calls = new ApiMetrics(factory, options.Value.MeasuresCallDurations);
        (Peers, Watches) = (new PeerMetrics(factory, members), new WatchMetrics(factory));
        _serverMetrics = new ServerMetrics(factory, store, members, users, Peers, options.Value);
        foreach (Action publish in (Action[])[Calls.Publish, Peers.Publish, Watches.Publish])
            _registry.AddBeforeCollectCallback(publish);
        _registry.AddBeforeCollectCallback(_serverMetrics.PublishAsync);
        ProcessMetrics.Register(factory, _registry);
        _healthSuccesses = factory.CreateCounter("etcd_server_health_success", "Successful /health checks.");
        _healthFailures = factory.CreateCounter("etcd_server_health_failures", "Failed /health checks.");
        _lastCheckResult = factory.CreateGauge(
            "etcd_server_healthcheck", "Whether a /livez or /readyz check passed when it last ran.", "name", "type");
        _checkCounter = factory.CreateCounter("etcd_server_healthchecks_total", "Checks of /livez and /readyz, by result.", "name", "status", "type");
    }

    public ApiMetrics Calls { get; }

    public PeerMetrics Peers { get; }

    public WatchMetrics Watches { get; }

    /// <summary>Counts a response of <c>/health</c>.</summary>
    public void RecordProbe(bool isHealthy) => (isHealthy ? _healthSuccesses : _healthFailures).Inc();

    /// <summary>Counts a check of <c>/livez</c> or <c>/readyz</c>.</summary>
    public void RecordProbe(string probe, string check, bool hasPassed)
    {
        _lastCheckResult.WithLabels(check, probe).Set(hasPassed ? 1 : 0);
        _checkCounter.WithLabels(check, hasPassed ? "success" : "error", probe).Inc();
    }

    public void Map(IEndpointRouteBuilder endpoints) => endpoints.Map("/metrics", async context =>
    {
        context.Response.ContentType = "text/plain; version=0.0.4; charset=utf-8";
        await _registry.CollectAndExportAsTextAsync(context.Response.Body, context.RequestAborted).ConfigureAwait(false);
    });

    public void Dispose() => _serverMetrics.Dispose();
}
