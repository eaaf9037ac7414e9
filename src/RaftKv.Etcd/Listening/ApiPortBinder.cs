using System.Net;
using System.Net.Security;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Memory;

namespace RaftKv.Etcd.Listening;

/// <summary>Adds the API's ports to a Kestrel server.</summary>
/// <param name="kestrel">The server.</param>
/// <param name="services">The API's services.</param>
internal sealed class ApiPortBinder(KestrelServerOptions kestrel, IServiceProvider services)
{
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromHours(2);

    /// <summary>Whether the ports serve only probes. They then reject HTTP/2, so that gRPC clients use another member.</summary>
    public bool ServesOnlyProbes { get; init; }

    /// <summary>Prepares a server that has no other ports. It lifts the limits of Kestrel that would block or disconnect etcd's clients.</summary>
    public static ApiPortBinder ForDedicatedServer(KestrelServerOptions kestrel, IServiceProvider services)
    {
        KestrelServerLimits limits = kestrel.Limits;
        limits.Http2.MaxStreamsPerConnection = int.MaxValue;
        limits.KeepAliveTimeout = IdleTimeout;
        limits.MaxRequestBodySize = null;
        limits.MinRequestBodyDataRate = null;
        limits.MinResponseDataRate = null;
        services.GetRequiredService<RequestMemoryLimiter>().ApplyLimits(limits.Http2);
        // A TCP proxy that ends or begins TLS passes the client's :scheme on. Request.IsHttps is then only the client's claim.
        kestrel.AllowAlternateSchemes = true;
        return new ApiPortBinder(kestrel, services);
    }

    /// <summary>Adds a port.</summary>
    /// <param name="address">Where to listen.</param>
    /// <param name="tls">The certificates, or null for no TLS.</param>
    /// <param name="feature">An object that the port's requests see as a feature.</param>
    public void Listen<TFeature>(EndPoint address, EtcdTls? tls, TFeature feature) where TFeature : class
    {
        PublicListenerFeature? publicListener = PublicListenerFeature.For(address);
        // Applies to the endpoints that are added next.
        kestrel.ConfigureEndpointDefaults(options => options.Use(next => connection =>
        {
            connection.Features.Set(feature);
            connection.Features.Set(publicListener);
            return next(connection);
        }));
        if (tls is null)
            ListenWithoutTls(address);
        else
            ListenWithTls(address, tls);
    }

    private void ListenWithoutTls(EndPoint address)
    {
        SharedPortListenerFactory listenerFactory = services.GetRequiredService<SharedPortListenerFactory>();
        kestrel.Listen(
            listenerFactory.AddEndPoint(address, ConnectionProtocol.Http1), static listenOptions => listenOptions.Protocols = HttpProtocols.Http1);
        kestrel.Listen(listenerFactory.AddEndPoint(address, ConnectionProtocol.Http2), listenOptions =>
        {
            listenOptions.Protocols = HttpProtocols.Http2;
            listenOptions.Use(next => connection => ServesOnlyProbes
                ? Task.CompletedTask
                : DelayUntilServingAsync(services.GetRequiredService<MemberStartupService>(), connection, next));
            listenOptions.Use(AuthorityHeaderRewritingPipe.CreateMiddleware);
        });
    }

    private void ListenWithTls(EndPoint address, EtcdTls tls)
    {
        ServerCertificateProvider certificateProvider =
            new(tls, services.GetRequiredService<TimeProvider>(), new GuardedLogger<EtcdTls>(services));
        kestrel.Listen(services.GetRequiredService<SharedPortListenerFactory>().AddEndPoint(address, ConnectionProtocol.Tls), listenOptions =>
        {
            listenOptions.UseHttps(new TlsHandshakeCallbackOptions
            {
                OnConnection = context =>
                    ValueTask.FromResult(OfferOnlyHttp1UntilServing(certificateProvider.GetTlsOptions(context.Connection))),
            });
            listenOptions.Use(CertificateRejectionResponder.CreateMiddleware).Use(certificateProvider.CreateTrustMonitorMiddleware);
            listenOptions.Use(AuthorityHeaderRewritingPipe.CreateMiddleware);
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
