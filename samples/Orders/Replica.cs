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
            .AddQueueHandler<Order, Shipping>(Shipping.Queue, ShopJson.Default.Order)
            .AddJob<SalesReport>("sales-report", TimeSpan.FromSeconds(10), new JobOptions { Timeout = TimeSpan.FromSeconds(5) });
        builder.Services.AddHealthChecks().AddRaftKv();
        builder.Services.AddHostedService<BackOffice>();
        builder.AddShop();
        // Clients reach the store on the console's port. The JSON gateway is off, because pages of other sites could send JSON, but not gRPC.
        builder.Services.AddEtcdApi(static api => api.ServesJson = false);
        IPEndPoint address = new(IPAddress.Loopback, builder.Configuration.GetValue<int>("Port"));
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.ListenEtcd(address));
        PublicPort? open = PublicPort.Listen(builder);

        WebApplication app = builder.Build();
        open?.Guard(app);
        app.MapShop();
        app.MapEtcdApi();
        app.MapHealthChecks("/ready", new HealthCheckOptions { Predicate = static check => check.Tags.Contains("ready") }).ShortCircuit();
        app.MapHealthChecks("/live", new HealthCheckOptions { Predicate = static check => check.Tags.Contains("live") }).ShortCircuit();
        app.MapRaftKvConsole("/raftkv", static console => console.AllowsWrites = true);
        return app;
    }
}
