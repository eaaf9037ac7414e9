using Grpc.Core;
using RaftKv.Etcd.Telemetry;

namespace RaftKv.Etcd.Calls;

/// <summary>Counts the messages that are sent on a stream.</summary>
internal sealed class CountingStreamWriter<T>(IServerStreamWriter<T> stream, CallMetricsRecorder recorder) : IServerStreamWriter<T>
{
    public WriteOptions? WriteOptions
    {
        get => stream.WriteOptions;
        set => stream.WriteOptions = value;
    }

    public Task WriteAsync(T message) => WriteAsync(message, default);

    public Task WriteAsync(T message, CancellationToken cancellationToken)
    {
        recorder.RecordSent(message);
        return stream.WriteAsync(message, cancellationToken);
    }
}
