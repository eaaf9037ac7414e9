namespace RaftKv.Raft.Replication;

/// <summary>Tracks which of a session's latest 65,536 request IDs have been seen.</summary>
internal sealed class SeenRequestIdWindow
{
    private const int Size = 65_536;
    private const int WordBits = 64;

    private readonly ulong[] _seen = new ulong[Size / WordBits];
    private long _highest = -1;

    /// <summary>Marks an ID as seen. Returns false if it was already seen, or is too old to be tracked.</summary>
    public bool TryMarkSeen(long requestId)
    {
        if (requestId < 0 || requestId <= _highest - Size)
            return false;
        if (requestId > _highest)
        {
            ForgetBetween(_highest, requestId);
            _highest = requestId;
        }
        else if ((Word(requestId) & Bit(requestId)) != 0)
            return false;
        Word(requestId) |= Bit(requestId);
        return true;
    }

    /// <summary>Whether an ID was seen, or is too old to be tracked.</summary>
    public bool MayHaveSeen(long requestId) =>
        requestId <= _highest && (requestId <= _highest - Size || (Word(requestId) & Bit(requestId)) != 0);

    private static ulong Bit(long requestId) => 1UL << (int)(requestId % WordBits);

    private ref ulong Word(long requestId) => ref _seen[requestId / WordBits % _seen.Length];

    // Clears the bits of skipped IDs, which still hold values from the previous pass through the ring.
    private void ForgetBetween(long highest, long requestId)
    {
        if (requestId - Size >= highest)
        {
            _seen.AsSpan().Clear();
            return;
        }
        for (long id = requestId; id > highest; id--)
            Word(id) &= ~Bit(id);
    }
}
