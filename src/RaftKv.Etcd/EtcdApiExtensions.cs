using System.Diagnostics;
using System.Net;
using Grpc.AspNetCore.Server.Model;
using Grpc.Health.V1;
using Grpc.Reflection;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Calls;
using RaftKv.Etcd.Elections;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Http;
using RaftKv.Etcd.Listening;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Memory;
using RaftKv.Etcd.Services;
using RaftKv.Etcd.Telemetry;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Watching;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Concurrency;

namespace RaftKv.Etcd;

/// <summary>Serves the etcd v3 API for a <see cref="KeyValueStore"/> from an ASP.NET Core application.</summary>
public static class EtcdApiExtensions
{
    // A gRPC message may exceed the maximum request size by this much, as in etcd.
    private const int MessageOverheadBytes = 512 * 1024;

    /// <summary>Registers the API's services. You must also register the <see cref="KeyValueStore"/> as a singleton.</summary>
    /// <param name="services">The application's services.</param>
    /// <param name="configure">Configures <see cref="EtcdApiOptions"/>. Default null, for the default options.</param>
    public static IServiceCollection AddEtcdApi(this IServiceCollection services, Action<EtcdApiOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        services.Configure(configure ?? (static _ => { }));
        services.AddGrpc();
        services.AddOptions<Grpc.AspNetCore.Server.GrpcServiceOptions<RpcMethodRegistry>>().Configure<IOptions<EtcdApiOptions>>(
            (grpc, apiOptions) => grpc.MaxReceiveMessageSize = apiOptions.Value.RequestBytesMax + MessageOverheadBytes);
        services.TryAddSingleton(TimeProvider.System);
        services.TryAddSingleton(typeof(GuardedLogger<>));
        services.AddSingleton<ConnectionLimit>().AddSingleton<SharedPortListenerFactory>();
        services.AddSingleton<IConnectionListenerFactory>(static provider => provider.GetRequiredService<SharedPortListenerFactory>());
        services.AddSingleton(static provider => new BrowserRequestPolicy(provider.GetRequiredService<IOptions<EtcdApiOptions>>().Value, provider));
        services.AddSingleton<CallGate>().AddSingleton<RpcMethodRegistry>().AddSingleton<EtcdMemberRegistry>().AddSingleton<ResponseHeaderFactory>();
        services.AddSingleton<IServiceMethodProvider<RpcMethodRegistry>>(static provider => provider.GetRequiredService<RpcMethodRegistry>());
        services.AddSingleton<LongLivedStreamRunner>().AddSingleton<HealthEndpoints>().AddSingleton<JsonGateway>();
        services.AddSingleton<ByteCountingMarshaller>().AddSingleton<GrpcFastPathMiddleware>().AddSingleton<CallAuditRecorder>();
        services.AddSingleton<KvService>().AddSingleton<WatchService>().AddSingleton<ClusterService>().AddSingleton<SessionWriteService>();
        services.AddSingleton<LockContenderQueue>().AddSingleton<LeaseService>().AddSingleton<LockService>().AddSingleton<ElectionService>();
        services.AddSingleton<EtcdMetrics>().AddSingleton<AnonymousClientGuard>();
        services.AddSingleton<RequestMemoryLimiter>().AddSingleton<ResponseMemoryLimiter>();
        services.AddOptions<SocketTransportOptions>().Configure<RequestMemoryLimiter>(
            static (socketOptions, memoryLimiter) => memoryLimiter.ApplyLimits(socketOptions));
        services.AddSingleton<AuthStore>().AddSingleton<AccessChecker>().AddSingleton<RequestAuthorizer>().AddSingleton<AuthService>();
        services.AddSingleton<PasswordAuthenticator>().AddSingleton<RootLoginMiddleware>().AddSingleton<ConfidentialKeyGuard>();
        services.AddSingleton<UnprotectedApiWarningService>().AddHostedService(
            static provider => provider.GetRequiredService<UnprotectedApiWarningService>());
        services.AddOptionsWithValidateOnStart<EtcdApiOptions, TokenSettingsValidator>();
        services.AddSingleton<IAuthTokenProvider>(static provider =>
        {
            EtcdApiOptions apiOptions = provider.GetRequiredService<IOptions<EtcdApiOptions>>().Value;
            TimeProvider time = provider.GetRequiredService<TimeProvider>();
            return apiOptions.Jwt is { } jwt ? new JwtTokenProvider(jwt, time) : new HmacTokenProvider(apiOptions.TokenTime, time);
        });
        services.AddSingleton<MemberStartupService>().AddHostedService(static provider => provider.GetRequiredService<MemberStartupService>());
        services.AddSingleton<EtcdAlarmAdapter>().AddHostedService<PeerLatencyProbe>();
        return services.AddSingleton<MaintenanceService>().AddSingleton<HealthService>();
    }

