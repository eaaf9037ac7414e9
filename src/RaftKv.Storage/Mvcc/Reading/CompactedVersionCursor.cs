namespace RaftKv.Storage.Mvcc;

/// <summary>Iterates in revision order over the compacted versions that were still current at a given revision.</summary>
/// <remarks>
/// No tree has the compacted versions in revision order, so they must be sorted. An external sorter needs one pass over the keys. Without one, or
/// if its file does not fit the disk, the versions are sorted in parts, with one pass for each part. Long values are then not kept during the sort,
/// and are looked up again afterwards.
/// </remarks>
internal sealed class CompactedVersionCursor(
    VersionReader versionReader, long liveAtRevision, long sortBytesMax, ExternalVersionSorter? externalSorter = null)
{
    private readonly PastVersionFinder _pastVersionFinder = new(versionReader);
    private readonly BoundedVersionSorter _sorter = new(sortBytesMax);
    private ExternalVersionSorter? _externalSorter = externalSorter;
    private bool _hasStarted;
    private BoundedVersionSorter.Entry _current;
    private int _nextIndex;
    private bool _hasMoreBatches = versionReader.CompactedRevision > 0;
    private byte[] _scratch = [];

    public ReadOnlySpan<byte> Key => _externalSorter is null ? _sorter.KeyOf(_current) : _externalSorter.Key;

    /// <summary>Moves to the next version. The caller must have pinned the reader.</summary>
    public bool MoveNext()
    {
        if (!_hasStarted && _externalSorter is not null)
            SortExternally(_externalSorter);
        _hasStarted = true;
        if (_externalSorter is not null)
            return MoveNextExternally(_externalSorter);
        if (_nextIndex == _sorter.Entries.Length && _hasMoreBatches)
            SortNextBatch();
        if (_nextIndex == _sorter.Entries.Length)
            return false;
        _current = _sorter.Entries[_nextIndex++];
        return true;
    }

    public VersionRecord ReadRecord()
    {
        if (_externalSorter is not null)
            return _externalSorter.Version;
        if (_current.VersionLength > 0)
            return VersionRecord.Parse(_sorter.EncodedVersionOf(_current), _current.IsOverflow);
        versionReader.PageReader.Pin();
        Invariant.Check(
            _pastVersionFinder.TryFindAtOrBefore(Key, _current.Position, out VersionRecord foundVersion)
                && foundVersion.Position == _current.Position);
        return foundVersion;
    }

    /// <summary>Copies the next version, which is valid until the next call. No page stays pinned, so the caller may wait between calls.</summary>
    public bool TryCopyNext(out StoredVersion version)
    {
        versionReader.PageReader.Pin();
        try
        {
            bool hasNext = MoveNext();
            version = hasNext ? versionReader.CopyToScratch(Key, ReadRecord(), ref _scratch) : default;
            return hasNext;
        }
        finally
        {
            versionReader.PageReader.Unpin();
        }
    }

    private static bool MoveNextExternally(ExternalVersionSorter sorter)
    {
        if (sorter.MoveNext())
            return true;
        sorter.DeleteFile();
        return false;
    }

    private void SortExternally(ExternalVersionSorter sorter)
    {
        try
        {
            VisitRemainingVersions(sorter.Add);
            sorter.Complete();
        }
        catch (StorageFullException)
        {
            sorter.DeleteFile();
            _externalSorter = null;
        }
    }

    private void VisitRemainingVersions(RevisionOrderVersionWalker.Visitor visit)
    {
        long compactedRevision = versionReader.CompactedRevision;
        for (RangeAtRevisionCursor cursor = versionReader.CreateRangeCursor(
            new KeyInterval(default, new byte[1]), liveAtRevision); cursor.MoveNext();)
        {
            VersionRecord record = cursor.Record;
            if (record.Position.CompareTo(_current.Position) > 0 && record.ModRevision <= compactedRevision)
                visit(cursor.Key, record);
        }
    }

    private void SortNextBatch()
    {
        _sorter.Clear();
        VisitRemainingVersions(_sorter.Add);
        _sorter.SortByRevision();
        (_nextIndex, _hasMoreBatches) = (0, _sorter.HasDroppedVersions);
    }
}
