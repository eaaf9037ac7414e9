namespace RaftKv.Node.Transport;

/// <summary>
/// The memory budget for the send queues of all peers. Each peer has an equal share, so a stalled peer does not affect the others. An empty queue
/// accepts a message that is larger than its share. Thread-safe.
/// </summary>
internal sealed class QueueBudget(long bytesMax)
{
    private long _used;
    private int _peers = 1;

    /// <summary>The approximate number of queued bytes.</summary>
    public long Used => Volatile.Read(ref _used);

    /// <summary>Sets the number of peers.</summary>
    public void SetPeerCount(int peers) => Volatile.Write(ref _peers, Math.Max(1, peers));

    /// <summary>Reserves bytes for a queue, unless that would exceed its share.</summary>
    /// <param name="queuedBytes">The bytes that the queue already holds.</param>
    /// <param name="bytes">The additional bytes.</param>
    public bool TryReserve(long queuedBytes, long bytes)
    {
        if (queuedBytes > 0 && queuedBytes + bytes > bytesMax / Volatile.Read(ref _peers))
            return false;
        Interlocked.Add(ref _used, bytes);
        return true;
    }

    public void Release(long bytes) => Interlocked.Add(ref _used, -bytes);
}