    /// <summary>Serves the API on a Kestrel server of its own, with gRPC and HTTP/1.1 on one port. Call it after <see cref="AddEtcdApi"/>.</summary>
    /// <param name="services">The services of a web or worker host. Register the store first, so that it stops after the server.</param>
    /// <param name="address">The port or Unix socket to listen on. Call the method again to add another.</param>
    /// <param name="tls">The certificates. Default null, for no TLS.</param>
    /// <remarks>
    /// An address other than loopback or a Unix socket denies anonymous calls; see <see cref="EtcdApiOptions.AccessPolicy"/>. The application's
    /// server, endpoints and middleware are not affected, and do not apply to the API. Its gRPC interceptors and its authentication do apply. Its
    /// fallback authorization policy can reject a caller, but opens no such address.
    /// </remarks>
    public static IServiceCollection AddEtcdServer(this IServiceCollection services, EndPoint address, EtcdTls? tls = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(address);
        if (!services.Any(static service => service.ServiceType == typeof(SharedPortListenerFactory)))
            throw new InvalidOperationException("The etcd API's services are not registered. Call AddEtcdApi before AddEtcdServer.");
        // Routing needs this listener, which only a web host registers.
        services.TryAddSingleton(static _ => new DiagnosticListener("Microsoft.AspNetCore"));
        return services.AddSingleton(new ApiListenAddress(address, tls)).AddHostedService(
            static provider => new DedicatedEtcdApiServer(provider, MapApiEndpoints));
    }

    /// <summary>Waits until a started application serves API calls. See <see cref="EtcdApiOptions.WaitsForCluster"/>.</summary>
    /// <exception cref="OperationCanceledException">The application or its store stopped first, or the wait was canceled.</exception>
    public static Task WaitUntilEtcdApiServesAsync(this IHost host, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(host);
        return host.Services.GetRequiredService<MemberStartupService>().ServingStarted.WaitAsync(cancellationToken);
    }

    /// <summary>Lists the members that the API has recorded in a store, with their etcd IDs. It reads this member's local copy.</summary>
    public static Task<IReadOnlyList<EtcdMember>> ListEtcdMembersAsync(this KeyValueStore store, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        return EtcdMemberRegistry.ReadRecordedMembersAsync(store, cancellationToken);
    }

    /// <summary>
    /// Restricts a path of the application to API users with the role <c>root</c>. Browsers prompt for the user name and password. Until
    /// <c>auth enable</c>, it admits nobody, unless <see cref="EtcdApiOptions.AllowsAnonymousClients"/> is set.
    /// </summary>
    /// <param name="app">The application. Call this method before you map the endpoints to protect.</param>
    /// <param name="path">The path to protect.</param>
    public static IApplicationBuilder RequireEtcdRoot(this IApplicationBuilder app, PathString path)
    {
        ArgumentNullException.ThrowIfNull(app);
        RootLoginMiddleware loginMiddleware = app.ApplicationServices.GetRequiredService<RootLoginMiddleware>();
        MemberStartupService startup = app.ApplicationServices.GetRequiredService<MemberStartupService>();
        return app.Use((context, next) =>
        {
            if (!context.Request.Path.StartsWithSegments(path))
                return next(context);
            if (!startup.MustCallsWaitForStartup)
                return loginMiddleware.InvokeAsync(context, next);
            // Reject the request, because a member that has not caught up may not know that authentication is enabled.
            context.Response.StatusCode = StatusCodes.Status503ServiceUnavailable;
            return context.Response.WriteAsync("This member has not caught up with a leader yet.\n");
        });
    }

    /// <summary>Maps gRPC, JSON, the probes and the metrics, on a server that has only the API's ports.</summary>
    internal static void MapApiEndpoints(IEndpointRouteBuilder endpoints)
    {
        IServiceProvider services = endpoints.ServiceProvider;
        RegisterMethods(services.GetRequiredService<RpcMethodRegistry>(), services);
        GrpcServiceEndpointConventionBuilder grpcMethods = endpoints.MapGrpcService<RpcMethodRegistry>();
        grpcMethods.Add(GrpcDeadline.UseEtcdDeadlineText);
        grpcMethods.Add(services.GetRequiredService<RequestMemoryLimiter>().AddToEndpoint);
        services.GetRequiredService<HealthEndpoints>().Map(endpoints);
        services.GetRequiredService<EtcdMetrics>().Map(endpoints);
        if (services.GetRequiredService<IOptions<EtcdApiOptions>>().Value.ServesJson)
            services.GetRequiredService<JsonGateway>().Map(endpoints);
        services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.Register(
            services.GetRequiredService<MemberStartupService>().CancelCallsAwaitingStartup);
    }

    private static void RegisterMethods(RpcMethodRegistry registry, IServiceProvider services)
    {
        ApiRouteRegistrar.AddKvAndWatchRoutes(registry, services.GetRequiredService<KvService>(), services.GetRequiredService<WatchService>());
        ApiRouteRegistrar.AddSessionWriteRoutes(registry, services.GetRequiredService<SessionWriteService>());
        ApiRouteRegistrar.AddClusterAndMaintenanceRoutes(
            registry, services.GetRequiredService<ClusterService>(), services.GetRequiredService<MaintenanceService>());
        ApiRouteRegistrar.AddLeaseRoutes(registry, services.GetRequiredService<LeaseService>());
        ApiRouteRegistrar.AddLockAndElectionRoutes(
            registry, services.GetRequiredService<LockService>(), services.GetRequiredService<ElectionService>());
        ApiRouteRegistrar.AddAuthRoutes(registry, services.GetRequiredService<AuthService>());
        // Reflection is rarely used and slow to set up, so it is created on demand.
        Lazy<ReflectionServiceImpl> reflection = new(static () => new ReflectionServiceImpl(
            new[] { RpcReflection.Descriptor, LockReflection.Descriptor, ElectionReflection.Descriptor, HealthReflection.Descriptor }
                .SelectMany(file => file.Services)));
        ApiRouteRegistrar.AddHealthAndReflectionRoutes(registry, services.GetRequiredService<HealthService>(), reflection);
    }
}
