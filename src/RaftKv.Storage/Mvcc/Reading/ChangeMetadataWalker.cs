using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Walks the changes from a revision onward. It is much faster than <see cref="ChangeCursor"/>, because it does not look up the versions that they
/// created.
/// </summary>
internal sealed class ChangeMetadataWalker(VersionReader versions, long fromRevision)
{
    // The overhead of a page entry: its slot and its length fields.
    private const int CellOverheadBytes = 8;

    private readonly TreeCursor _revisionsCursor = new(versions.Reader, versions.Trees[MvccTreeId.Revisions].Root);
    private (long Revision, int SubRevision) _position;
    private bool _hasBegun;
    private byte[] _key = [];

    public void Visit(ChangeVisitor visit)
    {
        while (MoveNext())
        {
            RevisionsTreeEntry change = RevisionsTreeEntry.FromCursor(_revisionsCursor);
            if (!visit(_position.Revision, change.Kind, change.CopyKey(versions.Reader, versions.Trees, ref _key)))
                return;
        }
    }

    /// <inheritdoc cref="MvccReadTransaction.MeasureHistory"/>
    public long EstimateHistoryBytes(long bytesMax, out long nextRevision)
    {
        var finder = new PastVersionFinder(versions);
        long bytes = 0;
        for (long lastRevision = fromRevision; MoveNext(); lastRevision = _position.Revision)
        {
            nextRevision = _position.Revision;
            if (bytes >= bytesMax && nextRevision != lastRevision)
                return bytes;
            bytes += EstimateCurrentChangeBytes(finder);
        }
        nextRevision = Math.Max(fromRevision, versions.Revision + 1);
        return bytes;
    }

    // Estimates the stored size of the current change, the version that it replaced, and its tombstone if it is a deletion.
    private long EstimateCurrentChangeBytes(PastVersionFinder finder)
    {
        RevisionsTreeEntry change = RevisionsTreeEntry.FromCursor(_revisionsCursor);
        ReadOnlySpan<byte> key = change.CopyKey(versions.Reader, versions.Trees, ref _key);
        long cellBytes = CellOverheadBytes + HistoryKeyCodec.RevisionSuffixBytes + key.Length;
        long bytes = (change.Kind == ChangeKind.Delete ? 2 * cellBytes : cellBytes) + change.PreviousVersionBytes.Length;
        if (change.UsesEmbeddingFormat)
            return bytes + (change.HasPreviousVersion ? OverflowBytes(change.PreviousVersion) : 0);
        (long, int) previousPosition = _position.SubRevision > 0
            ? (_position.Revision, _position.SubRevision - 1)
            : (_position.Revision - 1, int.MaxValue);
        return bytes + (finder.TryFindAtOrBefore(key, previousPosition, out VersionRecord previousVersion) && !previousVersion.IsDeletion
            ? cellBytes + previousVersion.Value.Length + OverflowBytes(previousVersion)
            : 0);
    }

    private long OverflowBytes(in VersionRecord version)
    {
        int pageBytes = versions.Reader.File.PageSizeBytes;
        OutOfCellValueReference value = version.IsValueOverflow ? OutOfCellValueReference.ReadFromEnd(version.Value) : default;
        return value.IsFragmented ? value.StoredLength : (long)value.Overflow.PageCount(pageBytes) * pageBytes;
    }

    private bool MoveNext()
    {
        Span<byte> positionKey = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        HistoryKeyCodec.WriteRevisionSuffix(positionKey, fromRevision, 0);
        versions.Reader.Pin();
        bool hasChange = _hasBegun ? _revisionsCursor.MoveNext() : _revisionsCursor.SeekAtLeast(positionKey);
        _hasBegun = true;
        if (!hasChange)
            return false;
        _revisionsCursor.CopyKey(positionKey);
        _position = HistoryKeyCodec.ReadRevisionSuffix(positionKey);
        return true;
    }
}
