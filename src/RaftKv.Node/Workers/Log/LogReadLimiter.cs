using RaftKv.Node.Limits;
using RaftKv.Node.Threads;

namespace RaftKv.Node.Workers;

/// <summary>
/// Limits the memory of log reads across all groups, by allowing only a few at a time. Half is for state machines, and half for peers, whose reads
/// keep their slots while they are throttled. Further reads wait.
/// </summary>
internal sealed class LogReadLimiter
{
    private const long BytesPerReadMax = 4 * 1024 * 1024;

    private readonly MemoryQuota _memoryQuota;

    // Never disposed of, because reads may outlive the host. The wait handles are not used, so nothing leaks.
    private readonly SemaphoreSlim _applyReadSlots;
    private readonly SemaphoreSlim _peerReadSlots;

    /// <summary>Divides a share of the memory budget among reads.</summary>
    /// <param name="memoryQuota">The share.</param>
    /// <param name="payloadBytesMax">The size of the largest entry, which one read may have to hold whole.</param>
    /// <param name="threads">The threads that read entries.</param>
    /// <param name="processorCount">How many reads can run in parallel.</param>
    public LogReadLimiter(MemoryQuota memoryQuota, int payloadBytesMax, Executor threads, int processorCount)
    {
        (_memoryQuota, Threads) = (memoryQuota, threads);
        BytesPerRead = Math.Min(BytesPerReadMax, memoryQuota.BytesMax / 2);
        int slotCount = (int)Math.Clamp(memoryQuota.BytesMax / 2 / Math.Max(BytesPerRead, payloadBytesMax), 1, processorCount);
        (_applyReadSlots, _peerReadSlots) = (new SemaphoreSlim(slotCount), new SemaphoreSlim(slotCount));
    }

    /// <summary>The threads that read entries.</summary>
    public Executor Threads { get; }

    /// <summary>The byte limit of one read. A read always returns at least one entry.</summary>
    public long BytesPerRead { get; }

    /// <summary>Completes when a read may begin.</summary>
    public Task AcquireReadSlotAsync(bool isForPeer) => GetSemaphore(isForPeer).WaitAsync();

    /// <summary>Accounts for the bytes that an admitted read holds.</summary>
    public void ReserveMemory(long bytes) => _memoryQuota.ReserveIgnoringLimit(bytes);

    /// <summary>Releases a read's bytes and its slot.</summary>
    public void ReleaseSlotAndMemory(bool isForPeer, long bytes)
    {
        _memoryQuota.Release(bytes);
        GetSemaphore(isForPeer).Release();
    }

    private SemaphoreSlim GetSemaphore(bool isForPeer) => isForPeer ? _peerReadSlots : _applyReadSlots;
}
