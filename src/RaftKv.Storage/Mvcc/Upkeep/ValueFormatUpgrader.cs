using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Packs the values that were stored before format 5, in slices. Only their references change in the trees.</summary>
/// <remarks>
/// One pass over the trees in order finds every such value, because a reference only ever moves from one tree to a later tree. The position
/// is not persisted: after a restart the pass begins again, and skips the values that are already packed.
/// </remarks>
internal sealed class ValueFormatUpgrader(TreeStore store)
{
    // Skipping this many entries takes about as long as converting one page.
    private const int SkippedEntriesPerPageOfWork = 32;

    private readonly List<(byte[] Key, OutOfCellValueReference Value)> _candidates = [];
    private (int Tree, byte[] Key) _resumePosition = (0, []);
    private (int Tree, byte[] Key) _nextPosition = (0, []);

    public bool IsDue => store.CurrentState.MetaFields[MetaPage.HasUnpackedValuesFieldIndex] != 0;

    /// <summary>Converts the values in about the given number of pages.</summary>
    public void Step(TreeTransaction transaction, int pagesMax)
    {
        transaction.BeginChange(mayUseReserve: false);
        _nextPosition = CollectCandidates(transaction, (long)pagesMax * SkippedEntriesPerPageOfWork) is { } resumeKey
            ? (_resumePosition.Tree, resumeKey)
            : (_resumePosition.Tree + 1, []);
        byte[] buffer = [];
        foreach ((byte[] candidateKey, OutOfCellValueReference valueReference) in _candidates)
        {
            Span<byte> bytes = ScratchBuffer.EnsureCapacity(ref buffer, valueReference.UncompressedLength)
                .AsSpan(0, valueReference.UncompressedLength);
            store.File.ReadOverflow(valueReference.Overflow, bytes);
            if (!store.Writer.ValueWriter.TryCompressOrFragment(transaction, bytes, out OutOfCellValueReference packedValue))
                continue;
            transaction.Reader.Pin();
            NodePage leaf = store.Writer.FindWritableLeaf(transaction, _resumePosition.Tree, candidateKey);
            leaf.SetValueReference(leaf.LowerBound(candidateKey, store.File, out _), packedValue);
            transaction.FreeValue(valueReference);
        }
        if (_nextPosition.Tree == MetaPage.UserTreeCount)
            transaction.MetaFields[MetaPage.HasUnpackedValuesFieldIndex] = 0;
        transaction.EndChange();
    }

    /// <summary>Advances past the last slice, after it has been committed. An uncommitted slice is repeated.</summary>
    public void OnStepCommitted() => _resumePosition = _nextPosition;

    // Collects the next candidates. Returns the key to continue at, or null at the end of the tree.
    private byte[]? CollectCandidates(TreeTransaction transaction, long entriesLeft)
    {
        _candidates.Clear();
        var cursor = new TreeCursor(transaction.Reader, transaction.Trees[_resumePosition.Tree].Root);
        for (bool hasEntry = cursor.SeekAtLeast(_resumePosition.Key); hasEntry; hasEntry = cursor.MoveNext())
        {
            if (entriesLeft-- <= 0)
                return cursor.CopyKey();
            if (!cursor.IsValueOverflow
                || OutOfCellValueReference.ReadFromEnd(cursor.Value) is not { IsUncompressedOverflow: true,
                    UncompressedLength: <= OutOfCellValueReference.CompressionInputBytesMax } valueReference)
                continue;
            _candidates.Add((cursor.CopyKey(), valueReference));
            entriesLeft -= valueReference.Overflow.PageCount(store.PageSizeBytes) * SkippedEntriesPerPageOfWork;
        }
        return null;
    }
}
