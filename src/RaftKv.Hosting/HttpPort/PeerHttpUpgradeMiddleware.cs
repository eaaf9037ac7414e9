using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Hosting.Running;

namespace RaftKv.Hosting.HttpPort;

/// <summary>
/// Upgrades requests from members to streams, before the application's middleware sees them. Tracks all other requests for draining.
/// </summary>
internal sealed class PeerHttpUpgradeMiddleware(IServiceProvider services) : IStartupFilter
{
    // Shorter than the member's connect timeout, so that the error reports the real cause: the application is not listening.
    private static readonly TimeSpan ServerListenTimeout = TimeSpan.FromSeconds(3);

    private readonly TaskCompletionSource _listeningSignal = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly HttpRequestDrainer _drainer = new();
    private readonly Lock _lock = new();
    private volatile HttpConnectionProvider[] _connectionProviders = [];
    private volatile IHostedMember[] _members = [];
    private volatile IPEndPoint[] _boundAddresses = [];

    public bool HasRegisteredMembers => _connectionProviders.Length > 0;

    public void MarkListening()
    {
        ICollection<string> urls = services.GetRequiredService<IServer>().Features.Get<IServerAddressesFeature>()?.Addresses ?? [];
        _boundAddresses = [.. urls.Select(BindingAddress.Parse).Where(static url => url.Port > 0)
            .Select(static url => new IPEndPoint(IPAddress.TryParse(url.Host, out IPAddress? host) ? host : IPAddress.Any, url.Port))];
        _listeningSignal.TrySetResult();
    }

    /// <summary>Waits briefly until the server is listening, and returns its addresses. A host name is treated as the wildcard address.</summary>
    public async Task<IPEndPoint[]> GetBoundAddressesAsync(CancellationToken token)
    {
        await _listeningSignal.Task.WaitAsync(ServerListenTimeout, TimeProvider.System, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!_listeningSignal.Task.IsCompleted)
            throw new IOException("this application is not listening yet; with UseHttpPort, startup must not wait for the other members");
        return _boundAddresses;
    }

    public void RegisterMember(HttpConnectionProvider provider, IHostedMember member)
    {
        lock (_lock)
            (_connectionProviders, _members) = ([.. _connectionProviders, provider], [.. _members, member]);
    }

    /// <summary>Completes when the members have handed over their votes and leadership.</summary>
    /// <remarks>It skips a member that waits for its leader jobs, because they must not delay the draining of requests.</remarks>
    public Task PrepareStopAsync(TimeSpan gracePeriod) => Task.WhenAll(_members.Select(member =>
    {
        Task handoverTask = member.PrepareStopAsync(gracePeriod);
        return member.IsHandoverDelayed ? Task.CompletedTask : handoverTask;
    }));

    /// <inheritdoc cref="HttpRequestDrainer.DrainAsync"/>
    public Task DrainAsync() => _drainer.DrainAsync();

    /// <inheritdoc cref="HttpRequestDrainer.AbortInFlightRequests"/>
    public void AbortRequests() => _drainer.AbortInFlightRequests();

    public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) => application =>
    {
        application.Use(
            (context, nextMiddleware) => IsPeerRequest(context) ? ServePeerRequestAsync(context) : _drainer.ServeAsync(context, nextMiddleware));
        next(application);
    };

    private bool IsPeerRequest(HttpContext context) => context.Request.Path.Value == HttpTunnel.UrlPath && HasRegisteredMembers
        && (context.Features.Get<IHttpExtendedConnectFeature>() is { IsExtendedConnect: true, Protocol: HttpTunnel.UpgradeProtocolName }
            || (context.Features.Get<IHttpUpgradeFeature>() is { IsUpgradableRequest: true }
                && context.Request.Headers.Upgrade == HttpTunnel.UpgradeProtocolName));

    private async Task ServePeerRequestAsync(HttpContext context)
    {
        // A request for an unknown cluster goes to the first member, which rejects it with the same error as over TCP.
        HttpConnectionProvider[] providers = _connectionProviders;
        HttpConnectionProvider provider = Array.Find(providers, candidate => context.Request.Headers[HttpTunnel.ClusterHeader] == candidate.ClusterId)
            ?? providers[0];
        if (provider.IsClosed)
        {
            context.Response.StatusCode = StatusCodes.Status503ServiceUnavailable;
            return;
        }
        DisableRequestLimits(context.Features);
        Stream stream = context.Features.Get<IHttpExtendedConnectFeature>() is { IsExtendedConnect: true } connectFeature
            ? await connectFeature.AcceptAsync().ConfigureAwait(false)
            : await UpgradeAsync(context).ConfigureAwait(false);
        ConnectionInfo connection = context.Connection;
        await provider.ServeAsync(
            stream, ToEndPoint(connection.RemoteIpAddress, connection.RemotePort),
            ToEndPoint(connection.LocalIpAddress, connection.LocalPort)).ConfigureAwait(false);
    }

    private static Task<Stream> UpgradeAsync(HttpContext context)
    {
        context.Response.Headers.Upgrade = HttpTunnel.UpgradeProtocolName;
        return context.Features.GetRequiredFeature<IHttpUpgradeFeature>().UpgradeAsync();
    }

    // The member enforces its own timeouts and limits, including for unauthenticated clients. Metrics are disabled, because a request that lasts for
    // days would skew the application's latency figures.
    private static void DisableRequestLimits(IFeatureCollection features)
    {
        if (features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } sizeFeature)
            sizeFeature.MaxRequestBodySize = null;
        features.Get<IHttpMinRequestBodyDataRateFeature>()?.MinDataRate = null;
        features.Get<IHttpMinResponseDataRateFeature>()?.MinDataRate = null;
        features.Get<IHttpMetricsTagsFeature>()?.MetricsDisabled = true;
    }

    private static IPEndPoint? ToEndPoint(IPAddress? address, int port) => address is null ? null : HttpConnectionProvider.ToEndPoint(address, port);
}
