using System.Net;
using System.Net.Security;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Memory;
using RaftKv.Etcd.Users;

namespace RaftKv.Etcd.Listening;

/// <summary>Adds the API's ports to a Kestrel server.</summary>
/// <param name="kestrel">The server.</param>
/// <param name="services">The API's services.</param>
internal sealed class ApiPortBinder(KestrelServerOptions kestrel, IServiceProvider services)
{
    /// <summary>On a server that is shared with an application, whether its endpoint defaults have enabled TLS.</summary>
    public Func<ListenOptions, bool> HasTlsFromEndpointDefaults { get; init; } = static _ => false;

    /// <summary>On a server that is shared with an application, the middleware that lifts its limits for one port.</summary>
    public Func<ConnectionDelegate, ConnectionDelegate> RelaxLimitsMiddleware { get; init; } = static http => http;

    /// <summary>Whether the ports serve only probes. They then reject HTTP/2, so that gRPC clients use another member.</summary>
    public bool ServesOnlyProbes { get; init; }

    /// <summary>Prepares a server that has no other ports. Its limits can simply be lifted for all of them.</summary>
    public static ApiPortBinder ForDedicatedServer(KestrelServerOptions kestrel, IServiceProvider services)
    {
        ApiLimits.RelaxLimits(kestrel.Limits, services.GetRequiredService<RequestMemoryLimiter>());
        return new ApiPortBinder(kestrel, services);
    }

    public void Listen(EndPoint address, EtcdTls? tls, bool servesOnlyMetrics = false)
    {
        if (!servesOnlyMetrics)
            services.GetService<UnprotectedApiWarningService>()?.AddPort(requiresClientCertificate: tls?.TrustedRootsFile is not null);
        if (tls is null)
            ListenWithoutTls(address);
        else
            ListenWithTls(address, tls);
    }

    private void ListenWithoutTls(EndPoint address)
    {
        SharedPortListenerFactory listenerFactory = services.GetRequiredService<SharedPortListenerFactory>();
        kestrel.Listen(listenerFactory.AddEndPoint(address, ConnectionProtocol.Http1), listenOptions =>
        {
            // This endpoint also receives the TLS connections. If the application's endpoint defaults enable TLS, those connections negotiate
            // HTTP/1.1 or HTTP/2.
            bool isSecure = HasTlsFromEndpointDefaults(listenOptions);
            listenOptions.Protocols = isSecure ? HttpProtocols.Http1AndHttp2 : HttpProtocols.Http1;
            if (isSecure)
                listenOptions.Use(AuthorityHeaderRewritingPipe.CreateMiddleware);
            listenOptions.Use(RelaxLimitsMiddleware);
        });
        kestrel.Listen(listenerFactory.AddEndPoint(address, ConnectionProtocol.Http2), listenOptions =>
        {
            listenOptions.Protocols = HttpProtocols.Http2;
            listenOptions.Use(next => connection => ServesOnlyProbes
                ? Task.CompletedTask
                : DelayUntilServingAsync(services.GetRequiredService<MemberStartupService>(), connection, next));
            listenOptions.Use(AuthorityHeaderRewritingPipe.CreateMiddleware).Use(RelaxLimitsMiddleware);
        });
    }

    private void ListenWithTls(EndPoint address, EtcdTls tls)
    {
        ServerCertificateProvider certificateProvider =
            new(tls, services.GetService<TimeProvider>() ?? TimeProvider.System, new GuardedLogger<EtcdTls>(services));
        kestrel.Listen(services.GetService<SharedPortListenerFactory>()?.AddEndPoint(address, ConnectionProtocol.Tls) ?? address, listenOptions =>
        {
            if (HasTlsFromEndpointDefaults(listenOptions))
            {
                throw new InvalidOperationException(
                    $"The etcd API at {address} has two TLS settings: EtcdTls, and UseHttps in ConfigureEndpointDefaults. To use EtcdTls, call "
                    + "ConfigureEndpointDefaults after ListenEtcd. To use the application's certificate, call ListenEtcd without EtcdTls.");
            }
            listenOptions.UseHttps(new TlsHandshakeCallbackOptions
            {
                OnConnection = context =>
                    ValueTask.FromResult(OfferOnlyHttp1UntilServing(certificateProvider.GetTlsOptions(context.Connection))),
            });
            listenOptions.Use(CertificateRejectionResponder.CreateMiddleware).Use(certificateProvider.CreateTrustMonitorMiddleware);
            listenOptions.Use(AuthorityHeaderRewritingPipe.CreateMiddleware).Use(RelaxLimitsMiddleware);
        });
    }

    // Delays the HTTP/2 handshake, because gRPC clients send calls to any member that completes it.
    private static async Task DelayUntilServingAsync(MemberStartupService startup, ConnectionContext connection, ConnectionDelegate next)
    {
        Task accepted = startup.WaitUntilGrpcIsAcceptedAsync(connection.ConnectionClosed);
        await accepted.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (accepted.IsCompletedSuccessfully)
            await next(connection).ConfigureAwait(false);
    }

    // The TLS counterpart of DelayUntilServingAsync: offers only HTTP/1.1 until the member can serve. Delaying HTTP/2 instead would block probes,
    // which choose it too.
    private SslServerAuthenticationOptions OfferOnlyHttp1UntilServing(SslServerAuthenticationOptions options)
    {
        if (ServesOnlyProbes || services.GetService<MemberStartupService>() is { AcceptsGrpc: false })
            options.ApplicationProtocols = [SslApplicationProtocol.Http11];
        return options;
    }
}
