namespace RaftKv.Node.Transport;

/// <summary>
/// The memory budget for the send queues of all peers. Each peer has an equal share, so a stalled peer does not affect the others. An empty queue
/// accepts a message that is larger than its share. Thread-safe.
/// </summary>
internal sealed class SendQueueMemoryLimiter(long bytesMax)
{
    private long _usedBytes;
    private int _peerCount = 1;

    /// <summary>The approximate number of queued bytes.</summary>
    public long UsedBytes => Volatile.Read(ref _usedBytes);

    /// <summary>Sets the number of peers.</summary>
    public void SetPeerCount(int peerCount) => Volatile.Write(ref _peerCount, Math.Max(1, peerCount));

    /// <summary>Reserves bytes for a queue, unless that would exceed its share.</summary>
    /// <param name="queuedBytes">The bytes that the queue already holds.</param>
    /// <param name="additionalBytes">The additional bytes.</param>
    public bool TryReserve(long queuedBytes, long additionalBytes)
    {
        if (queuedBytes > 0 && queuedBytes + additionalBytes > bytesMax / Volatile.Read(ref _peerCount))
            return false;
        Interlocked.Add(ref _usedBytes, additionalBytes);
        return true;
    }

    public void Release(long bytes) => Interlocked.Add(ref _usedBytes, -bytes);
}
