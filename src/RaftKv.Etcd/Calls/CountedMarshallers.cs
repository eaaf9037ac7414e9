using System.Buffers;
using Google.Protobuf;
using Grpc.Core;
using RaftKv.Etcd.Telemetry;

namespace RaftKv.Etcd.Calls;

/// <summary>Reads and writes messages for gRPC, and counts their bytes here, where the size is known without another pass over them.</summary>
internal sealed class CountedMarshallers(EtcdMetrics metrics)
{
    // A quarter of one of Kestrel's blocks: no more is left unused when a message does not fit.
    private const int ShortBytesMax = 1024;

    public Marshaller<T> For<T>() where T : class, IMessage<T>, new() =>
        Marshallers.Create<T>(Write, context => Read<T>(context.PayloadAsReadOnlySequence()));

    public T Read<T>(ReadOnlySequence<byte> payload) where T : IMessage, new()
    {
        T message = new();
        message.MergeFrom(payload);
        metrics.Calls.ReceivedBytes.Add(payload.Length);
        return message;
    }

    public void Write(IMessage message, int size, IBufferWriter<byte> output)
    {
        metrics.Calls.SentBytes.Add(size);
        // In one piece where that is cheap: each call of the connection's writer takes two locks.
        if (size <= ShortBytesMax)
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
