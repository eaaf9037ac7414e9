using System.Buffers;
using Google.Protobuf;
using Grpc.Core;
using RaftKv.Etcd.Telemetry;

namespace RaftKv.Etcd.Calls;

/// <summary>Reads and writes messages for gRPC, and counts their bytes here, where the size is known without another pass over them.</summary>
internal sealed class CountedMarshallers(ApiMetrics metrics)
{
    // A quarter of one of Kestrel's blocks: no more is left unused when a message does not fit.
    private const int ShortBytesMax = 1024;

    public Marshaller<T> For<T>() where T : class, IMessage<T>, new() => Marshallers.Create<T>(Write, Read<T>);

    private void Write(IMessage message, SerializationContext context)
    {
        int size = message.CalculateSize();
        metrics.SentBytes.Add(size);
        context.SetPayloadLength(size);
        IBufferWriter<byte> output = context.GetBufferWriter();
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
        context.Complete();
    }

    private T Read<T>(DeserializationContext context) where T : IMessage, new()
    {
        metrics.ReceivedBytes.Add(context.PayloadLength);
        T message = new();
        message.MergeFrom(context.PayloadAsReadOnlySequence());
        return message;
    }
}
