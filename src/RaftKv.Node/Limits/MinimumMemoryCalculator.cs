namespace RaftKv;

/// <summary>The minimum memory of a member, counted in pieces. A piece is the largest payload plus an allowance for smaller entries.</summary>
internal static class MinimumMemoryCalculator
{
    // The allowance for a message or batch of smaller entries that arrives with a payload.
    private const long SmallEntriesAllowanceBytes = 1024 * 1024;

    // Enough pieces that the smallest share holds two, and each peer's queue holds one.
    private const int BatchCountMin = 16;
    private const int BatchesPerPeer = 6;

    public static long RequiredBytes(int payloadBytesMax, int peerCount) =>
        Math.Max(BatchCountMin, BatchesPerPeer * peerCount) * BatchBytesMax(payloadBytesMax);

    public static long BatchBytesMax(int payloadBytesMax) => payloadBytesMax + SmallEntriesAllowanceBytes;
}
