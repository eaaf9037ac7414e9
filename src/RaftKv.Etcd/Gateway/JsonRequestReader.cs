using System.Buffers;
using System.IO.Pipelines;
using Google.Protobuf;
using Grpc.Core;
using RaftKv.Etcd.Errors;

namespace RaftKv.Etcd.Gateway;

/// <summary>Reads consecutive JSON messages from a request body as they arrive.</summary>
/// <param name="body">The body.</param>
/// <param name="bytesMax">The maximum size of a message.</param>
internal sealed class JsonRequestReader<T>(PipeReader body, int bytesMax) : IAsyncStreamReader<T>
    where T : IMessage<T>, new()
{
    public T Current { get; private set; } = new();

    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        while (true)
        {
            ReadResult readResult = await body.ReadAsync(cancellationToken).ConfigureAwait(false);
            ReadOnlySequence<byte> buffer = readResult.Buffer;
            if (JsonValueBoundaryFinder.FindFirstCompleteValue(buffer, readResult.IsCompleted) is { } value)
            {
                byte[] json = value.ToArray();
                body.AdvanceTo(value.End);
                Current = GatewayJsonSerializer.Deserialize<T>(json);
                return true;
            }
            body.AdvanceTo(buffer.Start, buffer.End);
            if (readResult.IsCompleted)
                return false;
            if (buffer.Length > bytesMax)
                throw EtcdErrorStatus.MessageTooLarge(buffer.Length, bytesMax);
        }
    }
}
