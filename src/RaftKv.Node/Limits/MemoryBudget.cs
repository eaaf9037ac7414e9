namespace RaftKv.Node.Limits;

/// <summary>A host's memory budget for requests, messages and entries across all groups and peers, divided into shares by purpose.</summary>
/// <remarks>
/// No holder of one share ever waits for another share, so they cannot deadlock. When a share is exhausted, requests are rejected, messages to peers
/// are dropped, and entries that the disk cannot keep up with are rejected or treated as lost.
/// <para>Every remaining wait ends on its own. A connection waits for the loop, which never blocks. A page of committed entries waits for its own
/// state machine, or for other state machines while its group already has a page. A read waits for other reads.</para>
/// <para>Durable entries that wait to be applied hold no memory beyond their group's share, because they are read back from the log. So a stuck state
/// machine, a lost peer or a lost quorum holds a bounded amount of memory, however long it lasts.</para>
/// </remarks>
internal sealed class MemoryBudget
{
    // The shares are sixteenths of the budget.
    private const int ShareDenominator = 16;

    /// <summary>Divides a budget.</summary>
    /// <param name="bytesMax">The budget.</param>
    /// <param name="payloadBytesMax">The longest payload.</param>
    public MemoryBudget(long bytesMax, int payloadBytesMax)
    {
        long shareUnitBytes = bytesMax / ShareDenominator;
        RequestQuota = new MemoryQuota(4 * shareUnitBytes);
        SendQueuesBytesMax = 3 * shareUnitBytes;
        ReceivedMessageQuota = new MemoryQuota(2 * shareUnitBytes);
        LogReadQuota = new MemoryQuota(2 * shareUnitBytes);
        EntryLimiter = new EntryMemoryLimiter(
            cachedBytesMax: 3 * shareUnitBytes, unwrittenBytesMax: 2 * shareUnitBytes, MinimumMemoryCalculator.BatchBytesMax(payloadBytesMax));
    }

    /// <summary>Pending requests: proposals with their commands, and reads.</summary>
    public MemoryQuota RequestQuota { get; }

    /// <summary>The limit for the peers' send queues.</summary>
    public long SendQueuesBytesMax { get; }

    /// <summary>Messages that were received and not yet handled.</summary>
    public MemoryQuota ReceivedMessageQuota { get; }

    /// <summary>Entries that are being read from the log.</summary>
    public MemoryQuota LogReadQuota { get; }

    /// <summary>Entries that the groups' cores hold.</summary>
    public EntryMemoryLimiter EntryLimiter { get; }

    /// <summary>Returns the smallest budget in which every share can hold the largest payload.</summary>
    public static long MinimumBytes(int payloadBytesMax, int peerCount) => MinimumMemoryCalculator.RequiredBytes(payloadBytesMax, peerCount);
}
