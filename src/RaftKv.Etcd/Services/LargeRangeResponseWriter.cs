using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Memory;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Services;

/// <summary>Writes a single range response in parts, as fast as the client reads it, so that the whole response is never in memory.</summary>
/// <remarks>
/// Concatenated protobuf messages parse as one message. gRPC needs the total length up front, so a first pass over the keys computes it.
/// </remarks>
/// <param name="reader">The range. It must contain at least one pair.</param>
/// <param name="header">The response header.</param>
/// <param name="omitsLeaseIds">Whether to omit the pairs' lease IDs.</param>
/// <param name="context">The call. The caller must not write to it afterwards.</param>
internal sealed class LargeRangeResponseWriter(RangeReader reader, ResponseHeader header, bool omitsLeaseIds, ServerCallContext context)
{
    private const int PartBytes = 128 * 1024;

    // The store cannot reuse freed pages while the range is open, so a stalled client is aborted after this time.
    private static readonly TimeSpan StalledClientTimeout = TimeSpan.FromMinutes(1);

    private readonly HttpContext _http = context.ResolveHttpContext();
    private readonly bool _isJson = context is JsonGatewayCallContext;

    /// <returns>The size of the response as protobuf, in bytes.</returns>
    public async Task<long> SendAsync(ResponseMemoryLimiter memoryLimiter, TimeProvider time)
    {
        (long totalPairBytes, int largestPairBytes) = MeasureEncodedKeyValueBytes();
        RangeResponse firstPart = new() { Header = header };
        RangeResponse lastPart = new() { More = reader.More, Count = reader.Count() };
        long length = firstPart.CalculateSize() + totalPairBytes + lastPart.CalculateSize();
        if (length > int.MaxValue && !_isJson)
            throw EtcdErrorStatus.ResponseTooLarge(int.MaxValue);
        using MemoryReservation reservation = await memoryLimiter.ReserveAsync(context, Math.Max(PartBytes, largestPairBytes)).ConfigureAwait(false);
        await _http.Response.StartAsync(context.CancellationToken).ConfigureAwait(false);
        try
        {
            WriteStart(firstPart, (int)length);
            reader.Rewind();
            for (bool isFirst = true; !reader.IsDone; isFirst = false)
            {
                context.CancellationToken.ThrowIfCancellationRequested();
                WriteNextPart(isFirst);
                await FlushAsync(reservation, time).ConfigureAwait(false);
            }
            WriteEnd(lastPart);
            return length;
        }
        catch (Exception error)
        {
            // An error status cannot follow a partial message, so reset the stream.
            if (error is OperationCanceledException or IOException)
                _http.ResetAsCanceled();
            else if (error is RaftKvException or ObjectDisposedException)
                _http.ResetAsUnavailable();
            else
                _http.Abort();
            context.CancellationToken.ThrowIfCancellationRequested();
            throw;
        }
    }

    private PipeWriter Body => _http.Response.BodyWriter;

    // Returns the total encoded size of the pairs, including their tags, and the size of the largest pair.
    private (long All, int Largest) MeasureEncodedKeyValueBytes()
    {
        (long totalBytes, int largestPairBytes) = (0, 0);
        reader.Rewind();
        reader.Skim((pair, valueBytes) =>
        {
            context.CancellationToken.ThrowIfCancellationRequested();
            int bytes = EtcdMessageConverter.ToWireKeyValue(pair, omitsLeaseIds).CalculateSize()
                + (valueBytes == 0 ? 0 : ProtobufFieldBytes(valueBytes));
            (totalBytes, largestPairBytes) = (totalBytes + ProtobufFieldBytes(bytes), Math.Max(largestPairBytes, bytes));
        });
        return (totalBytes, largestPairBytes);
    }

    private static int ProtobufFieldBytes(int length) => 1 + CodedOutputStream.ComputeLengthSize(length) + length;

    private void WriteStart(RangeResponse firstPart, int length)
    {
        if (_isJson)
        {
            Body.Write(GatewayJsonFormatter.Format(firstPart).Span[..^1]);
            Body.Write(",\"kvs\":["u8);
            return;
        }
        Span<byte> frameHeader = stackalloc byte[5];
        frameHeader[0] = 0;
        BinaryPrimitives.WriteInt32BigEndian(frameHeader[1..], length);
        Body.Write(frameHeader);
        firstPart.WriteTo(Body);
    }

    private void WriteNextPart(bool isFirst)
    {
        using IMemoryOwner<byte> buffer = MemoryPool<byte>.Shared.Rent(PartBytes);
        RangeResponse part = new();
        part.Kvs.AddRange(reader.Read(buffer.Memory[..PartBytes]).Select(pair => EtcdMessageConverter.ToWireKeyValue(pair, omitsLeaseIds)));
        if (!_isJson)
            WriteProtobufPart(part);
        for (int i = 0; _isJson && i < part.Kvs.Count; i++)
        {
            if (!isFirst || i > 0)
                Body.Write(","u8);
            GatewayJsonFormatter.Write(part.Kvs[i], Body);
        }
    }

    // Writes the part into one span, because the overhead of the response body's 4 KB blocks exceeds the cost of a copy. An oversized part is written
    // to those blocks anyway, because a large buffer would stay allocated in a pool.
    private void WriteProtobufPart(RangeResponse part)
    {
        int bytes = part.CalculateSize();
        if (bytes is 0 or > PartBytes)
        {
            part.WriteTo(Body);
            return;
        }
        part.WriteTo(Body.GetSpan(bytes)[..bytes]);
        Body.Advance(bytes);
    }

    private void WriteEnd(RangeResponse lastPart)
    {
        if (!_isJson)
        {
            lastPart.WriteTo(Body);
            return;
        }
        Body.Write("],"u8);
        Body.Write(GatewayJsonFormatter.Format(lastPart).Span[1..]);
    }

    private async Task FlushAsync(MemoryReservation reservation, TimeProvider time)
    {
        reservation.BeginWaitingForClient(_http.ResetAsStalled);
        // Kestrel would reset the stream with an internal error if the flush itself were canceled.
        Task<FlushResult> flushTask = Body.FlushAsync(CancellationToken.None).AsTask();
        await ((Task)flushTask).WaitAsync(StalledClientTimeout, time, context.CancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        reservation.EndWaitingForClient();
        if (context.CancellationToken.IsCancellationRequested)
            _http.ResetAsCanceled();
        else if (!flushTask.IsCompleted)
            _http.ResetAsStalled();
        if ((await flushTask.ConfigureAwait(false)).IsCompleted || _http.RequestAborted.IsCancellationRequested)
            throw new OperationCanceledException("The client has disconnected.");
    }
}
