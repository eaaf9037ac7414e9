namespace RaftKv.Storage.Trees;

/// <summary>The cost of replaying transactions after a crash, which is necessary for those that no checkpoint contains.</summary>
/// <param name="Bytes">Bytes of keys and values put.</param>
/// <param name="Pages">The checkpointed pages that puts replaced or read. A replay must read them again.</param>
internal readonly record struct ReplayCost(long Bytes, long Pages)
{
    // Measured: reading, checking and copying a page takes about as long as putting a quarter of its bytes in order.
    private const int PageCostDivisor = 4;

    public static ReplayCost operator +(ReplayCost left, ReplayCost right) => new(left.Bytes + right.Bytes, left.Pages + right.Pages);

    public static ReplayCost operator -(ReplayCost left, ReplayCost right) => new(left.Bytes - right.Bytes, left.Pages - right.Pages);

    /// <summary>Returns the total cost, in equivalent bytes of puts.</summary>
    public long InBytes(int pageSizeBytes) => Bytes + Pages * pageSizeBytes / PageCostDivisor;
}
