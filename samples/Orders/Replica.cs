using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Diagnostics.HealthChecks;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Etcd;
using RaftKv.Hosting;
using RaftKv.WebConsole;

namespace RaftKv.Samples.Orders;

/// <summary>One replica: an ASP.NET Core application with an embedded store.</summary>
internal static class Replica
{
    public static WebApplication Build(WebApplicationBuilder builder)
    {
        builder.AddRaftKv(options =>
        {
            options.LogSegmentBytes = 1024 * 1024;
            options.PeerSource = builder.Configuration[PeersFile.Setting] is { } file ? new PeersFile(file) : null;
        }).AddLiveConfiguration(builder.Configuration).AddQueueMetrics(Shop.Unbilled)
            .AddPartitions<Tracking>("tracking", count: 8, new PartitionOptions { TimeToLive = TimeSpan.FromSeconds(5) })
            .AddQueueHandler<Order, Shipping>(Shipping.Queue, ShopJson.Default.Order)
            .AddQueueHandler<Stock, CatalogExport>(CatalogExport.Outbox, ShopJson.Default.Stock, new() { TimeToLive = TimeSpan.FromSeconds(2) })
            .AddJob<SalesReport>("sales-report", TimeSpan.FromSeconds(10), new JobOptions { Timeout = TimeSpan.FromSeconds(5) });
        builder.Services.AddHealthChecks().AddRaftKv();
        builder.Services.AddHostedService<BackOffice>();
        builder.AddShop();
        // The front end reaches the store through the etcd API. On loopback, that needs no users.
        if (builder.Configuration.GetValue<int?>("ApiPort") is { } apiPort)
            builder.Services.AddEtcdApi().AddEtcdServer(new IPEndPoint(IPAddress.Loopback, apiPort));
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, builder.Configuration.GetValue<int>("Port")));
        PublicPort? open = PublicPort.Listen(builder);

        WebApplication app = builder.Build();
        open?.Guard(app);
        app.MapShop();
        app.MapGet("/notices", Tracking.CountNoticesAsync);
        app.MapHealthChecks("/ready", new HealthCheckOptions { Predicate = static check => check.Tags.Contains("ready") }).ShortCircuit();
        app.MapHealthChecks("/live", new HealthCheckOptions { Predicate = static check => check.Tags.Contains("live") }).ShortCircuit();
        // The shop has no logins, so its console is open to everyone on this machine, live settings included. It is served only on loopback.
        // In your application, call RequireAuthorization and set WritePolicy instead.
        app.MapRaftKvConsole("/raftkv", static console => console.AllowsWrites = console.ShowsConfidentialKeys = true).AllowAnonymous();
        return app;
    }
}
