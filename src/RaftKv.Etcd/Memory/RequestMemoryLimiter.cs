using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Gateway;

namespace RaftKv.Etcd.Memory;

/// <summary>
/// Makes a KV request wait for memory before its body is read. Flow control holds the client back in the meantime. Lease renewals and probes never
/// wait here.
/// </summary>
/// <remarks>
/// Small requests bypass the queue until their own budget is used up. Small reads and small writes have separate budgets, because writes wait for the
/// disk.
/// </remarks>
internal sealed class RequestMemoryLimiter
{
    private const int GrpcHeaderBytes = 5;

    // A request takes four times its size in memory: in the connection's buffers, as a message, as a command, and as garbage.
    private const int MemoryPerRequestByte = 4;

    // The fixed overhead of a call in Kestrel, gRPC and the store.
    private const int CallOverheadBytes = 8 * 1024;

    // An extra cost factor. The requests that three members admit must together fit in the leader's memory for unwritten entries. Otherwise writes
    // are resent and the log is read back from disk, which lowers throughput. This factor applies only to the first 64 KiB of a request, so that
    // several large requests can still be in flight.
    private const int LeaderMemoryFactor = 8;

    private const int FlowControlWindowBytesMin = 64 * 1024;
    private const int DefaultFlowControlWindowBytes = 768 * 1024;

    private static readonly string OutOfMemoryStatusCode = EtcdErrorStatus.NoMemory.StatusCode.ToString("D");

    private readonly TimeProvider _time;
    private readonly int _requestBytesMax;
    private readonly int _waitersMax;
    private readonly NonBlockingMemoryBudget _smallReadBudget;
    private readonly NonBlockingMemoryBudget _smallWriteBudget;

    public RequestMemoryLimiter(KeyValueStore store, IOptions<EtcdApiOptions> options, TimeProvider time)
    {
        long bytes = store.Memory.RequestBytes;
        _time = time;
        _requestBytesMax = options.Value.RequestBytesMax;
        FlowControlWindowBytes = (int)Math.Clamp(bytes / 512, FlowControlWindowBytesMin, DefaultFlowControlWindowBytes);
        _waitersMax = (int)Math.Min(1024, bytes / FlowControlWindowBytes);
        Pool = new MemoryReservationPool(bytes, _waitersMax, time);
        (_smallReadBudget, _smallWriteBudget) = (new NonBlockingMemoryBudget(bytes / 2), new NonBlockingMemoryBudget(bytes / 2));
    }

    public MemoryReservationPool Pool { get; }

    /// <summary>The flow control window: how much of a request a client may send before the server reads it.</summary>
    public int FlowControlWindowBytes { get; }

    /// <summary>Records that a call's request has arrived completely, so its client no longer counts as stalled.</summary>
    public static void MarkRequestReceived(ServerCallContext context) =>
        context.ResolveHttpContext().Features.Get<MemoryReservation>()?.EndWaitingForClient();

    /// <summary>Sets the flow control of HTTP/2.</summary>
    public void ApplyLimits(Http2Limits limits)
    {
        limits.InitialStreamWindowSize = Math.Min(limits.InitialStreamWindowSize, FlowControlWindowBytes);
        // Waiting streams must not use up the connection's window, or they would block the admitted ones. The factor 2 is needed because Kestrel
        // refills the window only when half of it is used.
        limits.InitialConnectionWindowSize = Math.Max(limits.InitialConnectionWindowSize, 2 * (_waitersMax + 16) * FlowControlWindowBytes);
    }

    /// <summary>Limits the read-ahead of a connection, which provides the backpressure for HTTP/1.1 clients.</summary>
    public void ApplyLimits(SocketTransportOptions socketOptions)
    {
        if (FlowControlWindowBytes < DefaultFlowControlWindowBytes && socketOptions.MaxReadBufferSize > FlowControlWindowBytes)
            socketOptions.MaxReadBufferSize = FlowControlWindowBytes;
    }

    /// <summary>Adds admission control to a gRPC endpoint, if it is a KV method or a session write.</summary>
    public void AddToEndpoint(EndpointBuilder endpoint)
    {
        if (endpoint is RouteEndpointBuilder { RoutePattern.RawText: { } path, RequestDelegate: { } handler }
            && (path.Contains("etcdserverpb.KV/", StringComparison.Ordinal) || path.EndsWith("raftkvpb.Writes/Write", StringComparison.Ordinal)))
        {
            NonBlockingMemoryBudget smallRequestBudget = SmallRequestBudgetFor(path);
            endpoint.RequestDelegate = http => ServeGrpcAsync(http, handler, smallRequestBudget);
        }
    }

    /// <summary>Returns the budget for a method's small requests.</summary>
    public NonBlockingMemoryBudget SmallRequestBudgetFor(string path) =>
        path.Contains("/Range", StringComparison.Ordinal) ? _smallReadBudget : _smallWriteBudget;

    /// <summary>Estimates the memory that a gRPC request of the given size needs.</summary>
    public long MemoryCostOf(long bytes) => MemoryCostOfMessage(Math.Min(bytes, _requestBytesMax));

