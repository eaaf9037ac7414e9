namespace RaftKv;

/// <summary>The least memory that a member needs, counted in pieces: the largest payload with the small things around it.</summary>
internal static class MemoryMinimum
{
    // What comes in one piece beside a payload: a message, or a batch, of smaller ones.
    private const long SmallPiecesBytes = 1024 * 1024;

    // How many such pieces the whole needs to have at least: two for the smallest share, and one for each peer.
    private const int PiecesMin = 16;
    private const int PiecesPerPeer = 6;

    public static long Bytes(int payloadBytesMax, int peers) => Math.Max(PiecesMin, PiecesPerPeer * peers) * PieceBytes(payloadBytesMax);

    public static long PieceBytes(int payloadBytesMax) => payloadBytesMax + SmallPiecesBytes;
}
