using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using RaftKv.Etcd.Errors;

namespace RaftKv.Etcd.Gateway;

/// <summary>
/// Enforces a call's <c>grpc-timeout</c> in code that runs before the gRPC library or instead of it. The time runs while the request is still
/// arriving, because the client counts it from the start of the call.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "Dispose releases the source. The analyzer does not recognize that in a struct.")]
internal readonly struct GrpcDeadline : IDisposable
{
    private const string TimeoutHeaderName = "grpc-timeout";

    private readonly HttpContext _http;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource? _cancellationSource;
    private readonly CancellationTokenRegistration _abortRegistration;
    private readonly TimeSpan _timeout;
    private readonly long _startedAt;

    public GrpcDeadline(HttpContext http, TimeProvider time)
    {
        (_http, _time) = (http, time);
        // The gRPC library treats a timeout of zero as no timeout.
        if (JsonGatewayCallContext.ParseGrpcTimeoutHeader(http.Request.Headers) is not { Ticks: > 0 } timeout)
            return;
        (_timeout, _startedAt) = (timeout, time.GetTimestamp());
        _cancellationSource = new CancellationTokenSource(timeout, time);
        _abortRegistration = http.RequestAborted.UnsafeRegister(static source => ((CancellationTokenSource)source!).Cancel(), _cancellationSource);
    }

    /// <summary>The remaining time; null if the call has no deadline.</summary>
    public TimeSpan? RemainingTime =>
        _cancellationSource is null ? null : TimeSpan.FromTicks(Math.Max(0, (_timeout - _time.GetElapsedTime(_startedAt)).Ticks));

    /// <summary>Whether the deadline has passed. This reads the clock, because the timer fires late on a busy server.</summary>
    public bool HasPassed => RemainingTime == TimeSpan.Zero;

    /// <summary>Canceled at the deadline, or when the client disconnects.</summary>
    public CancellationToken DeadlineOrDisconnectToken => _cancellationSource?.Token ?? _http.RequestAborted;

    /// <summary>The token for reading the request. It covers only the deadline, because a read fails anyway when the client disconnects.</summary>
    public CancellationToken RequestReadToken => _cancellationSource?.Token ?? CancellationToken.None;

    /// <summary>
    /// Prepares the call for the next handler, which starts its own timer. It writes the remaining time to the header, as a proxy does.
    /// </summary>
    /// <returns>False if the deadline has passed. The call has then been ended.</returns>
    public bool TryUpdateTimeoutHeader()
    {
        if (RemainingTime is not { } remaining)
            return true;
        if (remaining == TimeSpan.Zero)
        {
            SendDeadlineExceeded();
            return false;
        }
        if (_timeout - remaining >= TimeSpan.FromMilliseconds(1))
        {
            // The header has at most eight digits.
            (double count, char unit) = remaining.Days == 0 ? (remaining.TotalMilliseconds, 'm') : (remaining.TotalSeconds, 'S');
            _http.Request.Headers[TimeoutHeaderName] = string.Create(CultureInfo.InvariantCulture, $"{Math.Ceiling(count)}{unit}");
        }
        return true;
    }

    /// <summary>Replaces the text that the gRPC library sends at a deadline with etcd's, which clients match on.</summary>
    public static void UseEtcdDeadlineText(EndpointBuilder endpoint)
    {
        if (endpoint.RequestDelegate is not { } handler)
            return;
        endpoint.RequestDelegate = http =>
        {
            if (http.Request.Headers.ContainsKey(TimeoutHeaderName))
                http.Response.OnStarting(ReplaceText, http.Response.Headers);
            return handler(http);
        };

        static Task ReplaceText(object state)
        {
            if (state is IHeaderDictionary headers && headers.GrpcMessage == "Deadline Exceeded")
                headers.GrpcMessage = EtcdErrorStatus.DeadlineExceeded.Detail;
            return Task.CompletedTask;
        }
    }

    /// <summary>Ends a call whose request could not be read, because the deadline passed or the connection failed.</summary>
    public void FailUnreadRequest()
    {
        if (_cancellationSource is { IsCancellationRequested: true } && !_http.RequestAborted.IsCancellationRequested)
            SendDeadlineExceeded();
        else
            _http.ResetAsCanceled();
    }

    public void Dispose()
    {
        _abortRegistration.Dispose();
        _cancellationSource?.Dispose();
    }

    private void SendDeadlineExceeded()
    {
        HttpResponse response = _http.Response;
        response.ContentType = "application/grpc";
        response.Headers.GrpcStatus = StatusCode.DeadlineExceeded.ToString("D");
        response.Headers.GrpcMessage = EtcdErrorStatus.DeadlineExceeded.Detail;
    }
}
