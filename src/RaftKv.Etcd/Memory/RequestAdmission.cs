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
/// Has a request for keys wait for memory before it is read; flow control holds its client back meanwhile. Renewals of leases and probes never
/// wait here.
/// </summary>
/// <remarks>Small requests pass the large ones until they are very many. Reads and writes are counted apart, for writes wait for disks.</remarks>
internal sealed class RequestAdmission
{
    private const int GrpcHeaderBytes = 5;

    // A request is there in the connection's buffers, as a message, as a command, and as garbage. JSON is text of two bytes a letter, several times.
    private const int GrpcCopies = 4;
    private const int JsonCopies = 12;

    // What Kestrel, gRPC and the store keep for a call, whatever it asks.
    private const int CallBytes = 8 * 1024;

    // What three members admit together must fit the leader's memory for unwritten entries. Beyond it writes are sent again and again and the log
    // is read back, so that less gets done. It counts for the start of a request only: of large ones few are under way, and more than one should be.
    private const int LeaderCopies = 8;

    private const int WindowBytesMin = 64 * 1024;
    private const int WindowBytesUsual = 768 * 1024;

    private static readonly string RefusalCode = EtcdStatus.NoMemory.StatusCode.ToString("D");

    private readonly TimeProvider _time;
    private readonly int _requestBytesMax;
    private readonly int _waitingMax;
    private readonly Allowance _smallReads;
    private readonly Allowance _smallWrites;

    public RequestAdmission(KeyValueStore store, IOptions<EtcdApiOptions> options, TimeProvider time)
    {
        long bytes = store.Memory.RequestBytes;
        _time = time;
        _requestBytesMax = options.Value.RequestBytesMax;
        WindowBytes = (int)Math.Clamp(bytes / 512, WindowBytesMin, WindowBytesUsual);
        _waitingMax = (int)Math.Min(1024, bytes / WindowBytes);
        Pool = new MemoryPool(bytes, _waitingMax, time);
        (_smallReads, _smallWrites) = (new Allowance(bytes / 2), new Allowance(bytes / 2));
    }

    public MemoryPool Pool { get; }

    /// <summary>How much a client may send of a request that is not being read.</summary>
    public int WindowBytes { get; }

    /// <summary>The request of a call has arrived whole.</summary>
    public static void Received(ServerCallContext context) => context.Http().Features.Get<Reservation>()?.Work();

    /// <summary>Sets the flow control of HTTP/2.</summary>
    public void Limit(Http2Limits limits)
    {
        limits.InitialStreamWindowSize = Math.Min(limits.InitialStreamWindowSize, WindowBytes);
        // Those that wait must leave some of their connection's window to those that are read. Kestrel renews it when half is used.
        limits.InitialConnectionWindowSize = Math.Max(limits.InitialConnectionWindowSize, 2 * (_waitingMax + 16) * WindowBytes);
    }

    /// <summary>Sets how much is read ahead from a connection, which is what holds a client of HTTP/1.1 back.</summary>
    public void Limit(SocketTransportOptions sockets)
    {
        if (WindowBytes < WindowBytesUsual && sockets.MaxReadBufferSize > WindowBytes)
            sockets.MaxReadBufferSize = WindowBytes;
    }

    /// <summary>Puts itself before an endpoint of gRPC, if that is one for keys.</summary>
    public void Guard(EndpointBuilder endpoint)
    {
        if (endpoint is RouteEndpointBuilder { RoutePattern.RawText: { } path, RequestDelegate: { } call }
            && (path.Contains("etcdserverpb.KV/", StringComparison.Ordinal) || path.EndsWith("raftkvpb.Writes/Write", StringComparison.Ordinal)))
        {
            Allowance small = AllowanceOf(path);
            endpoint.RequestDelegate = http => ServeGrpcAsync(http, call, small);
        }
    }

    /// <summary>The memory for a method's small requests.</summary>
    public Allowance AllowanceOf(string path) => path.Contains("/Range", StringComparison.Ordinal) ? _smallReads : _smallWrites;

    /// <summary>The memory that a gRPC request of a size needs.</summary>
    public long CostOf(long bytes) => CallBytes + (GrpcCopies * Math.Min(bytes, _requestBytesMax)) + (LeaderCopies * Math.Min(bytes, WindowBytesMin));

