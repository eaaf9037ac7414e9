using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Iterates over a view's changes in revision order, each with the version that it created.</summary>
/// <remarks>
/// A version is stored with the later change that replaced it. The scan therefore reads ahead, and gives each replaced version to the change that
/// created it. Only each key's last change in that window needs a lookup.
/// </remarks>
internal sealed class ChangeCursor(VersionReader versionReader, KeyInterval? keyRange = null)
{
    // The initial read-ahead is small, because most scans end after a few changes.
    private const int ReadAheadChangesMin = 2;
    private const int ReadAheadChangesMax = 128;
    private const int NoIndex = -1;

    private readonly TreeCursor _revisionsCursor = new(versionReader.PageReader, versionReader.Trees[MvccTreeId.Revisions].Root);
    private readonly PastVersionFinder _pastVersionFinder = new(versionReader);
    private ReadAheadChange[] _changes = [];
    private int[] _lastIndexByBucket = [];      // for each hash bucket, the last change with a key in it
    private byte[] _readAheadBuffer = [];
    private byte[] _scratch = [];
    private int _usedBytes;
    private int _changeCount;
    private int _currentChangeIndex;
    private bool _hasUnreadChanges;
    private long _keyLookupCount;

    // The location of bytes that were copied from a page into the buffer. A length of 0 means none.
    private readonly record struct BufferSlice(int Start, int Length, bool IsOverflow);

    private record struct ReadAheadChange(
        long Revision, int SubRevision, ChangeKind Kind, BufferSlice Key, BufferSlice Version, BufferSlice PreviousVersion, bool IsNewestVersionOfKey,
        int PreviousIndexInHashBucket);

    public long Revision => _changes[_currentChangeIndex].Revision;

    public int SubRevision => _changes[_currentChangeIndex].SubRevision;

    public ChangeKind Kind => _changes[_currentChangeIndex].Kind;

    public ReadOnlySpan<byte> Key => BytesOf(_changes[_currentChangeIndex].Key);

    /// <summary>Whether the key is in the wanted range. For other keys, only the change's revision, order, kind and key are available.</summary>
    public bool IsKeyInRange => RangeContains(Key);

    /// <summary>Whether the change created its key's newest version in this view.</summary>
    public bool IsNewestVersionOfKey => _changes[_currentChangeIndex].IsNewestVersionOfKey;

    /// <summary>The version or tombstone that the change created. It is valid until the scan moves.</summary>
    public VersionRecord Version => Kind == ChangeKind.Delete
        ? new VersionRecord { ModRevision = Revision, SubRevision = SubRevision }
        : ParseRecord(_changes[_currentChangeIndex].Version);

    /// <inheritdoc cref="HistoryScanCost.Lookups"/>
    public long LookupCount => _keyLookupCount + _pastVersionFinder.LookupCount;

    /// <summary>Moves to the first change at or after a revision and order.</summary>
    public bool SeekAtLeast(long revision, int subRevision)
    {
        Span<byte> revisionKey = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        HistoryKeyCodec.WriteRevisionSuffix(revisionKey, revision, subRevision);
        // A watch for future changes must not depend on the last leaf, which may be damaged.
        _hasUnreadChanges = revision <= versionReader.Revision && _revisionsCursor.SeekAtLeast(revisionKey);
        return ReadAhead();
    }

    public bool MoveNext() => ++_currentChangeIndex < _changeCount || ReadAhead();

    /// <summary>Gets the key's version before the current change's revision. Returns false if there was none.</summary>
    public bool TryGetPreviousVersion(out VersionRecord previous)
    {
        ReadAheadChange change = _changes[_currentChangeIndex];
        previous = change.PreviousVersion.Length > 0 ? ParseRecord(change.PreviousVersion) : default;
        // A revision may change a key several times.
        if (change.PreviousVersion.Length > 0 && previous.ModRevision < change.Revision)
            return true;
        return _pastVersionFinder.TryFindAtOrBefore(Key, (change.Revision - 1, int.MaxValue), out previous) && !previous.IsDeletion;
    }

    private bool RangeContains(ReadOnlySpan<byte> key) => keyRange is null || keyRange.Value.Contains(key);

    private ReadOnlySpan<byte> BytesOf(BufferSlice slice) => _readAheadBuffer.AsSpan(slice.Start, slice.Length);

    private VersionRecord ParseRecord(BufferSlice slice) => VersionRecord.Parse(BytesOf(slice), slice.IsOverflow);

