using System.Buffers.Binary;

namespace RaftKv.Etcd.Listening;

/// <summary>
/// Repairs the <c>:authority</c> header of etcd 3.4 clients. They send a URL (<c>http://10.0.0.1:2379</c>) instead of a host name, which HTTP/2
/// servers reject. The repair preserves the header's length, both compressed and uncompressed, so that the HPACK tables of both sides stay in sync.
/// </summary>
internal static class AuthorityHeaderRewriter
{
    private const int AuthorityHpackTableIndex = 1;

    // The Huffman codes (RFC 7541, appendix B) of "http://" and "https://", and of their equally long replacements "httpx--" and "httpsx--".
    private const int HttpHuffmanBitCount = 41;
    private const int HttpsHuffmanBitCount = 46;
    private const ulong HttpHuffmanCode = 0b100111_01001_01001_101011_1011100_011000_011000;
    private const ulong HttpReplacementHuffmanCode = 0b100111_01001_01001_101011_1111001_010110_010110;
    private const ulong HttpsHuffmanCode = 0b100111_01001_01001_101011_01000_1011100_011000_011000;
    private const ulong HttpsReplacementHuffmanCode = 0b100111_01001_01001_101011_01000_1111001_010110_010110;

    /// <summary>Repairs the host in a header block. Returns false if it needs no repair, or if the block is malformed.</summary>
    public static bool TryRepair(Span<byte> block)
    {
        int offset = 0;
        while (offset < block.Length)
        {
            byte firstByte = block[offset];
            if (firstByte >= 0x80)
            {
                if (ReadHpackInteger(block, ref offset, 7) < 0)
                    return false;
                continue;
            }
            if (firstByte is >= 0x20 and < 0x40)
            {
                if (ReadHpackInteger(block, ref offset, 5) < 0)
                    return false;
                continue;
            }
            int nameIndex = ReadHpackInteger(block, ref offset, firstByte >= 0x40 ? 6 : 4);
            if (nameIndex < 0 || (nameIndex == 0 && ReadHpackString(block, ref offset, out _).IsEmpty))
                return false;
            Span<byte> value = ReadHpackString(block, ref offset, out bool isHuffmanEncoded);
            if (nameIndex == AuthorityHpackTableIndex)
                return isHuffmanEncoded ? TryRepairHuffmanHost(value) : TryRepairLiteralHost(value);
        }
        return false;
    }

    private static bool TryRepairLiteralHost(Span<byte> host)
    {
        int schemeLength = host.StartsWith("http://"u8) ? 4 : host.StartsWith("https://"u8) ? 5 : 0;
        if (schemeLength == 0)
            return false;
        "x--"u8.CopyTo(host[schemeLength..]);
        return true;
    }

    private static bool TryRepairHuffmanHost(Span<byte> host)
    {
        if (host.Length < sizeof(ulong))
            return false;
        ulong leadingBits = BinaryPrimitives.ReadUInt64BigEndian(host);
        ulong xorMask = (leadingBits >> (64 - HttpHuffmanBitCount)) == HttpHuffmanCode
            ? (HttpHuffmanCode ^ HttpReplacementHuffmanCode) << (64 - HttpHuffmanBitCount)
            : (leadingBits >> (64 - HttpsHuffmanBitCount)) == HttpsHuffmanCode
                ? (HttpsHuffmanCode ^ HttpsReplacementHuffmanCode) << (64 - HttpsHuffmanBitCount)
                : 0;
        BinaryPrimitives.WriteUInt64BigEndian(host, leadingBits ^ xorMask);
        return xorMask != 0;
    }

    private static Span<byte> ReadHpackString(Span<byte> block, ref int offset, out bool isHuffmanEncoded)
    {
        isHuffmanEncoded = offset < block.Length && block[offset] >= 0x80;
        int length = ReadHpackInteger(block, ref offset, 7);
        if (length < 0 || length > block.Length - offset)
        {
            offset = block.Length;
            return [];
        }
        offset += length;
        return block.Slice(offset - length, length);
    }

    // Reads an HPACK integer (RFC 7541, section 5.1). Returns -1 if it is truncated or too large for a header.
    private static int ReadHpackInteger(ReadOnlySpan<byte> block, ref int offset, int prefixBits)
    {
        if (offset >= block.Length)
            return -1;
        int prefixMax = (1 << prefixBits) - 1;
        int number = block[offset++] & prefixMax;
        if (number < prefixMax)
            return number;
        for (int shift = 0; shift <= 14 && offset < block.Length; shift += 7)
        {
            byte nextByte = block[offset++];
            number += (nextByte & 0x7F) << shift;
            if (nextByte < 0x80)
                return number;
        }
        return -1;
    }
}
