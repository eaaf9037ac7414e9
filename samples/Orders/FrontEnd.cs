using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Configuration;
using RaftKv.Client;
using RaftKv.Hosting;

namespace RaftKv.Samples.Orders;

/// <summary>
/// The same shop in an application that is not a cluster member. It is stateless, so any number of instances can run. The code that serves customers
/// is shared with the replicas, because it depends only on <see cref="IKeyValueStore"/>.
/// </summary>
internal static class FrontEnd
{
    /// <summary>The setting with the replicas' addresses. If it is set, the program runs as a front end.</summary>
    public const string Replicas = "RaftKv:Client:EndPoints";

    public static WebApplication Build(WebApplicationBuilder builder)
    {
        builder.Services.AddRaftKvClient();
        new RaftKvBuilder(builder.Services).AddLiveConfiguration(builder.Configuration);
        builder.AddShop();

        WebApplication app = builder.Build();
        app.MapShop();
        app.MapGet("/ready", static (IKeyValueStore store, CancellationToken cancel) =>
            store.CountAsync(KeyRange.Prefix(Shop.Orders), cancellationToken: cancel));
        if (builder.Configuration["ConsoleUrl"] is { } console)
            app.MapGet("/raftkv", () => Results.Redirect(console));
        return app;
    }
}
