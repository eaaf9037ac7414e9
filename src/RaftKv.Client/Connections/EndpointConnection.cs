using Grpc.Core;
using Microsoft.Extensions.Logging;
using RaftKv.Client.Telemetry;
using RaftKv.Etcd.Wire;
using RaftKv.Node.Threads;

namespace RaftKv.Client.Connections;

/// <summary>One endpoint, with its reachability and backoff state.</summary>
/// <remarks>
/// The client probes a new connection with a read before it sends requests. So a server that is unreachable, hangs or rejects the certificate never
/// leaves a write's outcome unknown.
/// </remarks>
internal sealed class EndpointConnection : IDisposable
{
    private static readonly TimeSpan BackoffMin = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan BackoffMax = TimeSpan.FromSeconds(15);

    private readonly ILogger _log;
    private readonly IGrpcChannel _channel;
    private readonly IGrpcChannel _leaseRenewalChannel;
    private readonly Func<IGrpcChannel> _openChannel;
    private readonly ConnectionStallDetector _stallDetector;
    private readonly TimeProvider _time;
    private readonly TimeSpan _probeTimeout;
    private readonly Lock _lock = new();

    // The probe's failure, or null if it succeeded. The probe is discarded when a connection closes or a request gets no response.
    private volatile Task<Exception?>? _probeTask;
    private volatile bool _isDisposed;
    private long _backoffStartTimestamp;
    private long _consecutiveFailureCount;

    public EndpointConnection(Uri address, RaftKvClientOptions options, ChannelFactory channelFactory, TimeProvider time, ILogger log)
    {
        _log = log;
        Address = address.GetLeftPart(UriPartial.Authority);
        _time = time;
        _probeTimeout = options.RequestTimeout;
        _stallDetector = new ConnectionStallDetector(options.RequestTimeout / 3, time);
        _openChannel = () => channelFactory(address, static () => { });
        _channel = channelFactory(address, InvalidateProbe);
        _leaseRenewalChannel = channelFactory(address, InvalidateProbe);
        LeaseRenewalClient = new Lease.LeaseClient(_leaseRenewalChannel.Invoker);
        CallInvoker invoker = _channel.Invoker;
        KvClient = new KV.KVClient(invoker);
        PageClient = new KV.KVClient(_channel.PageInvoker);
        WritesClient = new Writes.WritesClient(invoker);
        LeaseClient = new Lease.LeaseClient(invoker);
        WatchClient = new Etcd.Wire.Watch.WatchClient(invoker);
        AuthClient = new Auth.AuthClient(invoker);
        ClusterClient = new Cluster.ClusterClient(invoker);
        MaintenanceClient = new Etcd.Wire.Maintenance.MaintenanceClient(invoker);
        FactsClient = new Facts.FactsClient(invoker);
        ErasuresClient = new Erasures.ErasuresClient(invoker);
    }

    public string Address { get; }

    public KV.KVClient KvClient { get; }

    /// <inheritdoc cref="IGrpcChannel.PageInvoker"/>
    public KV.KVClient PageClient { get; }

    public Writes.WritesClient WritesClient { get; }

    public Lease.LeaseClient LeaseClient { get; }

    /// <summary>Renews leases over a connection of its own, opened on first use, so that a renewal never waits behind other requests.</summary>
    public Lease.LeaseClient LeaseRenewalClient { get; }

    public Etcd.Wire.Watch.WatchClient WatchClient { get; }

    public Auth.AuthClient AuthClient { get; }

    public Cluster.ClusterClient ClusterClient { get; }

    public Etcd.Wire.Maintenance.MaintenanceClient MaintenanceClient { get; }

    public Facts.FactsClient FactsClient { get; }

    public Erasures.ErasuresClient ErasuresClient { get; }

    /// <summary>Whether the endpoint is in backoff after a failure. Other endpoints are then preferred.</summary>
    public bool IsInBackoff => Volatile.Read(ref _consecutiveFailureCount) is > 0 and var failureCount
        && _time.GetElapsedTime(Volatile.Read(ref _backoffStartTimestamp)) < Backoff.DelayAfterFailures(BackoffMin, BackoffMax, failureCount);

