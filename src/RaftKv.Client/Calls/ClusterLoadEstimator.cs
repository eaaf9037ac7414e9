using RaftKv.Node.Limits;

namespace RaftKv.Client.Calls;

/// <summary>
/// A client's substitute for an <see cref="AppliedBytesCounter"/>. It counts the revisions in responses, and assumes that the writes of other clients
/// are as large as this client's. Thread-safe.
/// </summary>
internal sealed class ClusterLoadEstimator
{
    private const int AveragedWritesMax = 256;

    // Responses arrive out of order, but a larger step back means that the cluster was restored.
    private const long ReorderedRevisionsMax = 100_000;

    private readonly Lock _lock = new();
    private long _revision;
    private long _bytes;
    private double _averageWriteBytes;
    private int _averagedWrites;

    public long ReadBytes() => Volatile.Read(ref _bytes);

    public void OnResponse(long revision, long writeBytes)
    {
        lock (_lock)
        {
            _averagedWrites = Math.Min(_averagedWrites + 1, AveragedWritesMax);
            _averageWriteBytes += (writeBytes - _averageWriteBytes) / _averagedWrites;
            if (_revision == 0 || Math.Abs(revision - _revision) > ReorderedRevisionsMax)
                _revision = revision;
            Volatile.Write(ref _bytes, _bytes + (long)(Math.Max(0, revision - _revision) * _averageWriteBytes));
            _revision = Math.Max(_revision, revision);
        }
    }
}
