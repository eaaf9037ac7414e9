using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Microsoft.Extensions.DependencyInjection;

namespace RaftKv.Hosting.HttpPort;

/// <summary>Turns the requests of members into streams, before any middleware of the application sees them, and counts all others.</summary>
internal sealed class PeerEndpoint(IServiceProvider services) : IStartupFilter
{
    // Less than a member waits for a connection, so that its reason is this one.
    private static readonly TimeSpan StartPatience = TimeSpan.FromSeconds(3);

    private readonly TaskCompletionSource _listening = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _drained = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lock _lock = new();
    private volatile HttpConnections[] _members = [];
    private volatile KeyValueStore[] _stores = [];
    private volatile IPEndPoint[] _bound = [];

    // The application's requests under way, and one more until it stops.
    private int _requests = 1;
    private int _isDraining;

    public bool HasMembers => _members.Length > 0;

    public void NoteListening()
    {
        ICollection<string> urls = services.GetRequiredService<IServer>().Features.Get<IServerAddressesFeature>()?.Addresses ?? [];
        _bound = [.. urls.Select(BindingAddress.Parse).Where(static url => url.Port > 0)
            .Select(static url => new IPEndPoint(IPAddress.TryParse(url.Host, out IPAddress? host) ? host : IPAddress.Any, url.Port))];
        _listening.TrySetResult();
    }

    /// <summary>Waits a moment until the server listens, and says where. A host name counts as any address.</summary>
    public async Task<IPEndPoint[]> BoundAsync(CancellationToken token)
    {
        await _listening.Task.WaitAsync(StartPatience, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!_listening.Task.IsCompleted)
            throw new IOException("this application is not listening yet; with UseHttpPort, startup must not wait for the other members");
        return _bound;
    }

    public void Add(HttpConnections member, KeyValueStore store)
    {
        lock (_lock)
            (_members, _stores) = ([.. _members, member], [.. _stores, store]);
    }

    /// <summary>Completes when no other member needs to connect to the stores any more.</summary>
    public Task HandOverAsync(TimeSpan gracePeriod) => Task.WhenAll(_stores.Select(store => store.PrepareStopAsync(gracePeriod)));

    /// <summary>Completes when none of the application's own requests is under way.</summary>
    public Task DrainAsync()
    {
        if (Interlocked.Exchange(ref _isDraining, 1) == 0)
            Leave();
        return _drained.Task;
    }

    public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) => application =>
    {
        application.Use((context, others) => IsOfMember(context) ? ServeAsync(context) : CountAsync(context, others));
        next(application);
    };

    private bool IsOfMember(HttpContext context) => context.Request.Path.Value == HttpTunnel.Path && HasMembers
        && (context.Features.Get<IHttpExtendedConnectFeature>() is { IsExtendedConnect: true, Protocol: HttpTunnel.Protocol }
            || (context.Features.Get<IHttpUpgradeFeature>() is { IsUpgradableRequest: true }
                && context.Request.Headers.Upgrade == HttpTunnel.Protocol));

    private async Task CountAsync(HttpContext context, RequestDelegate others)
    {
        Interlocked.Increment(ref _requests);
        try
        {
            await others(context).ConfigureAwait(false);
        }
        finally
        {
            Leave();
        }
    }

    private void Leave()
    {
        if (Interlocked.Decrement(ref _requests) == 0)
            _drained.TrySetResult();
    }

    private async Task ServeAsync(HttpContext context)
    {
        // Whoever names another cluster is told so by a member, as over TCP.
        HttpConnections[] members = _members;
        HttpConnections member = Array.Find(members, one => context.Request.Headers[HttpTunnel.ClusterHeader] == one.ClusterId) ?? members[0];
        if (member.IsClosed)
        {
            context.Response.StatusCode = StatusCodes.Status503ServiceUnavailable;
            return;
        }
        LiftLimits(context.Features);
        Stream stream = context.Features.Get<IHttpExtendedConnectFeature>() is { IsExtendedConnect: true } connect
            ? await connect.AcceptAsync().ConfigureAwait(false)
            : await UpgradeAsync(context).ConfigureAwait(false);
        ConnectionInfo at = context.Connection;
        await member.ServeAsync(stream, At(at.RemoteIpAddress, at.RemotePort), At(at.LocalIpAddress, at.LocalPort)).ConfigureAwait(false);
    }

    private static Task<Stream> UpgradeAsync(HttpContext context)
    {
        context.Response.Headers.Upgrade = HttpTunnel.Protocol;
        return context.Features.GetRequiredFeature<IHttpUpgradeFeature>().UpgradeAsync();
    }

    // The member has deadlines and bounds of its own, also for strangers. And a request of days would spoil the application's latencies.
    private static void LiftLimits(IFeatureCollection features)
    {
        if (features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } size)
            size.MaxRequestBodySize = null;
        features.Get<IHttpMinRequestBodyDataRateFeature>()?.MinDataRate = null;
        features.Get<IHttpMinResponseDataRateFeature>()?.MinDataRate = null;
        features.Get<IHttpMetricsTagsFeature>()?.MetricsDisabled = true;
    }

    private static IPEndPoint? At(IPAddress? address, int port) => address is null ? null : HttpConnections.At(address, port);
}
