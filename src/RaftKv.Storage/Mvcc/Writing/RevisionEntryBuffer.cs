using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Buffers a batch's changes for the revisions tree. They are adjacent there, so one descent to the last leaf serves many. Only the writer uses this
/// class.
/// </summary>
internal sealed class RevisionEntryBuffer(TreeStore store)
{
    private const int ChangesMax = 512;
    private const int BytesMax = 1 << 20;

    private readonly TreeNodeEntry[] _entries = new TreeNodeEntry[ChangesMax];
    private readonly Change[] _changes = new Change[ChangesMax];
    private byte[] _bytes = new byte[4096];
    private int _count;
    private int _length;

    // The location of a change in the buffer: its revision and order, followed by its stored value.
    private readonly record struct Change(int Start, int ValueLength, bool IsOverflow);

    /// <summary>Discards the buffered changes, such as those of a batch that was rolled back.</summary>
    public void Clear() => _count = _length = 0;

    /// <summary>Adds a change that stores the version that it replaced. <see cref="RevisionEntry.CanEmbedPrevious"/> must be true for it.</summary>
    /// <inheritdoc cref="RevisionEntry.PutWithPrevious"/>
    public void Add(
        TreeTransaction transaction, (ChangeKind Kind, bool IsChainAnchor) change, ReadOnlySpan<byte> key, (long Revision, int SubRevision) position,
        ReadOnlySpan<byte> previousVersion, bool isOverflow)
    {
        int bytesMax = HistoryKeyCodec.SuffixBytes + RevisionEntry.HeaderBytesMax + key.Length + previousVersion.Length;
        if (_count == ChangesMax || _length + bytesMax > BytesMax)
            Flush(transaction);
        if (_length + bytesMax > _bytes.Length)
            Array.Resize(ref _bytes, Math.Max(_length + bytesMax, 2 * _bytes.Length));
        Span<byte> bytes = _bytes.AsSpan(_length);
        HistoryKeyCodec.WriteSuffix(bytes, position.Revision, position.SubRevision);
        int length = RevisionEntry.WriteWithPrevious(bytes[HistoryKeyCodec.SuffixBytes..], change, key, previousVersion);
        _changes[_count++] = new Change(_length, length, isOverflow);
        _length += HistoryKeyCodec.SuffixBytes + length;
    }

    /// <summary>Writes the buffered changes to the revisions tree.</summary>
    public unsafe void Flush(TreeTransaction transaction)
    {
        if (_count == 0)
            return;
        transaction.BeginChange(usesReserve: false);
        fixed (byte* bytes = _bytes)
        {
            for (int i = 0; i < _count; i++)
                _entries[i] = CreateEntry(bytes, _changes[i]);
            store.Writer.PutSortedEntries(transaction, MvccTreeId.Revisions, _entries.AsSpan(0, _count));
        }
        transaction.EndChange();
        Clear();
    }

    private static unsafe TreeNodeEntry CreateEntry(byte* bytes, Change change)
    {
        byte* value = bytes + change.Start + HistoryKeyCodec.SuffixBytes;
        int lengthAndFlag = change.ValueLength | (change.IsOverflow ? NodePage.OverflowFlag : 0);
        return TreeNodeEntry.FromBytes(bytes + change.Start, HistoryKeyCodec.SuffixBytes, null, value, change.ValueLength, lengthAndFlag);
    }
}
