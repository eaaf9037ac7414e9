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

    private readonly TreeCursor _changes = new(versions.Reader, versions.Trees[MvccTreeId.Revisions].Root);
    private (long Revision, int SubRevision) _position;
    private bool _hasBegun;
    private byte[] _key = [];

    public void Visit(ChangeVisitor visit)
    {
        while (MoveNext())
        {
            RevisionEntry change = RevisionEntry.FromCursor(_changes);
            if (!visit(_position.Revision, change.Kind, change.CopyKey(versions.Reader, versions.Trees, ref _key)))
                return;
        }
    }

    /// <inheritdoc cref="MvccReadTransaction.MeasureHistory"/>
    public long Measure(long bytesMax, out long nextRevision)
    {
        var finder = new VersionFinder(versions);
        long bytes = 0;
        for (long lastRevision = fromRevision; MoveNext(); lastRevision = _position.Revision)
        {
            nextRevision = _position.Revision;
            if (bytes >= bytesMax && nextRevision != lastRevision)
                return bytes;
            bytes += EstimateBytes(finder);
        }
        nextRevision = Math.Max(fromRevision, versions.Revision + 1);
        return bytes;
    }

    // Estimates the stored size of the current change, the version that it replaced, and its tombstone if it is a deletion.
    private long EstimateBytes(VersionFinder finder)
    {
        RevisionEntry change = RevisionEntry.FromCursor(_changes);
        ReadOnlySpan<byte> key = change.CopyKey(versions.Reader, versions.Trees, ref _key);
        long cellBytes = CellOverheadBytes + HistoryKeyCodec.SuffixBytes + key.Length;
        long bytes = (change.Kind == ChangeKind.Delete ? 2 * cellBytes : cellBytes) + change.PreviousVersionBytes.Length;
        if (change.UsesEmbeddingFormat)
            return bytes + (change.HasPreviousVersion ? OverflowBytes(change.PreviousVersion) : 0);
        (long, int) previousPosition = _position.SubRevision > 0
            ? (_position.Revision, _position.SubRevision - 1)
            : (_position.Revision - 1, int.MaxValue);
        return bytes + (finder.TryFind(key, previousPosition, out VersionRecord previousVersion) && !previousVersion.IsDeletion
            ? cellBytes + previousVersion.Value.Length + OverflowBytes(previousVersion)
            : 0);
    }

    private long OverflowBytes(in VersionRecord version)
    {
        int pageBytes = versions.Reader.File.PageSizeBytes;
        ValueReference value = version.IsOverflow ? ValueReference.ReadFromEnd(version.Value) : default;
        return value.IsFragmented ? value.StoredLength : (long)value.Overflow.PageCount(pageBytes) * pageBytes;
    }

    private bool MoveNext()
    {
        Span<byte> positionKey = stackalloc byte[HistoryKeyCodec.SuffixBytes];
        HistoryKeyCodec.WriteSuffix(positionKey, fromRevision, 0);
        versions.Reader.Pin();
        bool hasChange = _hasBegun ? _changes.MoveNext() : _changes.SeekAtLeast(positionKey);
        _hasBegun = true;
        if (!hasChange)
            return false;
        _changes.CopyKey(positionKey);
        _position = HistoryKeyCodec.ReadSuffix(positionKey);
        return true;
    }
}
