using RaftKv.Raft;

namespace RaftKv.Node.Driver.StateTransfer;

/// <summary>Approximates the index at which the last N bytes of the log begin, by recording a mark at regular byte intervals.</summary>
/// <param name="startIndex">The last entry applied before this session. The sizes of earlier entries are unknown.</param>
/// <param name="tailBytes">N, the number of bytes.</param>
internal sealed class LogTailStartEstimator(LogIndex startIndex, long tailBytes)
{
    private const int SamplesPerTail = 64;

    private readonly Queue<(LogIndex Index, long Total)> _samples = [];
    private LogIndex _startIndex = startIndex;
    private long _totalBytes;
    private long _totalBytesAtLastSample;

    /// <summary>
    /// The index at which roughly the last N bytes begin, or zero while the log is not known to exceed N bytes. Entries from before this session
    /// count as zero bytes.
    /// </summary>
    public LogIndex TailStartIndex => _totalBytes > tailBytes ? _startIndex : LogIndex.Zero;

    /// <summary>Raises N to at least the given size. The tail reaches that size as entries are added.</summary>
    public void RaiseTailBytesTo(long bytes) => tailBytes = Math.Max(tailBytes, bytes);

    public void Add(ReadOnlySpan<Entry> entries)
    {
        foreach (Entry entry in entries)
        {
            _totalBytes += entry.SizeBytes;
            if (_totalBytes - _totalBytesAtLastSample <= tailBytes / SamplesPerTail)
                continue;
            _totalBytesAtLastSample = _totalBytes;
            _samples.Enqueue((entry.Index, _totalBytes));
        }
        while (_totalBytes > tailBytes && _samples.TryPeek(out (LogIndex Index, long Total) sample) && _totalBytes - sample.Total > tailBytes)
            _startIndex = _samples.Dequeue().Index;
    }

    /// <summary>Called after a snapshot has replaced the log up to an entry.</summary>
    public void Reset(LogIndex index)
    {
        _samples.Clear();
        (_startIndex, _totalBytes, _totalBytesAtLastSample) = (index, 0, 0);
    }
}
