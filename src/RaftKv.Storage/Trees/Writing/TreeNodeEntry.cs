using System.Runtime.CompilerServices;
using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>Points to one key and its payload, in a page or in the caller's memory. Used while pages are rebuilt.</summary>
internal readonly unsafe struct TreeNodeEntry
{
    private readonly byte* _prefix;
    private readonly byte* _suffix;
    private readonly byte* _overflow;
    private readonly byte* _payload;
    private readonly int _prefixLength;
    private readonly int _suffixLength;

    private TreeNodeEntry(
        byte* prefix, int prefixLength, byte* suffix, int suffixLength, byte* overflow, byte* payload, int payloadLength, int lengthAndFlag)
    {
        _prefix = prefix;
        _prefixLength = prefixLength;
        _suffix = suffix;
        _suffixLength = suffixLength;
        _overflow = overflow;
        _payload = payload;
        PayloadLength = payloadLength;
        ValueLengthAndFlag = lengthAndFlag;
    }

    /// <summary>Leaf: bytes of the value. Branch: the child pointer and its summary.</summary>
    public int PayloadLength { get; }

    /// <summary>Leaf: value length with the run flag. Branch: 0.</summary>
    public int ValueLengthAndFlag { get; }

    /// <summary>Bytes of the key that are in the cell or its page's prefix: all of it, or the beginning of a long one.</summary>
    public int InlineLength => _prefixLength + _suffixLength;

    /// <summary>Whether the key continues in an overflow run.</summary>
    public bool IsLongKey => _overflow != null;

    /// <summary>The inline part of the key after the page's prefix. For a short key created from bytes, this is the whole key.</summary>
    public ReadOnlySpan<byte> Suffix => new(_suffix, _suffixLength);

    public ReadOnlySpan<byte> Payload => new(_payload, PayloadLength);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static TreeNodeEntry FromPage(NodePage page, int index)
    {
        byte* cell = page.Start + page.CellOffset(index);
        byte* suffix = cell + page.CellHeaderBytes;
        int suffixLength = page.SuffixLength(index);
        byte* overflow = page.IsLongKey(index) ? suffix + suffixLength : null;
        if (!page.IsLeaf)
        {
            int prefixLength = index == 0 ? 0 : page.PrefixLength;
            return new TreeNodeEntry(
                page.Start + page.PrefixOffset, prefixLength, suffix, suffixLength, overflow, cell, NodePage.BranchCellHeaderBytes, 0);
        }
        int lengthAndFlag = page.ValueLengthAndFlag(index);
        byte* value = suffix + suffixLength + (overflow == null ? 0 : OverflowReference.SizeBytes);
        return new TreeNodeEntry(page.Start
            + page.PrefixOffset, page.PrefixLength, suffix, suffixLength, overflow, value, lengthAndFlag & ~NodePage.OverflowFlag, lengthAndFlag);
    }

    /// <summary>Creates an entry from pinned bytes. For a long key, <paramref name="overflow"/> points to its run reference.</summary>
    public static TreeNodeEntry FromBytes(byte* key, int inlineLength, byte* overflow, byte* payload, int payloadLength, int lengthAndFlag)
        => new(null, 0, key, inlineLength, overflow, payload, payloadLength, lengthAndFlag);

    /// <summary>Returns an entry with this entry's child and another entry's key.</summary>
    public TreeNodeEntry WithKey(in TreeNodeEntry key)
        => new(key._prefix, key._prefixLength, key._suffix, key._suffixLength, key._overflow, _payload, PayloadLength, ValueLengthAndFlag);

    /// <summary>Bytes that the key takes in the cell of a page whose prefix has <paramref name="prefixLength"/> bytes.</summary>
    public int StoredKeyLength(int prefixLength) => InlineLength - prefixLength + (IsLongKey ? OverflowReference.SizeBytes : 0);

    /// <summary>Copies the first bytes of the key.</summary>
    public void CopyKey(byte* destination, int length)
    {
        int bytesFromPrefix = Math.Min(length, _prefixLength);
        Buffer.MemoryCopy(_prefix, destination, bytesFromPrefix, bytesFromPrefix);
        Buffer.MemoryCopy(_suffix, destination + bytesFromPrefix, length - bytesFromPrefix, length - bytesFromPrefix);
    }

    /// <summary>Copies the key's inline bytes from offset <paramref name="bytesToSkip"/>, and its run reference.</summary>
    /// <returns>
    /// The key bytes. The span points to the source if possible, because reading bytes that were just written in pieces stalls the CPU.
    /// </returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<byte> CopyStoredKey(int bytesToSkip, byte* destination)
    {
        if (bytesToSkip < _prefixLength || IsLongKey)
        {
            CopyStoredParts(bytesToSkip, destination);
            return new ReadOnlySpan<byte>(destination, InlineLength - bytesToSkip);
        }
        SmallMemoryCopier.Copy(_suffix + bytesToSkip - _prefixLength, destination, InlineLength - bytesToSkip);
        return new ReadOnlySpan<byte>(_suffix + bytesToSkip - _prefixLength, InlineLength - bytesToSkip);
    }

    /// <summary>Copies the payload.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void CopyPayload(byte* destination) => SmallMemoryCopier.Copy(_payload, destination, PayloadLength);

    private void CopyStoredParts(int bytesToSkip, byte* destination)
    {
        int bytesFromPrefix = Math.Max(0, _prefixLength - bytesToSkip);
        int suffixBytesToSkip = Math.Max(0, bytesToSkip - _prefixLength);
        Buffer.MemoryCopy(_prefix + bytesToSkip, destination, bytesFromPrefix, bytesFromPrefix);
        Buffer.MemoryCopy(
            _suffix + suffixBytesToSkip, destination + bytesFromPrefix, _suffixLength - suffixBytesToSkip, _suffixLength - suffixBytesToSkip);
        if (IsLongKey)
            Buffer.MemoryCopy(_overflow, destination + InlineLength - bytesToSkip, OverflowReference.SizeBytes, OverflowReference.SizeBytes);
    }

    /// <summary>The whole key, read from its run when it is long.</summary>
    public byte[] CopyWholeKey(PageFile file)
    {
        OverflowReference overflow = IsLongKey
            ? OverflowReference.ReadFromEnd(new ReadOnlySpan<byte>(_overflow, OverflowReference.SizeBytes))
            : default;
        var key = new byte[InlineLength + overflow.Length];
        fixed (byte* keyPointer = key)
            CopyKey(keyPointer, InlineLength);
        if (IsLongKey)
            file.ReadOverflow(overflow, key.AsSpan(InlineLength));
        return key;
    }

    public byte KeyByte(int index) => index < _prefixLength ? _prefix[index] : _suffix[index - _prefixLength];

    /// <summary>Returns the length of the common prefix of two keys' inline parts.</summary>
    public static int CommonPrefixLength(in TreeNodeEntry left, in TreeNodeEntry right)
    {
        if ((left._prefixLength | right._prefixLength) == 0)
            return left.Suffix.CommonPrefixLength(right.Suffix);
        int shorterLength = Math.Min(left.InlineLength, right.InlineLength);
        int start = left._prefix == right._prefix ? Math.Min(shorterLength, Math.Min(left._prefixLength, right._prefixLength)) : 0;
        for (int i = start; i < shorterLength; i++)
        {
            if (left.KeyByte(i) != right.KeyByte(i))
                return i;
        }
        return shorterLength;
    }
}
