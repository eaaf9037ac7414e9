namespace RaftKv.Raft.Replication;

/// <summary>Tracks which of a session's latest 65,536 request IDs have been seen.</summary>
internal sealed class SeenRequestIdWindow
{
    public const int TrackedIdCount = 65_536;

    private const int WordBits = 64;

    private readonly ulong[] _seenBitmap = new ulong[TrackedIdCount / WordBits];
    private long _highestRequestId = -1;

    /// <summary>Marks an ID as seen. Returns false if it was already seen, or is too old to be tracked.</summary>
    public bool TryMarkSeen(long requestId)
    {
        if (requestId < 0 || requestId <= _highestRequestId - TrackedIdCount)
            return false;
        if (requestId > _highestRequestId)
        {
            ClearBitsOfSkippedIds(_highestRequestId, requestId);
            _highestRequestId = requestId;
        }
        else if ((BitmapWordOf(requestId) & BitMaskOf(requestId)) != 0)
            return false;
        BitmapWordOf(requestId) |= BitMaskOf(requestId);
        return true;
    }

    /// <summary>Whether an ID was seen, or is too old to be tracked.</summary>
    public bool MayHaveSeen(long requestId) =>
        requestId <= _highestRequestId && (requestId <= _highestRequestId - TrackedIdCount || (BitmapWordOf(requestId) & BitMaskOf(requestId)) != 0);

    private static ulong BitMaskOf(long requestId) => 1UL << (int)(requestId % WordBits);

    private ref ulong BitmapWordOf(long requestId) => ref _seenBitmap[requestId / WordBits % _seenBitmap.Length];

    // Clears the bits of skipped IDs, which still hold values from the previous pass through the ring.
    private void ClearBitsOfSkippedIds(long highestRequestId, long requestId)
    {
        if (requestId - TrackedIdCount >= highestRequestId)
        {
            _seenBitmap.AsSpan().Clear();
            return;
        }
        for (long id = requestId; id > highestRequestId; id--)
            BitmapWordOf(id) &= ~BitMaskOf(id);
    }
}
