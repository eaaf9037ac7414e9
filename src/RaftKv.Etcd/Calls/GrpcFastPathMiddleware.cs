using System.Buffers;
using System.Buffers.Binary;
using System.Globalization;
using System.IO.Pipelines;
using System.Text;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Memory;

namespace RaftKv.Etcd.Calls;

/// <summary>
/// Serves small gRPC calls for keys straight from the HTTP request, because routing and the gRPC library cost more CPU time than the store does. A
/// request that is large, compressed or malformed, or that must wait for memory, is left untouched for the library.
/// </summary>
/// <remarks>Interceptors and gRPC's own telemetry do not see these calls, so only the <c>raftkv</c> server uses this class.</remarks>
internal sealed class GrpcFastPathMiddleware(CallGate gate, RequestMemoryLimiter memoryLimiter, ByteCountingMarshaller marshaller, TimeProvider time)
{
    private const string ContentType = "application/grpc";
    private const int MessagePrefixBytes = 5;

    private readonly Dictionary<string, FastPathHandler> _handlersByPath = [];

    // Consumes the body and starts the call, which then owns the deadline. Returns null, and leaves the body and the deadline untouched, if the call
    // cannot be served.
    private delegate Task? FastPathHandler(HttpContext http, ReadOnlySequence<byte> body, GrpcDeadline deadline);

    /// <summary>Adds a unary call if it belongs to the KV service. Other calls are too rare to benefit.</summary>
    public void RegisterIfKvMethod<TRequest, TResponse>(string path, Func<TRequest, ServerCallContext, Task<TResponse>> call)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>
    {
        if (!path.StartsWith(CallGate.KvServicePrefix, StringComparison.Ordinal))
            return;
        NonBlockingMemoryBudget memoryBudget = memoryLimiter.SmallRequestBudgetFor(path);
        _handlersByPath.Add(path, (http, body, deadline) =>
        {
            long costBytes = memoryLimiter.MemoryCostOf(body.Length - MessagePrefixBytes);
            if (!memoryBudget.TryReserve(costBytes))
                return null;
            if (ParseOrNull<TRequest>(body.Slice(MessagePrefixBytes)) is not { } request)
            {
                memoryBudget.Release(costBytes);
                return null;
            }
            http.Request.BodyReader.AdvanceTo(body.End);
            return RunAsync(http, path, request, call, deadline, (memoryBudget, costBytes));
        });
    }

    /// <summary>Serves a request, or passes it on. Use it as middleware before routing.</summary>
    public Task ServeAsync(HttpContext http, RequestDelegate next)
    {
        HttpRequest request = http.Request;
        if (!_handlersByPath.TryGetValue(request.Path.Value ?? "", out FastPathHandler? handler)
            || request.ContentType is not (ContentType or $"{ContentType}+proto")
            || !HttpMethods.IsPost(request.Method) || !HttpProtocol.IsHttp2(request.Protocol))
        {
            return next(http);
        }
        GrpcDeadline deadline = new(http, time);
        ValueTask<ReadResult> readTask = ReadSmallBodyAsync(request.BodyReader, deadline.RequestReadToken);
        return readTask.IsCompletedSuccessfully
            ? Dispatch(http, readTask.Result, deadline, handler, next)
            : DispatchAfterReadAsync(http, readTask, deadline, handler, next);
    }