    /// <summary>Waits for the memory to read a large JSON message.</summary>
    /// <exception cref="RpcException">No memory became available in time.</exception>
    public async ValueTask<MemoryReservation> ReserveForJsonMessageAsync(HttpContext http, long bytes, CancellationToken cancellationToken) =>
        await TryReserveAsync(http, MemoryCostOfMessage(bytes), CallMemoryLimits.ReservationTimeoutFor(http), cancellationToken).ConfigureAwait(false)
        ?? throw EtcdErrorStatus.NoMemory.ToException();

    private static long MemoryCostOfMessage(long bytes) =>
        CallOverheadBytes + (MemoryPerRequestByte * bytes) + (LeaderMemoryFactor * Math.Min(bytes, FlowControlWindowBytesMin));

    private async Task ServeGrpcAsync(HttpContext http, RequestDelegate handler, NonBlockingMemoryBudget smallRequestBudget)
    {
        MemoryReservation? reservation = null;
        long costBytes;
        using GrpcDeadline deadline = new(http, _time);
        try
        {
            long messageBytes = await PeekLengthAsync(http, deadline.RequestReadToken).ConfigureAwait(false) ?? 0;
            costBytes = MemoryCostOf(messageBytes);
            if (messageBytes > CallMemoryLimits.SmallMessageBytesMax || !smallRequestBudget.TryReserve(costBytes))
            {
                reservation = await TryReserveAsync(
                    http, costBytes, CallMemoryLimits.ReservationTimeoutFor(deadline.RemainingTime),
                    deadline.DeadlineOrDisconnectToken).ConfigureAwait(false);
                if (reservation is null)
                {
                    await RejectCallAsync(http, messageBytes, deadline.RequestReadToken).ConfigureAwait(false);
                    return;
                }
            }
        }
        catch (Exception error) when (error is OperationCanceledException or IOException)
        {
            deadline.FailUnreadRequest();
            return;
        }
        try
        {
            if (deadline.TryUpdateTimeoutHeader())
                await handler(http).ConfigureAwait(false);
        }
        finally
        {
            if (reservation is null)
                smallRequestBudget.Release(costBytes);
            reservation?.Dispose();
        }
    }

    // Rejects a call without throwing. Under overload most calls end here, and exceptions would take CPU time from the calls that are served.
    private async ValueTask RejectCallAsync(HttpContext http, long messageBytes, CancellationToken cancellationToken)
    {
        // Drain a body that fits in the window, since the client is sending it anyway. If the response precedes the end of the request, Kestrel keeps
        // the stream for five seconds, and scans all such streams after each read.
        PipeReader body = http.Request.BodyReader;
        for (long remainingBytes = messageBytes <= FlowControlWindowBytes ? GrpcHeaderBytes + messageBytes : -1; remainingBytes >= 0;)
        {
            ReadResult readResult = await body.ReadAsync(cancellationToken).ConfigureAwait(false);
            remainingBytes = readResult.IsCompleted || readResult.IsCanceled ? -1 : remainingBytes - readResult.Buffer.Length;
            body.AdvanceTo(readResult.Buffer.End);
        }
        http.Response.ContentType = "application/grpc";
        http.Response.Headers.GrpcStatus = OutOfMemoryStatusCode;
        http.Response.Headers.GrpcMessage = EtcdErrorStatus.NoMemory.Detail;
    }

    private async ValueTask<MemoryReservation?> TryReserveAsync(HttpContext http, long bytes, TimeSpan timeout, CancellationToken cancellationToken)
    {
        MemoryReservation? reservation = await Pool.TryReserveAsync(bytes, timeout, cancellationToken).ConfigureAwait(false);
        reservation?.BeginWaitingForClient(http.ResetAsStalled);
        http.Features.Set(reservation);
        return reservation;
    }

    // Peeks at the body until its length is known. Returns null if the body ends first. A disconnect also ends the wait.
    private static async ValueTask<long?> PeekLengthAsync(HttpContext http, CancellationToken token)
    {
        PipeReader body = http.Request.BodyReader;
        while (true)
        {
            ReadResult readResult = await body.ReadAsync(token).ConfigureAwait(false);
            long? length = ReadGrpcMessageLength(readResult.Buffer);
            // Leave some bytes unexamined, so that the next read returns immediately.
            body.AdvanceTo(readResult.Buffer.Start, readResult.Buffer.GetPosition(length is null ? readResult.Buffer.Length : GrpcHeaderBytes - 1));
            if (length is not null || readResult.IsCompleted || readResult.IsCanceled)
                return length;
        }
    }

    private static long? ReadGrpcMessageLength(ReadOnlySequence<byte> body)
    {
        if (body.Length < GrpcHeaderBytes)
            return null;
        Span<byte> header = stackalloc byte[GrpcHeaderBytes];
        body.Slice(0, GrpcHeaderBytes).CopyTo(header);
        // The size of a compressed message is unknown, so assume the maximum.
        return header[0] == 0 ? BinaryPrimitives.ReadUInt32BigEndian(header[1..]) : long.MaxValue;
    }
}