    /// <summary>Waits until a request in JSON may be read.</summary>
    /// <returns>What it holds; null for a small one.</returns>
    /// <exception cref="RpcException">There is no room.</exception>
    public async ValueTask<Reservation?> AdmitJsonAsync(HttpContext http, CancellationToken cancellationToken)
    {
        long bytes = http.Request.ContentLength ?? await PeekAsync(http, JsonLength, cancellationToken).ConfigureAwait(false) ?? 0;
        if (bytes <= CallMemory.SmallBytes)
            return null;
        long cost = JsonCopies * Math.Min(bytes, 2L * _requestBytesMax);
        return await TryReserveAsync(http, cost, CallMemory.Patience(http), cancellationToken).ConfigureAwait(false)
            ?? throw EtcdStatus.NoMemory.Error();
    }

    private async Task ServeGrpcAsync(HttpContext http, RequestDelegate call, Allowance small)
    {
        Reservation? held = null;
        long cost;
        using CallDeadline deadline = new(http, _time);
        try
        {
            long bytes = await PeekAsync(http, MessageLength, deadline.ReadToken).ConfigureAwait(false) ?? 0;
            cost = CostOf(bytes);
            if (bytes > CallMemory.SmallBytes || !small.TryTake(cost))
            {
                held = await TryReserveAsync(http, cost, CallMemory.Patience(deadline.Remaining), deadline.CallToken).ConfigureAwait(false);
                if (held is null)
                {
                    await RefuseAsync(http, bytes, deadline.ReadToken).ConfigureAwait(false);
                    return;
                }
            }
        }
        catch (Exception unread) when (unread is OperationCanceledException or IOException)
        {
            deadline.EndUnread();
            return;
        }
        try
        {
            if (deadline.TryHandOver())
                await call(http).ConfigureAwait(false);
        }
        finally
        {
            if (held is null)
                small.Return(cost);
            held?.Dispose();
        }
    }

    // Without an exception: in an overload most calls end here, and what they cost is taken from those that are served.
    private async ValueTask RefuseAsync(HttpContext http, long bytes, CancellationToken cancellationToken)
    {
        // Kestrel keeps a stream that was answered before its request's end for five seconds, and looks at all those after each read. What fits
        // the window is on its way anyway.
        PipeReader body = http.Request.BodyReader;
        for (long left = bytes <= WindowBytes ? GrpcHeaderBytes + bytes : -1; left >= 0;)
        {
            ReadResult read = await body.ReadAsync(cancellationToken).ConfigureAwait(false);
            left = read.IsCompleted || read.IsCanceled ? -1 : left - read.Buffer.Length;
            body.AdvanceTo(read.Buffer.End);
        }
        http.Response.ContentType = "application/grpc";
        http.Response.Headers.GrpcStatus = RefusalCode;
        http.Response.Headers.GrpcMessage = EtcdStatus.NoMemory.Detail;
    }

    private async ValueTask<Reservation?> TryReserveAsync(HttpContext http, long bytes, TimeSpan patience, CancellationToken cancellationToken)
    {
        Reservation? held = await Pool.TryReserveAsync(bytes, patience, cancellationToken).ConfigureAwait(false);
        held?.AwaitClient(http.Abort);
        http.Features.Set(held);
        return held;
    }

    // Looks at a body until it tells its length, and leaves it there; null when the body ends first. A client that goes ends the wait.
    private static async ValueTask<long?> PeekAsync(HttpContext http, Func<ReadOnlySequence<byte>, long?> lengthOf, CancellationToken token)
    {
        PipeReader body = http.Request.BodyReader;
        while (true)
        {
            ReadResult read = await body.ReadAsync(token).ConfigureAwait(false);
            long? seen = null;
            try
            {
                seen = lengthOf(read.Buffer);
            }
            finally
            {
                // With something left unexamined the next read returns at once.
                long examined = seen is null ? read.Buffer.Length : Math.Min(GrpcHeaderBytes, read.Buffer.Length) - 1;
                body.AdvanceTo(read.Buffer.Start, read.Buffer.GetPosition(examined));
            }
            if (seen is not null || read.IsCompleted || read.IsCanceled)
                return seen;
        }
    }

    // The body of a WebSocket does not end with its request.
    private static long? JsonLength(ReadOnlySequence<byte> body) =>
        body.Length > CallMemory.SmallBytes ? long.MaxValue : JsonFraming.First(body, isLast: false)?.Length;

    private static long? MessageLength(ReadOnlySequence<byte> body)
    {
        if (body.Length < GrpcHeaderBytes)
            return null;
        Span<byte> header = stackalloc byte[GrpcHeaderBytes];
        body.Slice(0, GrpcHeaderBytes).CopyTo(header);
        // What a compressed one becomes is not known.
        return header[0] == 0 ? BinaryPrimitives.ReadUInt32BigEndian(header[1..]) : long.MaxValue;
    }
}
