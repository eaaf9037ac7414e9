using System.Runtime.InteropServices;
using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>The page that a bulk load is filling on one level: its entries and their bytes.</summary>
internal sealed unsafe class BulkLoadPageBuffer(int level, int pageSizeBytes) : IDisposable
{
    // The buffer's size in pages. Keys need more room here, because their common prefix is not removed. A full buffer ends the page early.
    private const int BufferPages = 16;

    private readonly TreeNodeEntry[] _entries = new TreeNodeEntry[pageSizeBytes / NodePage.SlotBytes];
    private readonly byte* _buffer = (byte*)NativeMemory.Alloc((nuint)(BufferPages * pageSizeBytes));
    private readonly int _cellHeaderBytes = level == 0 ? NodePage.LeafCellHeaderBytes : 0;
    private int _count;
    private int _usedBufferBytes;
    private int _usedPageBytes = NodePage.HeaderBytes;

    public ReadOnlySpan<TreeNodeEntry> Entries => _entries.AsSpan(0, _count);

    /// <summary>
    /// The first entry, including its key's run reference. A branch does not store its first key, so that key moves up to the parent.
    /// </summary>
    public TreeNodeEntry FirstEntry => _entries[0];

    /// <summary>Appends an entry. Returns false if the page is full.</summary>
    /// <param name="key">The inline part of the key.</param>
    /// <param name="keyOverflowReference">The reference to the key's overflow run, or empty.</param>
    /// <param name="payload">Value, or child and summary.</param>
    /// <param name="lengthAndFlag">Length of the value with the run flag; 0 in a branch.</param>
    public bool TryAdd(ReadOnlySpan<byte> key, ReadOnlySpan<byte> keyOverflowReference, ReadOnlySpan<byte> payload, int lengthAndFlag)
    {
        int length = key.Length + keyOverflowReference.Length + payload.Length;
        if (_count == _entries.Length || _usedBufferBytes + length > BufferPages * pageSizeBytes)
            return false;
        byte* destination = _buffer + _usedBufferBytes;
        key.CopyTo(new Span<byte>(destination, key.Length));
        keyOverflowReference.CopyTo(new Span<byte>(destination + key.Length, keyOverflowReference.Length));
        payload.CopyTo(new Span<byte>(destination + key.Length + keyOverflowReference.Length, payload.Length));
        byte* overflowPointer = keyOverflowReference.IsEmpty ? null : destination + key.Length;
        _entries[_count] = TreeNodeEntry.FromBytes(
            destination, key.Length, overflowPointer, destination + key.Length + keyOverflowReference.Length, payload.Length, lengthAndFlag);
        int pageBytesWithEntry = _usedPageBytes + NodePage.SlotBytes + _cellHeaderBytes + length;
        // The common prefix is stored once, so the entries may fit even if their sum exceeds a page.
        if (pageBytesWithEntry > pageSizeBytes && NodePageBuilder.MeasurePageBytes(_entries.AsSpan(0, _count + 1), level == 0) > pageSizeBytes)
            return false;
        _count++;
        _usedBufferBytes += length;
        _usedPageBytes = pageBytesWithEntry;
        return true;
    }

    public void Clear()
    {
        _count = 0;
        _usedBufferBytes = 0;
        _usedPageBytes = NodePage.HeaderBytes;
    }

    public void Dispose() => NativeMemory.Free(_buffer);
}
