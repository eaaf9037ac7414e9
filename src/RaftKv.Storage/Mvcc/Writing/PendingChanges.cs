using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Buffers a batch's changes for the revisions tree. They are adjacent there, so one descent to the last leaf serves many. Only the writer uses this
/// class.
/// </summary>
internal sealed class PendingChanges(TreeStore store)
{
    private const int ChangesMax = 512;
    private const int BytesMax = 1 << 20;

    private readonly NodeEntry[] _entries = new NodeEntry[ChangesMax];
    private readonly Change[] _changes = new Change[ChangesMax];
    private byte[] _bytes = new byte[4096];
    private int _count;
    private int _length;

    // The location of a change in the buffer: its revision and order, followed by its stored value.
    private readonly record struct Change(int Start, int ValueLength, bool IsRun);

    /// <summary>Discards the buffered changes, such as those of a batch that was rolled back.</summary>
    public void Clear() => _count = _length = 0;

    /// <summary>Adds a change that stores the version that it replaced. <see cref="RevisionEntry.CanCarry"/> must be true for it.</summary>
    /// <inheritdoc cref="RevisionEntry.PutCarrying"/>
    public void Add(
        TreeTransaction transaction, (ChangeKind Kind, bool IsMilestone) change, ReadOnlySpan<byte> key, (long Revision, int Order) position,
        ReadOnlySpan<byte> replaced, bool isRun)
    {
        int bytesMax = HistoryKey.SuffixBytes + RevisionEntry.HeadBytesMax + key.Length + replaced.Length;
        if (_count == ChangesMax || _length + bytesMax > BytesMax)
            Flush(transaction);
        if (_length + bytesMax > _bytes.Length)
            Array.Resize(ref _bytes, Math.Max(_length + bytesMax, 2 * _bytes.Length));
        Span<byte> bytes = _bytes.AsSpan(_length);
        HistoryKey.WriteSuffix(bytes, position.Revision, position.Order);
        int length = RevisionEntry.WriteCarrying(bytes[HistoryKey.SuffixBytes..], change, key, replaced);
        _changes[_count++] = new Change(_length, length, isRun);
        _length += HistoryKey.SuffixBytes + length;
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
                _entries[i] = Entry(bytes, _changes[i]);
            store.Writer.PutSequence(transaction, MvccTree.Revisions, _entries.AsSpan(0, _count));
        }
        transaction.EndChange();
        Clear();
    }

    private static unsafe NodeEntry Entry(byte* bytes, Change change)
    {
        byte* value = bytes + change.Start + HistoryKey.SuffixBytes;
        int info = change.ValueLength | (change.IsRun ? NodePage.RunFlag : 0);
        return NodeEntry.FromBytes(bytes + change.Start, HistoryKey.SuffixBytes, null, value, change.ValueLength, info);
    }
}
