namespace RaftKv.Storage.Mvcc;

/// <summary>Iterates in revision order over the compacted versions that were still current at a given revision.</summary>
/// <remarks>
/// No tree has the compacted versions in revision order, so they are sorted in parts, with one pass over the keys for each part. Long values are not
/// kept during the sort, and are looked up again afterwards.
/// </remarks>
internal sealed class CompactedVersionCursor(VersionReader versionReader, long liveAtRevision, long sortBytesMax)
{
    private readonly PastVersionFinder _pastVersionFinder = new(versionReader);
    private readonly BoundedVersionSorter _sorter = new(sortBytesMax);
    private BoundedVersionSorter.Entry _current;
    private int _nextIndex;
    private bool _hasMoreBatches = versionReader.CompactedRevision > 0;
    private byte[] _scratch = [];

    public ReadOnlySpan<byte> Key => _sorter.KeyOf(_current);

    /// <summary>Moves to the next version. The caller must have pinned the reader.</summary>
    public bool MoveNext()
    {
        if (_nextIndex == _sorter.Entries.Length && _hasMoreBatches)
            SortNextBatch();
        if (_nextIndex == _sorter.Entries.Length)
            return false;
        _current = _sorter.Entries[_nextIndex++];
        return true;
    }

    public VersionRecord ReadRecord()
    {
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

    private void SortNextBatch()
    {
        long compactedRevision = versionReader.CompactedRevision;
        _sorter.Clear();
        for (RangeAtRevisionCursor cursor = versionReader.CreateRangeCursor(
            new KeyInterval(default, new byte[1]), liveAtRevision); cursor.MoveNext();)
        {
            VersionRecord record = cursor.Record;
            if (record.Position.CompareTo(_current.Position) > 0 && record.ModRevision <= compactedRevision)
                _sorter.Add(cursor.Key, record);
        }
        _sorter.SortByRevision();
        (_nextIndex, _hasMoreBatches) = (0, _sorter.HasDroppedVersions);
    }
}
