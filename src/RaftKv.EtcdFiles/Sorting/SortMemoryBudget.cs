namespace RaftKv.EtcdFiles.Sorting;

/// <summary>The memory budget that concurrent sorters share for their sorted runs. Thread-safe.</summary>
/// <param name="bytesMax">The size of the budget.</param>
internal sealed class SortMemoryBudget(long bytesMax)
{
    private const int MachineMemoryDivisor = 4;

    private long _usedBytes;

    /// <summary>The budget of this process: a quarter of the machine's or the container's memory.</summary>
    public static SortMemoryBudget Shared { get; } = new(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / MachineMemoryDivisor);

    /// <summary>Takes memory from the budget, if enough is left.</summary>
    public bool TryReserve(long bytes)
    {
        if (Interlocked.Add(ref _usedBytes, bytes) <= bytesMax)
            return true;
        Release(bytes);
        return false;
    }

    /// <summary>Returns memory to the budget.</summary>
    public void Release(long bytes) => Interlocked.Add(ref _usedBytes, -bytes);
}
