namespace RaftKv.Raft.Replication;

/// <summary>
/// The window of unacknowledged append messages, limited in count and in bytes (thesis 10.2.2). Without the limits, a slow peer would accumulate an
/// unbounded backlog.
/// </summary>
/// <param name="messagesMax">The most messages in flight.</param>
/// <param name="bytesMax">The entry bytes in flight at which further messages must wait.</param>
internal sealed class InflightWindow(int messagesMax, long bytesMax)
{
    private SentMessage[] _ring = new SentMessage[Math.Min(messagesMax, 8)];
    private int _start;

    public int Count { get; private set; }

    public long Bytes { get; private set; }

    public bool IsFull => Count == messagesMax || Bytes >= bytesMax;

    public void Add(LogIndex last, long bytes)
    {
        Invariant.Check(!IsFull);
        if (Count == _ring.Length)
            Grow();
        _ring[(_start + Count) % _ring.Length] = new SentMessage(last, bytes);
        Count++;
        Bytes += bytes;
    }

    /// <summary>Removes the messages whose entries are all acknowledged.</summary>
    public void FreeThrough(LogIndex index)
    {
        while (Count > 0 && _ring[_start].Last <= index)
        {
            Bytes -= _ring[_start].Bytes;
            _start = (_start + 1) % _ring.Length;
            Count--;
        }
    }

    /// <summary>Checks that the messages are in index order and that the byte count matches.</summary>
    public void Audit()
    {
        long bytes = 0;
        for (int i = 0; i < Count; i++)
        {
            SentMessage sent = _ring[(_start + i) % _ring.Length];
            Invariant.Check(i == 0 || sent.Last >= _ring[(_start + i - 1) % _ring.Length].Last);
            bytes += sent.Bytes;
        }
        Invariant.Check(bytes == Bytes && Count <= messagesMax);
    }

    private void Grow()
    {
        SentMessage[] larger = new SentMessage[Math.Min(messagesMax, _ring.Length * 4)];
        for (int i = 0; i < Count; i++)
            larger[i] = _ring[(_start + i) % _ring.Length];
        (_ring, _start) = (larger, 0);
    }

    public void Clear() => (_start, Count, Bytes) = (0, 0, 0);

    private readonly record struct SentMessage(LogIndex Last, long Bytes);
}
