using System.Diagnostics.CodeAnalysis;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.WebConsole.Endpoints;
using RaftKv.WebConsole.Members;

namespace RaftKv.WebConsole;

/// <summary>Puts a console into ASP.NET Core applications.</summary>
public static class WebConsoleExtensions
{
    /// <summary>
    /// Maps a console for the application's store: members, keys, leases, locks, and what operators do. It loads nothing from elsewhere.
    /// </summary>
    /// <param name="endpoints">The application.</param>
    /// <param name="pattern">The path at which it lies, <c>/raftkv</c> for example.</param>
    /// <param name="configure">Sets <see cref="WebConsoleOptions"/>; default null: the console changes nothing.</param>
    /// <returns>
    /// All of the console, for <c>RequireAuthorization</c> and its like. Without it everybody who reaches it can read all keys that are not
    /// confidential, and outside Development the log warns of that.
    /// </returns>
    /// <exception cref="InvalidOperationException">The application has no such store, or a policy but no authorisation.</exception>
    public static IEndpointConventionBuilder MapRaftKvConsole(
        this IEndpointRouteBuilder endpoints, [StringSyntax("Route")] string pattern, Action<WebConsoleOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        ArgumentNullException.ThrowIfNull(pattern);
        WebConsoleOptions options = new();
        configure?.Invoke(options);
        IServiceProvider services = endpoints.ServiceProvider;
        KeyValueStore store = services.GetKeyedService<KeyValueStore>(options.StoreKey) ?? throw new InvalidOperationException(
            $"The console at '{pattern}' has no store: call builder.AddRaftKv({(options.StoreKey is { } key ? $"\"{key}\"" : "")}) before the "
            + "application is built.");
        if (options.WritePolicy is not null && services.GetService<IAuthorizationService>() is null)
        {
            throw new InvalidOperationException(
                $"The console at '{pattern}' has a WritePolicy, but the application no authorisation: call builder.Services.AddAuthorization().");
        }

        TimeProvider time = services.GetService<TimeProvider>() ?? TimeProvider.System;
        IHostApplicationLifetime lifetime = services.GetRequiredService<IHostApplicationLifetime>();
        ClusterMonitor monitor = new(store, time);
        lifetime.ApplicationStarted.Register(() => monitor.Start(lifetime.ApplicationStopping));
        lifetime.ApplicationStopping.Register(monitor.Dispose);

        RouteGroupBuilder console = endpoints.MapGroup(pattern);
        string[] marked =
            [.. services.GetServices<ConfidentialPrefix>().Where(keys => keys.StoreKey == options.StoreKey).Select(static keys => keys.Prefix)];
        ConsoleGate gate = new(options, new Secrets(store, marked));
        console.WithMetadata(gate);
        lifetime.ApplicationStarted.Register(() =>
        {
            string may = options is { AllowsWrites: true, WritePolicy: null } ? "read and change" : "read";
            if (EndpointAccess.IsLeftOpen(services, gate))
                ConsoleLog.Open(services.GetRequiredService<ILogger<WebConsoleOptions>>(), may, pattern);
        });
        PageFiles.Map(console);
        new StatusEndpoint(store, monitor, new ClusterExaminer(store, time), gate).Map(console);
        new KeyEndpoints(store, gate).Map(console);
        new WatchEndpoint(store, gate, lifetime.ApplicationStopping).Map(console);
        new LeaseEndpoint(store, gate).Map(console);
        new ObjectEndpoints(store, gate).Map(console);
        new OperatorEndpoints(store, gate, time).Map(console);
        return console;
    }
}
