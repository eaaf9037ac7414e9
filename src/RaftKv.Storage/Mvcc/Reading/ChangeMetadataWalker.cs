using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Walks the changes from a revision onward. It is much faster than <see cref="ChangeCursor"/>, because it does not look up the versions that they
/// created.
/// </summary>
internal sealed class ChangeMetadataWalker(VersionReader versionReader, long fromRevision)
{
    // The overhead of a page entry: its slot and its length fields.
    private const int CellOverheadBytes = 8;

    private readonly TreeCursor _revisionsCursor = new(versionReader.PageReader, versionReader.Trees[MvccTreeId.Revisions].Root);
    private (long Revision, int SubRevision) _position;
    private bool _isPositioned;
    private byte[] _keyBuffer = [];

    public void Visit(ChangeVisitor visit)
    {
        while (MoveNext())
        {
            RevisionsTreeEntry change = RevisionsTreeEntry.FromCursor(_revisionsCursor);
            ReadOnlySpan<byte> key = change.CopyKey(versionReader.PageReader, versionReader.Trees, ref _keyBuffer);
            // The visitor may block, and a long pin would make the writer wait for memory.
            versionReader.PageReader.Unpin();
            if (!visit(_position.Revision, change.Kind, key))
                return;
        }
    }

    /// <inheritdoc cref="MvccReadTransaction.MeasureHistory"/>
    public long EstimateHistoryBytes(long bytesMax, out long nextRevision)
    {
        var pastVersionFinder = new PastVersionFinder(versionReader);
        long bytes = 0;
        for (long lastRevision = fromRevision; MoveNext(); lastRevision = _position.Revision)
        {
            nextRevision = _position.Revision;
            if (bytes >= bytesMax && nextRevision != lastRevision)
                return bytes;
            bytes += EstimateCurrentChangeBytes(pastVersionFinder);
        }
        nextRevision = Math.Max(fromRevision, versionReader.Revision + 1);
        return bytes;
    }

    // Estimates the stored size of the current change, the version that it replaced, and its tombstone if it is a deletion.
    private long EstimateCurrentChangeBytes(PastVersionFinder pastVersionFinder)
    {
        RevisionsTreeEntry change = RevisionsTreeEntry.FromCursor(_revisionsCursor);
        ReadOnlySpan<byte> key = change.CopyKey(versionReader.PageReader, versionReader.Trees, ref _keyBuffer);
        long cellBytes = CellOverheadBytes + HistoryKeyCodec.RevisionSuffixBytes + key.Length;
        long bytes = (change.Kind == ChangeKind.Delete ? 2 * cellBytes : cellBytes) + change.PreviousVersionBytes.Length;
        if (change.UsesEmbeddingFormat)
            return bytes + (change.HasPreviousVersion ? OutOfCellBytesOf(change.PreviousVersion) : 0);
        (long, int) previousPosition = _position.SubRevision > 0
            ? (_position.Revision, _position.SubRevision - 1)
            : (_position.Revision - 1, int.MaxValue);
        return bytes + (pastVersionFinder.TryFindAtOrBefore(key, previousPosition, out VersionRecord previousVersion) && !previousVersion.IsDeletion
            ? cellBytes + previousVersion.Value.Length + OutOfCellBytesOf(previousVersion)
            : 0);
    }

    private long OutOfCellBytesOf(in VersionRecord version)
    {
        int pageBytes = versionReader.PageReader.File.PageSizeBytes;
        OutOfCellValueReference valueReference = version.IsValueOverflow ? OutOfCellValueReference.ReadFromEnd(version.Value) : default;
        return valueReference.IsFragmented ? valueReference.StoredLength : (long)valueReference.Overflow.PageCount(pageBytes) * pageBytes;
    }

    private bool MoveNext()
    {
        Span<byte> revisionKey = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        HistoryKeyCodec.WriteRevisionSuffix(revisionKey, fromRevision, 0);
        versionReader.PageReader.Pin();
        bool hasChange = _isPositioned ? _revisionsCursor.MoveNext() : _revisionsCursor.SeekAtLeast(revisionKey);
        _isPositioned = true;
        if (!hasChange)
            return false;
        _revisionsCursor.CopyKey(revisionKey);
        _position = HistoryKeyCodec.ReadRevisionSuffix(revisionKey);
        return true;
    }
}
