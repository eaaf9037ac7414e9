using System.Buffers;
using Google.Protobuf;
using Grpc.Core;
using RaftKv.Etcd.Telemetry;

namespace RaftKv.Etcd.Calls;

/// <summary>
/// Serializes and parses gRPC messages. It also counts their bytes, because the size is known here without another pass over the message.
/// </summary>
internal sealed class ByteCountingMarshaller(EtcdMetrics metrics)
{
    // A quarter of a Kestrel buffer block. This bounds the space wasted when a message does not fit in the current block.
    private const int SingleSpanWriteBytesMax = 1024;

    public Marshaller<T> CreateMarshaller<T>() where T : class, IMessage<T>, new() =>
        Marshallers.Create<T>(Write, context => Decode<T>(context.PayloadAsReadOnlySequence()));

    public T Decode<T>(ReadOnlySequence<byte> payload) where T : IMessage, new()
    {
        T message = new();
        message.MergeFrom(payload);
        metrics.Calls.ReceivedBytes.Add(payload.Length);
        return message;
    }

    public void Write(IMessage message, int size, IBufferWriter<byte> output)
    {
        metrics.Calls.SentBytes.Add(size);
        // Write a short message into one span, because each call to the connection's writer takes two locks.
        if (size <= SingleSpanWriteBytesMax)
        {
            message.WriteTo(output.GetSpan(size)[..size]);
            output.Advance(size);
        }
        else
        {
            message.WriteTo(output);
        }
    }

    private void Write(IMessage message, SerializationContext context)
    {
        int size = message.CalculateSize();
        context.SetPayloadLength(size);
        Write(message, size, context.GetBufferWriter());
        context.Complete();
    }
}
