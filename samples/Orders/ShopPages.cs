using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace RaftKv.Samples.Orders;

/// <summary>The customer-facing endpoints, shared by the replicas and the front end.</summary>
internal static class ShopPages
{
    public static void AddShop(this WebApplicationBuilder builder)
    {
        // The console allows writes, so only local users may reach it. The host check stops other sites from reaching it by DNS rebinding.
        builder.Configuration["AllowedHosts"] = "127.0.0.1;localhost";
        builder.Logging.SetMinimumLevel(LogLevel.Warning);
        builder.Services.Configure<ShopSettings>(builder.Configuration.GetSection("Shop"));
        builder.Services.AddSingleton<Shop>();
        builder.Services.ConfigureHttpJsonOptions(static json => json.SerializerOptions.TypeInfoResolverChain.Insert(0, ShopJson.Default));
    }

    public static void MapShop(this WebApplication app)
    {
        app.MapGet("/", static () => Results.File(Path.Combine(AppContext.BaseDirectory, "Page/index.html"), "text/html; charset=utf-8"));
        app.MapGet("/shop.js", static () => Results.File(Path.Combine(AppContext.BaseDirectory, "Page/shop.js"), "text/javascript"));
        app.MapGet("/shop", static (Shop shop, CancellationToken cancel) => RespondAsync(async () => Results.Ok(await shop.ShowAsync(cancel))));
        app.MapPost("/orders", static (OrderRequest request, Shop shop, CancellationToken cancel) =>
            RespondAsync(async () => await shop.PlaceAsync(request, cancel) is { } order
                ? Results.Ok(order)
                : Results.Problem($"There is not enough {request.Item}.", statusCode: StatusCodes.Status409Conflict)));
        if (app.Configuration.GetValue<bool>("StopsWithInput"))
            StopWithInput(app.Lifetime);
    }

    // A client that gets 503 can retry with the same ID, and still creates only one order.
    public static async Task<IResult> RespondAsync(Func<Task<IResult>> response)
    {
        try
        {
            return await response();
        }
        catch (InvalidRequestException wrong)
        {
            return Results.Problem(wrong.Message, statusCode: StatusCodes.Status400BadRequest);
        }
        catch (RaftKvException failed)
        {
            return Results.Problem(failed.Message, statusCode: StatusCodes.Status503ServiceUnavailable);
        }
    }

    private static void StopWithInput(IHostApplicationLifetime lifetime) => Task.Factory.StartNew(
        () =>
        {
            Console.In.ReadToEnd();
            lifetime.StopApplication();
        },
        CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
}
