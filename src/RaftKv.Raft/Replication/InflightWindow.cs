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
    private int _headIndex;

    public int Count { get; private set; }

    public long Bytes { get; private set; }

    public bool IsFull => Count == messagesMax || Bytes >= bytesMax;

    public void Add(LogIndex lastIndex, long bytes)
    {
        Invariant.Check(!IsFull);
        if (Count == _ring.Length)
            Grow();
        _ring[(_headIndex + Count) % _ring.Length] = new SentMessage(lastIndex, bytes);
        Count++;
        Bytes += bytes;
    }

    /// <summary>Removes the messages whose entries are all acknowledged.</summary>
    public void FreeThrough(LogIndex acknowledgedIndex)
    {
        while (Count > 0 && _ring[_headIndex].LastIndex <= acknowledgedIndex)
        {
            Bytes -= _ring[_headIndex].Bytes;
            _headIndex = (_headIndex + 1) % _ring.Length;
            Count--;
        }
    }

    /// <summary>Checks that the messages are in index order and that the byte count matches.</summary>
    public void CheckInvariants()
    {
        long bytes = 0;
        for (int i = 0; i < Count; i++)
        {
            SentMessage sent = _ring[(_headIndex + i) % _ring.Length];
            Invariant.Check(i == 0 || sent.LastIndex >= _ring[(_headIndex + i - 1) % _ring.Length].LastIndex);
            bytes += sent.Bytes;
        }
        Invariant.Check(bytes == Bytes && Count <= messagesMax);
    }

    private void Grow()
    {
        SentMessage[] largerRing = new SentMessage[Math.Min(messagesMax, _ring.Length * 4)];
        for (int i = 0; i < Count; i++)
            largerRing[i] = _ring[(_headIndex + i) % _ring.Length];
        (_ring, _headIndex) = (largerRing, 0);
    }

    public void Clear() => (_headIndex, Count, Bytes) = (0, 0, 0);

    private readonly record struct SentMessage(LogIndex LastIndex, long Bytes);
}