    private bool ReadAhead()
    {
        _currentChangeIndex = _changeCount = _usedBytes = 0;
        if (_hasUnreadChanges && _changes.Length < ReadAheadChangesMax)
        {
            _changes = new ReadAheadChange[Math.Max(ReadAheadChangesMin, 4 * _changes.Length)];
            _lastIndexByBucket = new int[_changes.Length];
        }
        _lastIndexByBucket.AsSpan().Fill(NoIndex);
        for (; _hasUnreadChanges && _changeCount < _changes.Length; _hasUnreadChanges = _revisionsCursor.MoveNext())
        {
            versionReader.PageReader.Pin();
            BufferCurrentChange();
        }
        for (int i = 0; i < _changeCount; i++)
            ResolveVersion(ref _changes[i]);
        return _changeCount > 0;
    }

    private void BufferCurrentChange()
    {
        Span<byte> revisionKey = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        _revisionsCursor.CopyKey(revisionKey);
        (long revision, int subRevision) = HistoryKeyCodec.ReadRevisionSuffix(revisionKey);
        RevisionsTreeEntry entry = RevisionsTreeEntry.FromCursor(_revisionsCursor);
        ReadOnlySpan<byte> key = entry.CopyKey(versionReader.PageReader, versionReader.Trees, ref _scratch);
        BufferSlice previousVersion = default;
        int previousIndex = NoIndex;
        if (RangeContains(key))
        {
            previousVersion = entry.HasPreviousVersion ? CopyToBuffer(entry.PreviousVersionBytes, entry.IsPreviousValueOverflow) : default;
            previousIndex = LinkIntoHashBucket(key);
            AssignVersionToEarlierChange(key, previousIndex, previousVersion);
        }
        _changes[_changeCount++] = new ReadAheadChange(
            revision, subRevision, entry.Kind, CopyToBuffer(key, false), default, previousVersion, false, previousIndex);
    }

    // Links the new change at the head of its hash bucket, and returns the previous head.
    private int LinkIntoHashBucket(ReadOnlySpan<byte> key)
    {
        ref int lastIndexInBucket = ref _lastIndexByBucket[Crc32C.Compute(0, key) % (uint)_lastIndexByBucket.Length];
        int previousIndex = lastIndexInBucket;
        lastIndexInBucket = _changeCount;
        return previousIndex;
    }

    private void AssignVersionToEarlierChange(ReadOnlySpan<byte> key, int previousIndex, BufferSlice previousVersion)
    {
        if (previousVersion.Length == 0)
            return;
        while (previousIndex != NoIndex && !BytesOf(_changes[previousIndex].Key).SequenceEqual(key))
            previousIndex = _changes[previousIndex].PreviousIndexInHashBucket;
        if (previousIndex != NoIndex
            && ParseRecord(previousVersion).Position == (_changes[previousIndex].Revision, _changes[previousIndex].SubRevision))
            _changes[previousIndex].Version = previousVersion;
    }

    private void ResolveVersion(ref ReadAheadChange change)
    {
        if (change.Kind == ChangeKind.Delete || change.Version.Length > 0 || !RangeContains(BytesOf(change.Key)))
            return;
        versionReader.PageReader.Pin();
        (long, int) position = (change.Revision, change.SubRevision);
        _keyLookupCount++;
        (long, int)? newestPosition = versionReader.TryGetNewest(BytesOf(change.Key), out VersionRecord foundVersion) ? foundVersion.Position : null;
        change.IsNewestVersionOfKey = newestPosition == position;
        if (!change.IsNewestVersionOfKey)
            Invariant.Check(_pastVersionFinder.TryFindOlderThanNewest(BytesOf(change.Key), newestPosition, position, out foundVersion)
                && foundVersion.Position == position);
        ScratchBuffer.EnsureCapacity(ref _scratch, VersionRecord.HeaderBytesMax + foundVersion.Value.Length);
        change.Version = CopyToBuffer(_scratch.AsSpan(0, foundVersion.Write(_scratch)), foundVersion.IsValueOverflow);
    }

    private BufferSlice CopyToBuffer(ReadOnlySpan<byte> bytes, bool isOverflow)
    {
        if (_usedBytes + bytes.Length > _readAheadBuffer.Length)
            Array.Resize(ref _readAheadBuffer, Math.Max(_usedBytes + bytes.Length, 2 * _readAheadBuffer.Length));
        bytes.CopyTo(_readAheadBuffer.AsSpan(_usedBytes));
        _usedBytes += bytes.Length;
        return new BufferSlice(_usedBytes - bytes.Length, bytes.Length, isOverflow);
    }
}
