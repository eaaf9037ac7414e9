using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Buffers a batch's changes for the revisions tree. They are adjacent there, so one descent to the last leaf serves many. Only the writer uses this
/// class.
/// </summary>
internal sealed class RevisionsTreeWriteBuffer(TreeStore store)
{
    private const int ChangesMax = 512;
    private const int BytesMax = 1 << 20;

    private readonly TreeNodeEntry[] _entries = new TreeNodeEntry[ChangesMax];
    private readonly ChangeLocation[] _changes = new ChangeLocation[ChangesMax];
    private byte[] _encodedChanges = new byte[4096];
    private int _changeCount;
    private int _usedBytes;

    // The location of a change in the buffer: its revision and order, followed by its stored value.
    private readonly record struct ChangeLocation(int Start, int ValueLength, bool IsOverflow);

    /// <summary>Discards the buffered changes, such as those of a batch that was rolled back.</summary>
    public void Clear() => _changeCount = _usedBytes = 0;

    /// <summary>
    /// Adds a change that stores the version that it replaced. <see cref="RevisionsTreeEntry.CanEmbedPrevious"/> must be true for it.
    /// </summary>
    /// <inheritdoc cref="RevisionsTreeEntry.PutWithPrevious"/>
    public void Add(
        TreeTransaction transaction, (ChangeKind Kind, bool IsChainAnchor) change, ReadOnlySpan<byte> key, (long Revision, int SubRevision) position,
        ReadOnlySpan<byte> previousVersion, bool isOverflow)
    {
        int bytesMax = HistoryKeyCodec.RevisionSuffixBytes + RevisionsTreeEntry.HeaderBytesMax + key.Length + previousVersion.Length;
        if (_changeCount == ChangesMax || _usedBytes + bytesMax > BytesMax)
            Flush(transaction);
        if (_usedBytes + bytesMax > _encodedChanges.Length)
            Array.Resize(ref _encodedChanges, Math.Max(_usedBytes + bytesMax, 2 * _encodedChanges.Length));
        Span<byte> bytes = _encodedChanges.AsSpan(_usedBytes);
        HistoryKeyCodec.WriteRevisionSuffix(bytes, position.Revision, position.SubRevision);
        int length = RevisionsTreeEntry.WriteWithPrevious(bytes[HistoryKeyCodec.RevisionSuffixBytes..], change, key, previousVersion);
        _changes[_changeCount++] = new ChangeLocation(_usedBytes, length, isOverflow);
        _usedBytes += HistoryKeyCodec.RevisionSuffixBytes + length;
    }

    /// <summary>Writes the buffered changes to the revisions tree.</summary>
    public unsafe void Flush(TreeTransaction transaction)
    {
        if (_changeCount == 0)
            return;
        transaction.BeginChange(mayUseReserve: false);
        fixed (byte* bytes = _encodedChanges)
        {
            for (int i = 0; i < _changeCount; i++)
                _entries[i] = CreateEntry(bytes, _changes[i]);
            store.Writer.PutSortedEntries(transaction, MvccTreeId.Revisions, _entries.AsSpan(0, _changeCount));
        }
        transaction.EndChange();
        Clear();
    }

    private static unsafe TreeNodeEntry CreateEntry(byte* bytes, ChangeLocation change)
    {
        byte* value = bytes + change.Start + HistoryKeyCodec.RevisionSuffixBytes;
        int lengthAndFlag = change.ValueLength | (change.IsOverflow ? NodePage.ValueOverflowFlag : 0);
        return TreeNodeEntry.FromBytes(bytes + change.Start, HistoryKeyCodec.RevisionSuffixBytes, null, value, change.ValueLength, lengthAndFlag);
    }
}
