using System.Diagnostics.CodeAnalysis;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting;
using RaftKv.Hosting.Jobs;
using RaftKv.Hosting.Work;
using RaftKv.WebConsole.Endpoints;
using RaftKv.WebConsole.Members;

namespace RaftKv.WebConsole;

/// <summary>Adds the RaftKv web console to an ASP.NET Core application.</summary>
public static class WebConsoleExtensions
{
    /// <summary>Maps a web console that shows the store's members, keys, leases and locks. The console loads no external resources.</summary>
    /// <param name="endpoints">The application.</param>
    /// <param name="pattern">The path of the console, such as <c>/raftkv</c>.</param>
    /// <param name="configure">Configures <see cref="WebConsoleOptions"/>. Default null, for a read-only console.</param>
    /// <returns>
    /// A builder for all endpoints of the console. Unless you call <c>RequireAuthorization</c> on it, anyone who reaches the console can read all
    /// keys that are not confidential, and a warning is logged outside Development.
    /// </returns>
    /// <exception cref="InvalidOperationException">
    /// The store is not registered, or a write policy is set but authorization is not registered.
    /// </exception>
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
                $"The console at '{pattern}' has a WritePolicy, but authorization is not registered: call builder.Services.AddAuthorization().");
        }

        TimeProvider time = services.GetService<TimeProvider>() ?? TimeProvider.System;
        IHostApplicationLifetime lifetime = services.GetRequiredService<IHostApplicationLifetime>();
        ConsoleEventAndChartPoller poller = new(store, time);
        lifetime.ApplicationStarted.Register(() => poller.Start(lifetime.ApplicationStopping));
        lifetime.ApplicationStopping.Register(poller.Dispose);

        RouteGroupBuilder consoleRoutes = endpoints.MapGroup(pattern);
        string[] confidentialPrefixes =
            [.. services.GetServices<ConfidentialPrefix>().Where(registration => registration.StoreKey == options.StoreKey).Select(
                static registration => registration.Prefix)];
        ConsoleAuditRecorder auditRecorder = new(store.CreateAuditTrail(services.GetService<ILoggerFactory>()));
        ConsoleRequestGuard guard = new(options, new HiddenKeyPolicy(store, confidentialPrefixes), auditRecorder)
        {
            WorkPrefix = WorkPrefix.Of(services, options.StoreKey),
        };
        consoleRoutes.WithMetadata(guard);
        lifetime.ApplicationStarted.Register(() =>
        {
            string allowedActions = options is { AllowsWrites: true, WritePolicy: null } ? "read and change" : "read";
            if (EndpointAuthorizationInspector.HasUnprotectedEndpoint(services, guard))
                ConsoleLog.Open(new GuardedLogger<WebConsoleOptions>(services), allowedActions, pattern);
        });
        StaticFileEndpoints.Map(consoleRoutes);
        JobAndQueueAdminHandler adminHandler = new(store, time, guard.WorkPrefix);
        new StatusEndpoint(
            store, poller, new ClusterDiagnosisCache(store, new StuckWorkDetector(adminHandler, time), time), guard).Map(consoleRoutes);
        new KeyEndpoints(store, guard).Map(consoleRoutes);
        new WatchEndpoint(store, guard, time, lifetime.ApplicationStopping).Map(consoleRoutes);
        new LeaseEndpoint(store, guard).Map(consoleRoutes);
        new ReplicatedObjectEndpoints(store, guard).Map(consoleRoutes);
        new JobEndpoint(new JobAdministrator(store, time, guard.WorkPrefix.Jobs), guard).Map(consoleRoutes);
        new QueueEndpoints(store, adminHandler, guard).Map(consoleRoutes);
        new JobAndQueueControlEndpoints(adminHandler, guard).Map(consoleRoutes);
        new OperatorEndpoints(store, guard, time).Map(consoleRoutes);
        return consoleRoutes;
    }
}
