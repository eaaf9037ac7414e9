namespace RaftKv.Etcd.Listening;

/// <summary>Decodes the Huffman code of HPACK (RFC 7541, appendix B), as far as host names need it.</summary>
/// <remarks>The code is canonical: codes are assigned in the order of their lengths, so the number of codes of each length defines them.</remarks>
internal static class HpackHuffmanDecoder
{
    private const int CodeBitsMin = 5;

    // The index is the length in bits.
    private static ReadOnlySpan<byte> CodeCounts =>
        [0, 0, 0, 0, 0, 10, 26, 32, 6, 0, 5, 3, 2, 6, 2, 3, 0, 0, 0, 3, 8, 13, 26, 29, 12, 4, 15, 19, 29, 0, 4];

    // The symbols with codes of up to 13 bits, in the order of their codes.
    private static ReadOnlySpan<byte> ShortSymbols =>
        "012aceiost %-./3456789=A_bdfghlmnpru:BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz&*,;XZ!\"()?'+|#>\0$@[]~"u8;

    public static int DecodedLengthMax(int codedLength) => codedLength * 8 / CodeBitsMin;

    /// <summary>Decodes a string. A symbol with a longer code, which no valid host has, becomes a zero byte.</summary>
    /// <returns>The decoded length, or -1 if the string is malformed.</returns>
    public static int Decode(ReadOnlySpan<byte> coded, Span<byte> destination)
    {
        const int EndOfStringRank = 256;
        (int length, int code, int codeBits, int firstCode, int firstRank) = (0, 0, 0, 0, 0);
        for (int bit = 0; bit < 8 * coded.Length; bit++)
        {
            code = (code << 1) | ((coded[bit / 8] >> (7 - (bit % 8))) & 1);
            int count = CodeCounts[++codeBits];
            if (code - firstCode >= count)
            {
                (firstCode, firstRank) = ((firstCode + count) << 1, firstRank + count);
                continue;
            }
            int rank = firstRank + code - firstCode;
            if (rank == EndOfStringRank)
                return -1;
            destination[length++] = rank < ShortSymbols.Length ? ShortSymbols[rank] : (byte)0;
            (code, codeBits, firstCode, firstRank) = (0, 0, 0, 0);
        }
        // The padding is up to seven 1 bits.
        return codeBits < 8 && code == (1 << codeBits) - 1 ? length : -1;
    }
}