    /// <summary>Whether the server has responded on the current connection.</summary>
    public bool IsConnected => _probeTask is { IsCompletedSuccessfully: true, Result: null };

    /// <inheritdoc cref="IGrpcChannel.HasReportedAuth"/>
    public bool HasReportedAuth => _channel.HasReportedAuth;

    /// <summary>Starts a probe in the background.</summary>
    public void ProbeInBackground() => _ = GetOrStartProbe();

    /// <summary>Waits until the server has responded to a probe.</summary>
    /// <exception cref="RpcException">The probe failed or timed out.</exception>
    public async Task EnsureConnectedAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        Exception? failure;
        try
        {
            failure = await GetOrStartProbe().WaitAsync(timeout, _time, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is TimeoutException or OperationCanceledException)
        {
            failure = NoResponseError();
        }
        if (failure is not null)
            throw new RpcException(new Status(StatusCode.Unavailable, failure.Message, failure));
    }

    /// <summary>Ends the backoff after a response.</summary>
    public void ResetBackoff()
    {
        if (Volatile.Read(ref _consecutiveFailureCount) != 0 && Interlocked.Exchange(ref _consecutiveFailureCount, 0) != 0)
            ClientLog.Answers(_log, Address);
    }

    /// <inheritdoc cref="ConnectionStallDetector.RecordProgress"/>
    public void RecordProgress(long startedAt) => _stallDetector.RecordProgress(startedAt);

    /// <summary>Opens a channel for one long call. It is never replaced, so its pings continue for as long as the call.</summary>
    public IGrpcChannel OpenSeparateChannel() => _openChannel();

    /// <summary>Starts a backoff after a failure, twice as long as the previous one. It also replaces connections that make no progress.</summary>
    /// <param name="reason">The failure, for the log.</param>
    /// <param name="startedAt">The timestamp at which the failed attempt began.</param>
    public void StartBackoff(string reason, long startedAt)
    {
        if (_stallDetector.RecordFailure(startedAt))
            Reconnect();
        InvalidateProbe();
        // Concurrent requests see the same failure, which must extend the backoff only once.
        if (IsInBackoff)
            return;
        long previousFailureCount = Volatile.Read(ref _consecutiveFailureCount);
        Volatile.Write(ref _backoffStartTimestamp, _time.GetTimestamp());
        if (Interlocked.Exchange(ref _consecutiveFailureCount, previousFailureCount + 1) == 0)
            ClientLog.Rests(_log, Address, reason);
    }

    public void Dispose()
    {
        _isDisposed = true;
        _channel.Dispose();
        _leaseRenewalChannel.Dispose();
    }

    private static HttpRequestException NoResponseError() => new(HttpRequestError.ConnectionError, "The server did not respond before the deadline.");

    private void Reconnect()
    {
        _channel.Reconnect();
        _leaseRenewalChannel.Reconnect();
        // A probe that is in progress waits on the old connection.
        lock (_lock)
            _probeTask = null;
    }

    private void InvalidateProbe()
    {
        lock (_lock)
        {
            if (_probeTask is { IsCompleted: true })
                _probeTask = null;
        }
    }

    private Task<Exception?> GetOrStartProbe()
    {
        lock (_lock)
            return _probeTask is { } probeTask && (!probeTask.IsCompleted || IsConnected) ? probeTask : _probeTask = ProbeAsync();
    }

    private async Task<Exception?> ProbeAsync()
    {
        // Yield first, because the caller holds the lock.
        await new SchedulerYieldAwaitable(Scheduler.FromTimeProvider(_time));
        long startedAt = _time.GetTimestamp();
        using CancellationTokenSource timeout = new(_probeTimeout, _time);
        try
        {
            await _channel.ProbeAsync(timeout.Token).ConfigureAwait(false);
            return null;
        }
        catch (Exception e) when (e is HttpRequestException or IOException or OperationCanceledException or ObjectDisposedException)
        {
            Exception failure = e is OperationCanceledException ? NoResponseError()
                : new HttpRequestException(HttpRequestError.ConnectionError, e.Message, e.InnerException ?? e);
            if (!_isDisposed)
                StartBackoff(failure.GetBaseException().Message, startedAt);
            return failure;
        }
    }
}
