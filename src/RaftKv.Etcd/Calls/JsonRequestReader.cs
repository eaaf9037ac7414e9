using System.Buffers;
using System.IO.Pipelines;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Memory;

namespace RaftKv.Etcd.Calls;

/// <summary>
/// Reads consecutive JSON messages from a request body as they arrive. A large message waits for memory before the rest of it is read, and holds
/// that memory until the next message is requested or the reader is disposed of.
/// </summary>
/// <param name="http">The request.</param>
/// <param name="memoryLimiter">Reserves the memory.</param>
/// <param name="bytesMax">The maximum size of a message.</param>
internal sealed class JsonRequestReader<T>(HttpContext http, RequestMemoryLimiter memoryLimiter, int bytesMax) : IAsyncStreamReader<T>, IDisposable
    where T : IMessage<T>, new()
{
    private MemoryReservation? _reservation;

    /// <summary>The last message. It is empty if there was none, because an empty body is equivalent to an empty object.</summary>
    public T Current { get; private set; } = new();

    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        Dispose();
        PipeReader body = http.Request.BodyReader;
        for (long searchedBytes = 0; ;)
        {
            ReadResult readResult = await body.ReadAsync(cancellationToken).ConfigureAwait(false);
            ReadOnlySequence<byte> buffer = readResult.Buffer;
            (SequencePosition consumed, SequencePosition examined) = (buffer.Start, buffer.End);
            try
            {
                // A search begins at the start, so for a large message it is repeated only if the end may have arrived.
                bool mayBeComplete = searchedBytes <= CallMemoryLimits.SmallMessageBytesMax || readResult.IsCompleted
                    || buffer.Slice(searchedBytes).PositionOf((byte)'}') is not null;
                ReadOnlySequence<byte>? value = mayBeComplete ? JsonValueBoundaryFinder.FindFirstCompleteValue(buffer, readResult.IsCompleted) : null;
                searchedBytes = buffer.Length;
                if (_reservation is null && (value ?? buffer).Length > CallMemoryLimits.SmallMessageBytesMax)
                {
                    long expectedBytes = value?.Length ?? Math.Min(http.Request.ContentLength ?? bytesMax, bytesMax);
                    _reservation = await memoryLimiter.ReserveForJsonMessageAsync(http, expectedBytes, cancellationToken).ConfigureAwait(false);
                }
                if (value is { } json)
                {
                    (consumed, examined) = (json.End, json.End);
                    Current = GatewayJsonParser.Parse<T>(json);
                    return true;
                }
                if (readResult.IsCompleted)
                    return false;
                if (buffer.Length > bytesMax)
                    throw EtcdErrorStatus.MessageTooLarge(buffer.Length, bytesMax);
            }
            finally
            {
                body.AdvanceTo(consumed, examined);
            }
        }
    }

    /// <summary>Drops the last message, and releases its memory.</summary>
    public void Dispose()
    {
        _reservation?.Dispose();
        (_reservation, Current) = (null, new T());
    }
}
