using System.Runtime.CompilerServices;
using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>Points to one key and its payload, in a page or in the caller's memory. Used while pages are rebuilt.</summary>
internal readonly unsafe struct TreeNodeEntry
{
    private readonly byte* _keyPrefix;
    private readonly byte* _keySuffix;
    private readonly byte* _keyOverflowReference;
    private readonly byte* _payload;
    private readonly int _keyPrefixLength;
    private readonly int _keySuffixLength;

    private TreeNodeEntry(
        byte* prefix, int prefixLength, byte* suffix, int suffixLength, byte* overflow, byte* payload, int payloadLength, int lengthAndFlag)
    {
        _keyPrefix = prefix;
        _keyPrefixLength = prefixLength;
        _keySuffix = suffix;
        _keySuffixLength = suffixLength;
        _keyOverflowReference = overflow;
        _payload = payload;
        PayloadLength = payloadLength;
        ValueLengthAndFlag = lengthAndFlag;
    }

    /// <summary>Leaf: bytes of the value. Branch: the child pointer and its summary.</summary>
    public int PayloadLength { get; }

    /// <summary>Leaf: value length with the run flag. Branch: 0.</summary>
    public int ValueLengthAndFlag { get; }

    /// <summary>Bytes of the key that are in the cell or its page's prefix: all of it, or the beginning of a long one.</summary>
    public int InlineKeyLength => _keyPrefixLength + _keySuffixLength;

    /// <summary>Whether the key continues in an overflow run.</summary>
    public bool IsLongKey => _keyOverflowReference != null;

    /// <summary>The inline part of the key after the page's prefix. For a short key created from bytes, this is the whole key.</summary>
    public ReadOnlySpan<byte> InlineKeySuffix => new(_keySuffix, _keySuffixLength);

    public ReadOnlySpan<byte> Payload => new(_payload, PayloadLength);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static TreeNodeEntry FromPage(NodePage page, int index)
    {
        byte* cell = page.StartAddress + page.CellOffset(index);
        byte* suffix = cell + page.CellHeaderBytes;
        int suffixLength = page.InlineKeySuffixLength(index);
        byte* overflow = page.IsLongKey(index) ? suffix + suffixLength : null;
        if (!page.IsLeaf)
        {
            int prefixLength = index == 0 ? 0 : page.PrefixLength;
            return new TreeNodeEntry(
                page.StartAddress + page.PrefixOffset, prefixLength, suffix, suffixLength, overflow, cell, NodePage.BranchCellHeaderBytes, 0);
        }
        int lengthAndFlag = page.ValueLengthAndFlag(index);
        byte* value = suffix + suffixLength + (overflow == null ? 0 : OverflowReference.SizeBytes);
        return new TreeNodeEntry(page.StartAddress
            + page.PrefixOffset, page.PrefixLength, suffix, suffixLength, overflow, value, lengthAndFlag & ~NodePage.ValueOverflowFlag,
            lengthAndFlag);
    }

    /// <summary>Creates an entry from pinned bytes. For a long key, <paramref name="overflow"/> points to its run reference.</summary>
    public static TreeNodeEntry FromBytes(byte* key, int inlineLength, byte* overflow, byte* payload, int payloadLength, int lengthAndFlag)
        => new(null, 0, key, inlineLength, overflow, payload, payloadLength, lengthAndFlag);

    /// <summary>Returns an entry with this entry's child and another entry's key.</summary>
    public TreeNodeEntry WithKeyOf(in TreeNodeEntry keySource)
        => new(keySource._keyPrefix, keySource._keyPrefixLength, keySource._keySuffix, keySource._keySuffixLength, keySource._keyOverflowReference,
            _payload, PayloadLength,
            ValueLengthAndFlag);

    /// <summary>Bytes that the key takes in the cell of a page whose prefix has <paramref name="prefixLength"/> bytes.</summary>
    public int StoredKeyLength(int prefixLength) => InlineKeyLength - prefixLength + (IsLongKey ? OverflowReference.SizeBytes : 0);

    /// <summary>Copies the first bytes of the key.</summary>
    public void CopyKey(byte* destination, int length)
    {
        int bytesFromPrefix = Math.Min(length, _keyPrefixLength);
        Buffer.MemoryCopy(_keyPrefix, destination, bytesFromPrefix, bytesFromPrefix);
        Buffer.MemoryCopy(_keySuffix, destination + bytesFromPrefix, length - bytesFromPrefix, length - bytesFromPrefix);
    }

    /// <summary>Copies the key's inline bytes from offset <paramref name="bytesToSkip"/>, and its run reference.</summary>
    /// <returns>
    /// The key bytes. The span points to the source if possible, because reading bytes that were just written in pieces stalls the CPU.
    /// </returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ReadOnlySpan<byte> CopyStoredKey(int bytesToSkip, byte* destination)
    {
        if (bytesToSkip < _keyPrefixLength || IsLongKey)
        {
            CopyStoredKeyParts(bytesToSkip, destination);
            return new ReadOnlySpan<byte>(destination, InlineKeyLength - bytesToSkip);
        }
        SmallMemoryCopier.Copy(_keySuffix + bytesToSkip - _keyPrefixLength, destination, InlineKeyLength - bytesToSkip);
        return new ReadOnlySpan<byte>(_keySuffix + bytesToSkip - _keyPrefixLength, InlineKeyLength - bytesToSkip);
    }

    /// <summary>Copies the payload.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void CopyPayload(byte* destination) => SmallMemoryCopier.Copy(_payload, destination, PayloadLength);

    private void CopyStoredKeyParts(int bytesToSkip, byte* destination)
    {
        int bytesFromPrefix = Math.Max(0, _keyPrefixLength - bytesToSkip);
        int suffixBytesToSkip = Math.Max(0, bytesToSkip - _keyPrefixLength);
        Buffer.MemoryCopy(_keyPrefix + bytesToSkip, destination, bytesFromPrefix, bytesFromPrefix);
        Buffer.MemoryCopy(
            _keySuffix + suffixBytesToSkip, destination + bytesFromPrefix, _keySuffixLength - suffixBytesToSkip,
            _keySuffixLength - suffixBytesToSkip);
        if (IsLongKey)
            Buffer.MemoryCopy(
                _keyOverflowReference, destination + InlineKeyLength - bytesToSkip, OverflowReference.SizeBytes, OverflowReference.SizeBytes);
    }

    /// <summary>The whole key, read from its run when it is long.</summary>
    public byte[] CopyWholeKey(PageFile file)
    {
        OverflowReference overflow = IsLongKey
            ? OverflowReference.ReadFromEnd(new ReadOnlySpan<byte>(_keyOverflowReference, OverflowReference.SizeBytes))
            : default;
        var key = new byte[InlineKeyLength + overflow.Length];
        fixed (byte* keyPointer = key)
            CopyKey(keyPointer, InlineKeyLength);
        if (IsLongKey)
            file.ReadOverflow(overflow, key.AsSpan(InlineKeyLength));
        return key;
    }

    /// <summary>Whether the key's inline part starts with some bytes.</summary>
    public bool StartsWith(ReadOnlySpan<byte> bytes)
    {
        fixed (byte* start = bytes)
            return CommonPrefixLength(this, FromBytes(start, bytes.Length, null, null, 0, 0)) == bytes.Length;
    }

    /// <summary>Returns the length of the common prefix of two keys' inline parts.</summary>
    public static int CommonPrefixLength(in TreeNodeEntry left, in TreeNodeEntry right)
    {
        if ((left._keyPrefixLength | right._keyPrefixLength) == 0)
            return left.InlineKeySuffix.CommonPrefixLength(right.InlineKeySuffix);
        int shorterLength = Math.Min(left.InlineKeyLength, right.InlineKeyLength);
        for (int length = 0; length < shorterLength;)
        {
            ReadOnlySpan<byte> leftBytes = left.ContiguousKeyBytesFrom(length);
            ReadOnlySpan<byte> rightBytes = right.ContiguousKeyBytesFrom(length);
            int equalCount = leftBytes.CommonPrefixLength(rightBytes);
            length += equalCount;
            if (equalCount < Math.Min(leftBytes.Length, rightBytes.Length))
                return length;
        }
        return shorterLength;
    }

    private ReadOnlySpan<byte> ContiguousKeyBytesFrom(int index) =>
        index < _keyPrefixLength ? new(_keyPrefix + index, _keyPrefixLength - index) : InlineKeySuffix[(index - _keyPrefixLength)..];
}
