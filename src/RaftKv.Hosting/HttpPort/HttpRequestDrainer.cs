using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace RaftKv.Hosting.HttpPort;

/// <summary>Drains the application's own requests as Kestrel's stop would, while the port stays open for members.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The token source has no timer, and late requests may still use it.")]
internal sealed class HttpRequestDrainer
{
    // REFUSED_STREAM tells an HTTP/2 client that the request was not processed and is safe to retry (RFC 9113, section 8.7).
    private const int RefusedStreamErrorCode = 7;
    private const int CancelErrorCode = 8;

    private readonly TaskCompletionSource _drainedSignal = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // The connections that have carried a request of the application. The table is weak, so closed connections drop out.
    private readonly ConditionalWeakTable<IConnectionLifetimeNotificationFeature, object?> _connections = [];

    private readonly CancellationTokenSource _abortSource = new();

    // The number of requests in flight, plus one until the drain begins.
    private int _inFlightCount = 1;
    private bool _isDraining;

    /// <summary>Refuses new requests, and closes connections as they become idle. Completes when no request is in flight.</summary>
    public Task DrainAsync()
    {
        if (Interlocked.Exchange(ref _isDraining, true))
            return _drainedSignal.Task;
        foreach ((IConnectionLifetimeNotificationFeature connection, _) in _connections)
            connection.RequestClose();
        DecrementInFlight();
        return _drainedSignal.Task;
    }

    /// <summary>Aborts the requests that are still in flight.</summary>
    public void AbortInFlightRequests() => _abortSource.Cancel();

    public async Task ServeAsync(HttpContext context, RequestDelegate application)
    {
        IConnectionLifetimeNotificationFeature? connection = context.Features.Get<IConnectionLifetimeNotificationFeature>();
        if (connection is not null)
            _connections.GetOrAdd(connection, value: null);
        Interlocked.Increment(ref _inFlightCount);
        try
        {
            using CancellationTokenRegistration abortRegistration = _abortSource.Token.UnsafeRegister(
                static context => Reset((HttpContext)context!, CancelErrorCode), context);
            if (Volatile.Read(ref _isDraining))
                RefuseRequest(context, connection);
            else
                await application(context).ConfigureAwait(false);
        }
        finally
        {
            DecrementInFlight();
        }
    }

    // Aborts without a response, like a closed port. Proxies retry on another replica after a connection error, but usually forward a status code.
    private static void RefuseRequest(HttpContext context, IConnectionLifetimeNotificationFeature? connection)
    {
        Reset(context, RefusedStreamErrorCode);
        connection?.RequestClose();
    }

    // With HTTP/2, Abort would report an internal error.
    private static void Reset(HttpContext context, int errorCode)
    {
        if (HttpProtocol.IsHttp2(context.Request.Protocol) && context.Features.Get<IHttpResetFeature>() is { } resetFeature)
            resetFeature.Reset(errorCode);
        else
            context.Abort();
    }

    private void DecrementInFlight()
    {
        if (Interlocked.Decrement(ref _inFlightCount) == 0)
            _drainedSignal.TrySetResult();
    }
}
