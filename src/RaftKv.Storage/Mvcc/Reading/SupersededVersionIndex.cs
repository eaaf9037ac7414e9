using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Maps each change to the later change that replaced its version and stores a copy of it. A walk over all changes builds this index in
/// one pass, and then finds each version with one descent. Without it, each lookup would follow the key's chain back from its newest version.
/// </summary>
/// <remarks>It takes 16 bytes for each change.</remarks>
internal sealed class SupersededVersionIndex
{
    private readonly VersionReader _versionReader;
    private readonly PastVersionFinder _pastVersionFinder;
    private readonly (long Revision, int SubRevision, int SuccessorIndexPlusOne)[] _changes = new (long, int, int)[256];
    private readonly int _count;

    /// <param name="versionReader">The view.</param>
    /// <param name="firstRevision">The first revision to index.</param>
    public SupersededVersionIndex(VersionReader versionReader, long firstRevision)
    {
        (_versionReader, _pastVersionFinder) = (versionReader, new PastVersionFinder(versionReader));
        var revisionsCursor = new TreeCursor(versionReader.PageReader, versionReader.Trees[MvccTreeId.Revisions].Root);
        Span<byte> position = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        HistoryKeyCodec.WriteRevisionSuffix(position, firstRevision, 0);
        for (bool hasChange = revisionsCursor.SeekAtLeast(position); hasChange; hasChange = revisionsCursor.MoveNext())
        {
            versionReader.PageReader.Pin();
            revisionsCursor.CopyKey(position);
            (long revision, int subRevision) = HistoryKeyCodec.ReadRevisionSuffix(position);
            RevisionsTreeEntry change = RevisionsTreeEntry.FromCursor(revisionsCursor);
            if (change.HasPreviousVersion && IndexOf(change.PreviousVersion.Position) is >= 0 and var creatingChangeIndex)
                _changes[creatingChangeIndex].SuccessorIndexPlusOne = _count + 1;
            if (_count == _changes.Length)
                Array.Resize(ref _changes, 2 * _count);
            _changes[_count++] = (revision, subRevision, 0);
        }
    }

    /// <summary>Returns the version that a put created. It is valid until the reader's next access.</summary>
    /// <param name="changeIndex">The put's position among the indexed changes.</param>
    /// <param name="key">Its key.</param>
    public VersionRecord FindVersionCreatedBy(int changeIndex, ReadOnlySpan<byte> key)
    {
        (long revision, int subRevision, int successorIndexPlusOne) = _changes[changeIndex];
        _versionReader.PageReader.Pin();
        VersionRecord foundVersion;
        if (successorIndexPlusOne > 0)
        {
            Span<byte> position = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
            HistoryKeyCodec.WriteRevisionSuffix(
                position, _changes[successorIndexPlusOne - 1].Revision, _changes[successorIndexPlusOne - 1].SubRevision);
            Invariant.Check(TreePointReader.TryGet(
                _versionReader.PageReader, _versionReader.Trees[MvccTreeId.Revisions].Root, position, out ReadOnlySpan<byte> value,
                out bool isOverflow));
            return RevisionsTreeEntry.Parse(value, isOverflow).PreviousVersion;
        }
        // No later change stores the version, so it is either the newest version or in the history tree.
        if (!_versionReader.TryGetNewest(key, out foundVersion) || foundVersion.Position != (revision, subRevision))
            Invariant.Check(
                _pastVersionFinder.TryFindAtOrBefore(key, (revision, subRevision), out foundVersion)
                    && foundVersion.Position == (revision, subRevision));
        return foundVersion;
    }

    // Finds a change's position. It guesses before it searches, because most revisions have one change.
    private int IndexOf((long Revision, int SubRevision) position)
    {
        if (_count == 0 || position.Revision < _changes[0].Revision)
            return -1;
        long guessedIndex = position.Revision - _changes[0].Revision;
        if (guessedIndex < _count && (_changes[guessedIndex].Revision, _changes[guessedIndex].SubRevision) == position)
            return (int)guessedIndex;
        (int low, int high) = (0, _count - 1);
        while (low <= high)
        {
            int middle = (low + high) / 2;
            int comparison = (_changes[middle].Revision, _changes[middle].SubRevision).CompareTo(position);
            if (comparison == 0)
                return middle;
            (low, high) = comparison < 0 ? (middle + 1, high) : (low, middle - 1);
        }
        return -1;
    }
}