    // Reads until the body has ended, or is known to be something other than one small message.
    private static async ValueTask<ReadResult> ReadSmallBodyAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        ReadResult readResult = await reader.ReadAsync(cancellationToken).ConfigureAwait(false);
        while (readResult is { IsCompleted: false, IsCanceled: false }
            && readResult.Buffer.Length <= Math.Max(MessagePrefixBytes - 1, ReadLengthIfSmallMessage(readResult.Buffer)))
        {
            reader.AdvanceTo(readResult.Buffer.Start, readResult.Buffer.End);
            readResult = await reader.ReadAsync(cancellationToken).ConfigureAwait(false);
        }
        return readResult;
    }

    private static async Task DispatchAfterReadAsync(
        HttpContext http, ValueTask<ReadResult> readTask, GrpcDeadline deadline, FastPathHandler handler, RequestDelegate next)
    {
        ReadResult readResult;
        try
        {
            readResult = await readTask.ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException or IOException)
        {
            using (deadline)
                deadline.FailUnreadRequest();
            return;
        }
        await Dispatch(http, readResult, deadline, handler, next).ConfigureAwait(false);
    }

    private static Task Dispatch(HttpContext http, ReadResult readResult, GrpcDeadline deadline, FastPathHandler handler, RequestDelegate next)
    {
        ReadOnlySequence<byte> body = readResult.Buffer;
        if (readResult.IsCompleted && body.Length == ReadLengthIfSmallMessage(body) && !deadline.HasPassed
            && handler(http, body, deadline) is { } callTask)
            return callTask;
        // This also resets the examined position, so the next read does not wait for more data.
        http.Request.BodyReader.AdvanceTo(body.Start);
        using (deadline)
            return deadline.TryUpdateTimeoutHeader() ? next(http) : Task.CompletedTask;
    }

    // Returns the length of the first message, including its prefix. Returns -1 if the message is large or compressed, or the prefix is incomplete.
    private static long ReadLengthIfSmallMessage(ReadOnlySequence<byte> body)
    {
        SequenceReader<byte> prefixReader = new(body);
        return prefixReader.TryRead(out byte flags) && flags == 0 && prefixReader.TryReadBigEndian(out int length)
            && length is >= 0 and <= CallMemoryLimits.SmallMessageBytesMax
            ? MessagePrefixBytes + length
            : -1;
    }

    private T? ParseOrNull<T>(ReadOnlySequence<byte> payload) where T : class, IMessage, new()
    {
        try
        {
            return marshaller.Decode<T>(payload);
        }
        catch (InvalidProtocolBufferException)
        {
            // Leave a malformed request to the gRPC library, which parses it again and reports the error.
            return null;
        }
    }

    private async Task RunAsync<TRequest, TResponse>(
        HttpContext http, string path, TRequest request, Func<TRequest, ServerCallContext, Task<TResponse>> call, GrpcDeadline deadline,
        (NonBlockingMemoryBudget From, long Bytes) reservation)
        where TRequest : class
        where TResponse : IMessage
    {
        DateTime deadlineTime = deadline.RemainingTime is { } remaining ? (time.GetUtcNow() + remaining).UtcDateTime : DateTime.MaxValue;
        HttpResponse response = http.Response;
        response.ContentType = ContentType;
        try
        {
            TResponse message = await gate.RunAsync(
                new GrpcFastPathCallContext(http, path, deadlineTime, deadline.DeadlineOrDisconnectToken), request, call).ConfigureAwait(false);
            // A large range writes its response directly, so there may be nothing left to write.
            if (!response.HasStarted)
            {
                await response.StartAsync(CancellationToken.None).ConfigureAwait(false);
                WriteFramedMessage(message, response.BodyWriter);
            }
            response.AppendTrailer("grpc-status", "0");
        }
        catch (RpcException error)
        {
            // A call that fails after its response has started resets the stream itself.
            if (response.HasStarted)
                return;
            response.Headers.GrpcStatus = error.StatusCode.ToString("D");
            response.Headers.GrpcMessage = PercentEncode(error.Status.Detail);
        }
        finally
        {
            reservation.From.Release(reservation.Bytes);
            deadline.Dispose();
        }
    }

    private void WriteFramedMessage(IMessage message, PipeWriter body)
    {
        int size = message.CalculateSize();
        Span<byte> prefix = body.GetSpan(MessagePrefixBytes);
        prefix[0] = 0;
        BinaryPrimitives.WriteInt32BigEndian(prefix[1..], size);
        body.Advance(MessagePrefixBytes);
        marshaller.Write(message, size, body);
    }

    // Percent-encodes a status message, as the gRPC over HTTP/2 specification requires for Status-Message.
    private static string PercentEncode(string text)
    {
        StringBuilder encoded = new(text.Length);
        foreach (byte utf8Byte in Encoding.UTF8.GetBytes(text))
        {
            if (utf8Byte is >= (byte)' ' and <= (byte)'~' and not (byte)'%')
                encoded.Append((char)utf8Byte);
            else
                encoded.Append(CultureInfo.InvariantCulture, $"%{utf8Byte:X2}");
        }
        return encoded.ToString();
    }
}
