using Grpc.Core;
using RaftKv.Etcd.Telemetry;

namespace RaftKv.Etcd.Calls;

/// <summary>Counts the messages that a client sends on a stream.</summary>
internal sealed class CountedReader<T>(IAsyncStreamReader<T> stream, CallRecorder measure) : IAsyncStreamReader<T>
{
    public T Current => stream.Current;

    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        if (!await stream.MoveNext(cancellationToken).ConfigureAwait(false))
            return false;
        measure.Received(stream.Current);
        return true;
    }
}
