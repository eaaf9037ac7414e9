namespace RaftKv;

/// <summary>The bounds of a store's options. The server makes its options within them.</summary>
internal static class StoreLimits
{
    /// <summary>What may be set as the largest request.</summary>
    public const int RequestBytesMin = 1024;

    /// <inheritdoc cref="RequestBytesMin"/>
    public const int RequestBytesMax = 16 * 1024 * 1024;

    /// <summary>The most operations that may be allowed in a transaction.</summary>
    public const int TransactionOperationsMax = 10_000;

    /// <summary>The smallest bound on a store's size.</summary>
    public const long StoreBytesMin = 1024 * 1024;

    /// <summary>The shortest time for which history may be kept.</summary>
    public static TimeSpan HistoryTimeMin => TimeSpan.FromSeconds(1);
}
