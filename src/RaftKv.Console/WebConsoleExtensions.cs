using System.Diagnostics.CodeAnalysis;
using Microsoft.AspNetCore.Authorization.Policy;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting;
using RaftKv.Hosting.Jobs;
using RaftKv.Hosting.Partitioning;
using RaftKv.Hosting.Settings;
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
    /// A builder for all endpoints of the console. The console serves nobody until you call <c>RequireAuthorization</c> with a policy, or
    /// <c>AllowAnonymous</c>, on it. In the Development environment, callers on the same machine need neither.
    /// </returns>
    /// <exception cref="InvalidOperationException">
    /// The store is not registered, the write policy is blank, or a write policy is set but authorization is not registered.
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
        ValidateWritePolicy(options.WritePolicy, services, pattern);

        TimeProvider time = services.GetService<TimeProvider>() ?? TimeProvider.System;
        IHostApplicationLifetime lifetime = services.GetRequiredService<IHostApplicationLifetime>();
        ConsoleEventAndChartPoller poller = new(store, time);
        lifetime.ApplicationStarted.Register(() => poller.Start(lifetime.ApplicationStopping));
        lifetime.ApplicationStopping.Register(poller.Dispose);
        FreshnessMonitor freshness = new(store, time);
        lifetime.ApplicationStarted.Register(() => Task.Run(() => freshness.RunAsync(lifetime.ApplicationStopping)));

        RouteGroupBuilder consoleRoutes = endpoints.MapGroup(pattern);
        string[] confidentialPrefixes =
            [.. services.GetServices<ConfidentialPrefix>().Where(registration => registration.StoreKey == options.StoreKey).Select(
                static registration => registration.Prefix)];
        string[] settingsPrefixes =
            [.. services.GetServices<LiveSettingsPrefix>().Where(registration => registration.StoreKey == options.StoreKey).Select(
                static registration => registration.Prefix)];
        ConsoleAuditRecorder auditRecorder = new(store.CreateAuditTrail(services.GetService<ILoggerFactory>()));
        ConsoleRequestGuard guard = new(options, new HiddenKeyPolicy(store, confidentialPrefixes, settingsPrefixes), auditRecorder)
        {
            WorkPrefix = WorkPrefix.Of(services, options.StoreKey),
        };
        RequireAccessChoice(consoleRoutes, guard, services, pattern);
        StaticFileEndpoints.Map(consoleRoutes);
        JobAndQueueAdminHandler adminHandler = new(store, time, guard.WorkPrefix);
        new StatusEndpoint(
            store, poller, freshness, new ClusterDiagnosisCache(store, new StuckWorkDetector(adminHandler, time), time), guard).Map(consoleRoutes);
        new KeyEndpoints(store, guard).Map(consoleRoutes);
        new WatchEndpoint(store, guard, time, lifetime.ApplicationStopping).Map(consoleRoutes);
        new LeaseEndpoint(store, guard).Map(consoleRoutes);
        new LockEndpoint(store, guard).Map(consoleRoutes);
        new ReplicatedObjectEndpoints(store, guard).Map(consoleRoutes);
        new JobEndpoint(new JobAdministrator(store, time, guard.WorkPrefix.Jobs), guard).Map(consoleRoutes);
        new PartitionEndpoint(new PartitionAdministrator(store, guard.WorkPrefix.Partitions), guard).Map(consoleRoutes);
        new QueueEndpoints(store, adminHandler, guard).Map(consoleRoutes);
        new JobAndQueueControlEndpoints(adminHandler, guard).Map(consoleRoutes);
        new OperatorEndpoints(store, guard, time).Map(consoleRoutes);
        return consoleRoutes;
    }

    private static void ValidateWritePolicy(string? policyName, IServiceProvider services, string pattern)
    {
        if (policyName is null)
            return;
        if (string.IsNullOrWhiteSpace(policyName))
        {
            throw new InvalidOperationException(
                $"The console at '{pattern}' has a blank WritePolicy: set it to the name of a policy, or to null for a read-only console.");
        }
        if (!services.GetRequiredService<IServiceProviderIsService>().IsService(typeof(IPolicyEvaluator)))
        {
            throw new InvalidOperationException(
                $"The console at '{pattern}' has a WritePolicy, but authorization is not registered: call builder.Services.AddAuthorization().");
        }
    }

    private static void RequireAccessChoice(IEndpointConventionBuilder routes, ConsoleRequestGuard guard, IServiceProvider services, string pattern)
    {
        bool isDevelopment = services.GetService<IHostEnvironment>()?.IsDevelopment() == true;
        ConsoleAdmissionPolicy admission = new(isDevelopment, new HostNameChecker(services));
        routes.WithMetadata(admission).Finally(endpoint => endpoint.RequestDelegate = guard.WrapWithAdmission(endpoint.RequestDelegate!, admission));
        if (isDevelopment)
            return;
        services.GetRequiredService<IHostApplicationLifetime>().ApplicationStarted.Register(() =>
        {
            if (services.GetRequiredService<EndpointDataSource>().Endpoints.FirstOrDefault(endpoint => endpoint.Metadata.Contains(admission))
                is { } consoleEndpoint && admission.FindMissingChoice(consoleEndpoint) is { } remedy)
                ConsoleLog.Closed(new GuardedLogger<WebConsoleOptions>(services), pattern, remedy);
        });
    }
}
