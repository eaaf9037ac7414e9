using System.Buffers;
using System.Collections;

namespace RaftKv.Etcd.Listening;

/// <summary>
/// Replaces each <c>:authority</c> that Kestrel would reject, in the header blocks (RFC 7541) of one connection. gRPC clients put their whole target
/// there, such as a URL, a list of endpoints or the path of a socket.
/// </summary>
/// <remarks>
/// The replacement has the same decoded length, so that the header tables of both sides stay in step. It consists of hyphens, which is no host's
/// name, so a host filter still refuses it.
/// </remarks>
internal sealed class AuthorityHeaderRewriter
{
    private const int StaticAuthorityIndex = 1;
    private const int FirstDynamicIndex = 62;

    // Enough for a header table of 64 KiB. Kestrel's default is 4 KiB.
    private const int TrackedEntriesMax = 2048;

    private const int StackBytesMax = 256;

    // A ring that tells which entries of the dynamic table are authorities. Indexes count from the newest entry, so evictions do not matter.
    private readonly BitArray _isAuthorityEntry = new(TrackedEntriesMax);
    private long _entryCount;

    /// <summary>Reads the connection's next header block.</summary>
    /// <returns>The repaired block. Null if it needs no repair, or if it is malformed, for which Kestrel closes the connection.</returns>
    public byte[]? Repair(ReadOnlySpan<byte> block)
    {
        ArrayBufferWriter<byte>? repaired = null;
        int copiedBytes = 0;
        for (int offset = 0; offset < block.Length;)
        {
            // An indexed field or a size update has no strings. A literal field may be added to the table.
            (int prefixBits, bool isLiteral, bool isAddedToTable) = block[offset] switch
            {
                >= 0x80 => (7, false, false),
                >= 0x40 => (6, true, true),
                >= 0x20 => (5, false, false),
                _ => (4, true, false),
            };
            if (!TryReadInteger(block, ref offset, prefixBits, out int index))
                return null;
            if (!isLiteral)
                continue;
            HpackString name = default;
            if (index == 0 && !TryReadString(block, ref offset, out name))
                return null;
            int valueOffset = offset;
            if (!TryReadString(block, ref offset, out HpackString value))
                return null;
            bool isAuthority = index == 0 ? IsAuthorityName(name) : IsAuthorityIndex(index);
            if (isAddedToTable)
                _isAuthorityEntry[(int)(_entryCount++ % TrackedEntriesMax)] = isAuthority;
            if (isAuthority && FindLengthIfRejected(value) is { } length)
            {
                (repaired ??= new()).Write(block[copiedBytes..valueOffset]);
                WriteReplacement(repaired, length);
                copiedBytes = offset;
            }
        }
        repaired?.Write(block[copiedBytes..]);
        return repaired?.WrittenSpan.ToArray();
    }

    private bool IsAuthorityIndex(int index)
    {
        int age = index - FirstDynamicIndex;
        return index == StaticAuthorityIndex
            || (age >= 0 && age < Math.Min(_entryCount, TrackedEntriesMax) && _isAuthorityEntry[(int)((_entryCount - 1 - age) % TrackedEntriesMax)]);
    }

    private static bool IsAuthorityName(HpackString name) =>
        name.Bytes.SequenceEqual(name.IsHuffmanCoded ? [0xB8, 0x3B, 0x53, 0x39, 0xEC, 0x32, 0x7D, 0x7F] : ":authority"u8);

    private static int? FindLengthIfRejected(HpackString authority)
    {
        if (!authority.IsHuffmanCoded)
            return KestrelHostValidator.IsValid(authority.Bytes) ? null : authority.Bytes.Length;
        int lengthMax = HpackHuffmanDecoder.DecodedLengthMax(authority.Bytes.Length);
        Span<byte> decoded = lengthMax <= StackBytesMax ? stackalloc byte[StackBytesMax] : new byte[lengthMax];
        int length = HpackHuffmanDecoder.Decode(authority.Bytes, decoded);
        return length < 0 || KestrelHostValidator.IsValid(decoded[..length]) ? null : length;
    }

    private static void WriteReplacement(ArrayBufferWriter<byte> block, int length)
    {
        block.Write([(byte)Math.Min(length, 0x7F)]);
        for (int rest = length - 0x7F; rest >= 0; rest = rest < 0x80 ? -1 : rest >> 7)
            block.Write([(byte)(rest < 0x80 ? rest : rest | 0x80)]);
        block.GetSpan(length)[..length].Fill((byte)'-');
        block.Advance(length);
    }

    private static bool TryReadString(ReadOnlySpan<byte> block, scoped ref int offset, out HpackString text)
    {
        text = default;
        int start = offset;
        if (!TryReadInteger(block, ref offset, 7, out int length) || length > block.Length - offset)
            return false;
        text = new HpackString { Bytes = block.Slice(offset, length), IsHuffmanCoded = block[start] >= 0x80 };
        offset += length;
        return true;
    }

    // Reads an integer (RFC 7541, section 5.1). Fails if it is truncated, or too large for a header.
    private static bool TryReadInteger(ReadOnlySpan<byte> block, ref int offset, int prefixBits, out int number)
    {
        number = 0;
        if (offset >= block.Length)
            return false;
        int prefixMax = (1 << prefixBits) - 1;
        number = block[offset++] & prefixMax;
        if (number < prefixMax)
            return true;
        for (int shift = 0; shift <= 21 && offset < block.Length; shift += 7)
        {
            byte nextByte = block[offset++];
            number += (nextByte & 0x7F) << shift;
            if (nextByte < 0x80)
                return true;
        }
        return false;
    }

    private readonly ref struct HpackString
    {
        public ReadOnlySpan<byte> Bytes { get; init; }

        public bool IsHuffmanCoded { get; init; }
    }
}
