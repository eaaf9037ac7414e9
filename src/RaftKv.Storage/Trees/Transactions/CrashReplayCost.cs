namespace RaftKv.Storage.Trees;

/// <summary>The cost of replaying transactions after a crash, which is necessary for those that no checkpoint contains.</summary>
/// <param name="KeyAndValueBytesPut">Bytes of keys and values put.</param>
/// <param name="PagesToReread">The checkpointed pages that puts replaced or read. A replay must read them again.</param>
internal readonly record struct CrashReplayCost(long KeyAndValueBytesPut, long PagesToReread)
{
    // Measured: reading, checking and copying a page takes about as long as putting a quarter of its bytes in order.
    private const int PageCostDivisor = 4;

    public static CrashReplayCost operator +(CrashReplayCost left, CrashReplayCost right) =>
        new(left.KeyAndValueBytesPut + right.KeyAndValueBytesPut, left.PagesToReread + right.PagesToReread);

    public static CrashReplayCost operator -(CrashReplayCost left, CrashReplayCost right) =>
        new(left.KeyAndValueBytesPut - right.KeyAndValueBytesPut, left.PagesToReread - right.PagesToReread);

    /// <summary>Returns the total cost, in equivalent bytes of puts.</summary>
    public long ToEquivalentPutBytes(int pageSizeBytes) => KeyAndValueBytesPut + PagesToReread * pageSizeBytes / PageCostDivisor;
}
