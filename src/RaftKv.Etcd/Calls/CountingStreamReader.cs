using Grpc.Core;
using RaftKv.Etcd.Telemetry;

namespace RaftKv.Etcd.Calls;

/// <summary>Counts the messages that a client sends on a stream.</summary>
internal sealed class CountingStreamReader<T>(IAsyncStreamReader<T> stream, CallMetricsRecorder recorder) : IAsyncStreamReader<T>
{
    public T Current => stream.Current;

    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        if (!await stream.MoveNext(cancellationToken).ConfigureAwait(false))
            return false;
        recorder.RecordReceived(stream.Current);
        return true;
    }
}
