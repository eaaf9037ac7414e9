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
    private readonly ServerMetrics _server;
    private readonly Counter _healthy;
    private readonly Counter _unhealthy;
    private readonly Gauge _check;
    private readonly Counter _checks;

    public EtcdMetrics(KeyValueStore store, MemberRegistry members, AuthStore users, IOptions<EtcdApiOptions> options)
    {
        MetricFactory factory = Metrics.WithCustomRegistry(_registry);
        factory.ExemplarBehavior = ExemplarBehavior.NoExemplars();
        Calls = new ApiMetrics(factory, options.Value.MeasuresCallDurations);
        (Peers, Watches) = (new PeerMetrics(factory, members), new WatchMetrics(factory));
        _server = new ServerMetrics(factory, store, members, users, Peers, options.Value);
        foreach (Action publish in (Action[])[Calls.Publish, Peers.Publish, Watches.Publish])
            _registry.AddBeforeCollectCallback(publish);
        _registry.AddBeforeCollectCallback(_server.PublishAsync);
        ProcessMetrics.Add(factory, _registry);
        _healthy = factory.CreateCounter("etcd_server_health_success", "Successful /health checks.");
        _unhealthy = factory.CreateCounter("etcd_server_health_failures", "Failed /health checks.");
        _check = factory.CreateGauge("etcd_server_healthcheck", "Whether a /livez or /readyz check passed when it last ran.", "name", "type");
        _checks = factory.CreateCounter("etcd_server_healthchecks_total", "Checks of /livez and /readyz, by result.", "name", "status", "type");
    }

    public ApiMetrics Calls { get; }

    public PeerMetrics Peers { get; }

    public WatchMetrics Watches { get; }

    /// <summary>Counts a response of <c>/health</c>.</summary>
    public void RecordProbe(bool isHealthy) => (isHealthy ? _healthy : _unhealthy).Inc();

    /// <summary>Counts a check of <c>/livez</c> or <c>/readyz</c>.</summary>
    public void RecordProbe(string probe, string check, bool hasPassed)
    {
        _check.WithLabels(check, probe).Set(hasPassed ? 1 : 0);
        _checks.WithLabels(check, hasPassed ? "success" : "error", probe).Inc();
    }

    public void Map(IEndpointRouteBuilder endpoints) => endpoints.Map("/metrics", async context =>
    {
        context.Response.ContentType = "text/plain; version=0.0.4; charset=utf-8";
        await _registry.CollectAndExportAsTextAsync(context.Response.Body, context.RequestAborted).ConfigureAwait(false);
    });

    public void Dispose() => _server.Dispose();
}
