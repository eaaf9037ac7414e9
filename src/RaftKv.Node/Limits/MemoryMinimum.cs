namespace RaftKv;

/// <summary>The minimum memory of a member, counted in pieces. A piece is the largest payload plus an allowance for smaller entries.</summary>
internal static class MemoryMinimum
{
    // The allowance for a message or batch of smaller entries that arrives with a payload.
    private const long SmallPiecesBytes = 1024 * 1024;

    // Enough pieces that the smallest share holds two, and each peer's queue holds one.
    private const int PiecesMin = 16;
    private const int PiecesPerPeer = 6;

    public static long Bytes(int payloadBytesMax, int peers) => Math.Max(PiecesMin, PiecesPerPeer * peers) * PieceBytes(payloadBytesMax);

    public static long PieceBytes(int payloadBytesMax) => payloadBytesMax + SmallPiecesBytes;
}
