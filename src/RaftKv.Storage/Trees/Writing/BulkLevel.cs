using System.Runtime.InteropServices;
using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>The page that a bulk load is filling on one level: its entries and their bytes.</summary>
internal sealed unsafe class BulkLevel(int level, int pageSizeBytes) : IDisposable
{
    // The buffer's size in pages. Keys need more room here, because their common prefix is not removed. A full buffer ends the page early.
    private const int BufferPages = 16;

    private readonly NodeEntry[] _entries = new NodeEntry[pageSizeBytes / NodePage.SlotBytes];
    private readonly byte* _buffer = (byte*)NativeMemory.Alloc((nuint)(BufferPages * pageSizeBytes));
    private readonly int _cellHeaderBytes = level == 0 ? NodePage.LeafCellBytes : 0;
    private int _count;
    private int _used;
    private int _bytes = NodePage.HeaderBytes;

    public ReadOnlySpan<NodeEntry> Entries => _entries.AsSpan(0, _count);

    /// <summary>
    /// The first entry, including its key's run reference. A branch does not store its first key, so that key moves up to the parent.
    /// </summary>
    public NodeEntry First => _entries[0];

    /// <summary>Appends an entry. Returns false if the page is full.</summary>
    /// <param name="key">The inline part of the key.</param>
    /// <param name="run">The reference to the key's overflow run, or empty.</param>
    /// <param name="payload">Value, or child and summary.</param>
    /// <param name="info">Length of the value with the run flag; 0 in a branch.</param>
    public bool TryAdd(ReadOnlySpan<byte> key, ReadOnlySpan<byte> run, ReadOnlySpan<byte> payload, int info)
    {
        int length = key.Length + run.Length + payload.Length;
        if (_count == _entries.Length || _used + length > BufferPages * pageSizeBytes)
            return false;
        byte* at = _buffer + _used;
        key.CopyTo(new Span<byte>(at, key.Length));
        run.CopyTo(new Span<byte>(at + key.Length, run.Length));
        payload.CopyTo(new Span<byte>(at + key.Length + run.Length, payload.Length));
        byte* runAt = run.IsEmpty ? null : at + key.Length;
        _entries[_count] = NodeEntry.FromBytes(at, key.Length, runAt, at + key.Length + run.Length, payload.Length, info);
        int bytes = _bytes + NodePage.SlotBytes + _cellHeaderBytes + length;
        // The common prefix is stored once, so the entries may fit even if their sum exceeds a page.
        if (bytes > pageSizeBytes && NodeBuilder.Measure(_entries.AsSpan(0, _count + 1), level == 0) > pageSizeBytes)
            return false;
        _count++;
        _used += length;
        _bytes = bytes;
        return true;
    }

    public void Clear()
    {
        _count = 0;
        _used = 0;
        _bytes = NodePage.HeaderBytes;
    }

    public void Dispose() => NativeMemory.Free(_buffer);
}
