namespace RaftKv;

/// <summary>The valid ranges of a store's options. The server keeps the options that it derives within these ranges.</summary>
internal static class StoreOptionLimits
{
    /// <summary>The smallest valid limit for the size of a request.</summary>
    public const int RequestBytesMin = 1024;

    /// <inheritdoc cref="RequestBytesMin"/>
    public const int RequestBytesMax = 16 * 1024 * 1024;

    /// <summary>The highest valid limit for the operations in a transaction.</summary>
    public const int TransactionOperationsMax = 10_000;

    /// <summary>The smallest valid quota.</summary>
    public const long StoreBytesMin = 1024 * 1024;

    /// <summary>The shortest valid retention time.</summary>
    public const long HistoryRetentionTicksMin = TimeSpan.TicksPerSecond;
}
