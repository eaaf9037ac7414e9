using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Mvc;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting;

namespace RaftKv.Samples.Orders;

/// <summary>The customer-facing endpoints, shared by the replicas and the front end.</summary>
internal static class ShopPages
{
    public static void AddShop(this WebApplicationBuilder builder)
    {
        // The console allows writes, so only local users may reach it. The host check stops other sites from reaching it by DNS rebinding.
        builder.Configuration["AllowedHosts"] = "127.0.0.1;localhost";
        builder.Logging.SetMinimumLevel(LogLevel.Warning);
        // A live setting that fails this validation is refused, and the last valid value stays in effect.
        builder.Services.AddOptions<ShopSettings>().Bind(builder.Configuration.GetSection("Shop"))
            .Validate(static shop => shop.Discount is >= 0 and <= 100, "The discount must be from 0 to 100.");
        // The page asks a health check for refused settings every second. The refusal itself is logged once.
        builder.Services.AddHealthChecks();
        builder.Logging.AddFilter("Microsoft.Extensions.Diagnostics.HealthChecks", LogLevel.Error);
        builder.Services.AddSingleton<Shop>();
        builder.Services.AddRaftKvExceptionHandler();
        builder.Services.ConfigureHttpJsonOptions(static json => json.SerializerOptions.TypeInfoResolverChain.Insert(0, ShopJson.Default));
    }

    public static void MapShop(this WebApplication app)
    {
        app.MapGet("/", static () => Results.File(Path.Combine(AppContext.BaseDirectory, "Page/index.html"), "text/html; charset=utf-8"));
        foreach (string script in (string[])["shop.js", "updates.js"])
            app.MapGet(script, () => Results.File(Path.Combine(AppContext.BaseDirectory, "Page", script), "text/javascript"));
        app.MapGet("/shop", static (Shop shop, CancellationToken cancel) => shop.ShowAsync(cancel));
        app.MapPost("/orders", PlaceOrderAsync);
        app.MapGet("/orders/changes", static (IKeyValueStore store, HttpContext http) =>
            TypedResults.ServerSentEvents(store.StreamFeedAsync(KeyRange.Prefix(Shop.Orders), http)));
        app.MapGet("/invoices/changes", static (IKeyValueStore store, HttpContext http) =>
            TypedResults.ServerSentEvents(store.StreamFeedAsync(KeyRange.Prefix(Shop.Invoices), http)));
        app.MapGet("/stock/{item}", GetStockAsync);
        app.MapPut("/stock/{item}", CorrectStockAsync);
        if (app.Configuration.GetValue<bool>("StopsWithInput"))
            StopWithInput(app.Lifetime);
    }

    // After 503 or 504, a client can retry with the same ID, and still creates only one order.
    private static async Task<IResult> PlaceOrderAsync(OrderRequest request, Shop shop, CancellationToken cancel)
    {
        if (request.Quantity < 1 || !Shop.IsName(request.Id) || !Shop.IsName(request.Item))
        {
            return Results.Problem(
                "An order has an id and an item of letters, digits and '-', and a quantity from 1.", statusCode: StatusCodes.Status400BadRequest);
        }
        return await shop.PlaceAsync(request, cancel) is { } refusal
            ? Results.Problem(refusal, statusCode: StatusCodes.Status409Conflict)
            : Results.Ok(request);
    }

    private static async Task<IResult> GetStockAsync(string item, IKeyValueStore store, HttpContext http, CancellationToken cancel)
    {
        if (await store.GetAsync(Shop.ShelfOf(item), cancellationToken: cancel) is not { } stock)
            return Results.NotFound();
        http.Response.GetTypedHeaders().ETag = Shop.ETagOf(stock.ModRevision);
        return Shop.CountOf(stock) is { } count
            ? Results.Ok(count)
            : Results.Problem(Shop.DescribeInvalid(stock), statusCode: StatusCodes.Status409Conflict);
    }

    private static async Task<IResult> CorrectStockAsync(string item, [FromBody] int count, Shop shop, HttpContext http, CancellationToken cancel)
    {
        if (count < 0 || !Shop.IsName(item))
            return Results.Problem("An item has letters, digits and '-', and a count from 0.", statusCode: StatusCodes.Status400BadRequest);
        if (await shop.CorrectStockAsync(new Stock(item, count), http.Request.GetTypedHeaders().IfMatch, cancel) is not { } etag)
        {
            return Results.Problem(
                "If-Match lacks the stock's current ETag. Read the stock, and send its ETag. A weak tag, which starts with W/, never matches: "
                + "turn off the proxy's compression for this path.",
                statusCode: StatusCodes.Status412PreconditionFailed);
        }
        http.Response.GetTypedHeaders().ETag = etag;
        return Results.NoContent();
    }

    private static void StopWithInput(IHostApplicationLifetime lifetime) => Task.Factory.StartNew(
        () =>
        {
            Console.In.ReadToEnd();
            lifetime.StopApplication();
        },
        CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
}
