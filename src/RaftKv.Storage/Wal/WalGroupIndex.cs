namespace RaftKv.Storage.Wal;

/// <summary>The location of an entry in a segment.</summary>
internal readonly record struct EntryLocation(WalSegment Segment, long Offset, int PayloadLength)
{
    /// <summary>The length that marks an entry lost to damage. The offset is then where the loss was detected.</summary>
    public const int LostEntryLength = -1;
}

/// <summary>
/// What the log keeps in memory of one group: eight bytes for each entry, its runs of equal tags and its state blob.
/// Guarded by the log's lock.
/// </summary>
internal sealed class WalGroupIndex(long groupId)
{
    private readonly List<SegmentEntryRange> _segmentEntryRanges = [];
    private readonly List<(long FirstIndex, long Tag)> _tagRuns = [];

    public long GroupId => groupId;

    public long FirstIndex { get; private set; } = 1;

    public long LastIndex { get; private set; }

    /// <summary>The next state may overwrite it, so copy it before the lock is released.</summary>
    public byte[] StateBlob { get; set; } = [];

    public uint EntryWriteCount { get; set; }

    public uint StateWriteCount { get; set; }

    /// <summary>Whether a release has not been written to the log yet.</summary>
    public bool HasUnwrittenRelease { get; set; }

    /// <summary>Whether the group exists only because of a release that has not been written yet.</summary>
    public bool HasOnlyUnwrittenRelease => HasUnwrittenRelease && EntryWriteCount == 0 && StateWriteCount == 0;

    /// <summary>The oldest segment that recovery needs in order to find this group's entries, or the maximum value if the group has none.</summary>
    public long OldestNeededSegment
    {
        get
        {
            long oldestSequence = long.MaxValue;
            foreach (SegmentEntryRange entryRange in _segmentEntryRanges)
                oldestSequence = Math.Min(oldestSequence, entryRange.OldestNeededSegment);
            return oldestSequence;
        }
    }

    public bool IsEmpty => LastIndex < FirstIndex;

    /// <summary>The size of the entries' records.</summary>
    public long StoredBytes => _segmentEntryRanges.Sum(static entryRange => entryRange.TotalRecordBytes);

    /// <summary>Reuses the array if it can. With many groups, a new one for each write would live long enough to burden the collector.</summary>
    public void ReplaceStateBlob(ReadOnlySpan<byte> state)
    {
        if (StateBlob.Length == state.Length)
            state.CopyTo(StateBlob);
        else
            StateBlob = state.ToArray();
    }

    /// <summary>Returns the entries' locations, for use outside the log's lock.</summary>
    public WalGroupIndex CopyLocations()
    {
        WalGroupIndex copy = new(groupId) { FirstIndex = FirstIndex, LastIndex = LastIndex };
        copy._segmentEntryRanges.AddRange(
            _segmentEntryRanges.Select(static entryRange => entryRange.Slice(entryRange.FirstIndex, entryRange.LastIndex)));
        return copy;
    }

    /// <summary>Switches to durable copies of all entries. Entries that were released while they were copied stay released.</summary>
    public void AdoptLocationsFrom(WalGroupIndex copy)
    {
        EntryWriteCount += (uint)(copy.LastIndex - copy.FirstIndex + 1);
        copy.ReleaseThrough(FirstIndex - 1);
        Invariant.Check(copy.FirstIndex == FirstIndex && copy.LastIndex == LastIndex);
        _segmentEntryRanges.Clear();
        _segmentEntryRanges.AddRange(copy._segmentEntryRanges);
    }

    /// <summary>Forgets all entries; the next one has the index after <paramref name="lastIndex"/>.</summary>
    public void ResetToEmptyAfter(long lastIndex)
    {
        _segmentEntryRanges.Clear();
        _tagRuns.Clear();
        FirstIndex = lastIndex + 1;
        LastIndex = lastIndex;
    }

    public void AddEntry(WalSegment segment, long index, long tag, long offset, int length) =>
        AddEntry(segment, index, tag, offset, length, segment.Header.Sequence);

    /// <summary>Adds an entry that is lost.</summary>
    /// <param name="segment">The segment in which the loss was detected.</param>
    /// <param name="index">The entry's index.</param>
    /// <param name="offset">The offset at which the loss was detected.</param>
    /// <param name="oldestNeededSegment">The oldest segment that recovery needs in order to detect the loss again.</param>
    public void AddLostEntry(WalSegment segment, long index, long offset, long oldestNeededSegment) =>
        AddEntry(segment, index, WriteAheadLog.UnknownTag, offset, EntryLocation.LostEntryLength, oldestNeededSegment);

    private void AddEntry(WalSegment segment, long index, long tag, long offset, int length, long oldestNeededSegment)
    {
        if (IsEmpty && index > LastIndex)
            ResetToEmptyAfter(index - 1);
        Invariant.Check(index >= FirstIndex && index <= LastIndex + 1);
        if (index <= LastIndex)
            TruncateFrom(index);
        if (_segmentEntryRanges.Count == 0 || _segmentEntryRanges[^1].Segment != segment
            || _segmentEntryRanges[^1].OldestNeededSegment != oldestNeededSegment)
            _segmentEntryRanges.Add(new SegmentEntryRange(segment, index, oldestNeededSegment));
        _segmentEntryRanges[^1].Append(offset, length);
        if (_tagRuns.Count == 0 || _tagRuns[^1].Tag != tag)
            _tagRuns.Add((index, tag));
        LastIndex = index;
    }

    /// <summary>Moves one entry to a new location, and keeps all other entries. It does nothing if the entry no longer exists.</summary>
    public void ReplaceEntryLocation(WalSegment segment, long index, long tag, long offset, int length)
    {
        if (index < FirstIndex || index > LastIndex)
            return;
        int rangeIndex = _segmentEntryRanges.FindIndex(entryRange => entryRange.LastIndex >= index);
        SegmentEntryRange original = _segmentEntryRanges[rangeIndex];
        // A repair record does not create an entry, so recovery still needs the segment of the original.
        SegmentEntryRange repaired = new(segment, index, original.OldestNeededSegment);
        repaired.Append(offset, length);
        SegmentEntryRange[] parts = [original.Slice(original.FirstIndex, index - 1), repaired, original.Slice(index + 1, original.LastIndex)];
        _segmentEntryRanges.RemoveAt(rangeIndex);
        _segmentEntryRanges.InsertRange(rangeIndex, parts.Where(part => part.LastIndex >= part.FirstIndex));
        ReplaceTag(index, tag);
    }

    public void ReleaseThrough(long index)
    {
        if (index < FirstIndex)
            return;
        if (index >= LastIndex)
        {
            ResetToEmptyAfter(index);
            return;
        }

        FirstIndex = index + 1;
        while (_segmentEntryRanges[0].LastIndex < FirstIndex)
            _segmentEntryRanges.RemoveAt(0);
        _segmentEntryRanges[0].DropBefore(FirstIndex);
        int firstKeptRun = _tagRuns.Count - 1;
        while (_tagRuns[firstKeptRun].FirstIndex > FirstIndex)
            firstKeptRun--;
        _tagRuns.RemoveRange(0, firstKeptRun);
    }

    public EntryLocation Locate(long index)
    {
        int low = 0;
        int high = _segmentEntryRanges.Count - 1;
        while (low < high)
        {
            int middle = (low + high + 1) / 2;
            if (_segmentEntryRanges[middle].FirstIndex <= index)
                low = middle;
            else
                high = middle - 1;
        }

        return _segmentEntryRanges[low].Locate(index);
    }

    public long TagAt(long index)
    {
        int low = 0;
        int high = _tagRuns.Count - 1;
        while (low < high)
        {
            int middle = (low + high + 1) / 2;
            if (_tagRuns[middle].FirstIndex <= index)
                low = middle;
            else
                high = middle - 1;
        }

        return _tagRuns[low].Tag;
    }

    public (long FirstIndex, long Tag)[] CopyTagRuns()
    {
        (long FirstIndex, long Tag)[] runs = [.. _tagRuns];
        if (runs.Length > 0)
            runs[0].FirstIndex = FirstIndex;
        return runs;
    }

    private void ReplaceTag(long index, long tag)
    {
        int tagRunIndex = _tagRuns.FindLastIndex(run => run.FirstIndex <= index);
        long oldTag = _tagRuns[tagRunIndex].Tag;
        if (oldTag == tag)
            return;
        bool endsRun = index == LastIndex || (tagRunIndex + 1 < _tagRuns.Count && _tagRuns[tagRunIndex + 1].FirstIndex == index + 1);
        if (!endsRun)
            _tagRuns.Insert(tagRunIndex + 1, (index + 1, oldTag));
        if (Math.Max(_tagRuns[tagRunIndex].FirstIndex, FirstIndex) == index)
            _tagRuns[tagRunIndex] = (index, tag);
        else
            _tagRuns.Insert(++tagRunIndex, (index, tag));
        if (tagRunIndex + 1 < _tagRuns.Count && _tagRuns[tagRunIndex + 1].Tag == tag)
            _tagRuns.RemoveAt(tagRunIndex + 1);
        if (tagRunIndex > 0 && _tagRuns[tagRunIndex - 1].Tag == tag)
            _tagRuns.RemoveAt(tagRunIndex);
    }

    private void TruncateFrom(long index)
    {
        while (_segmentEntryRanges.Count > 0 && _segmentEntryRanges[^1].FirstIndex >= index)
            _segmentEntryRanges.RemoveAt(_segmentEntryRanges.Count - 1);
        if (_segmentEntryRanges.Count > 0)
            _segmentEntryRanges[^1].TruncateFrom(index);
        while (_tagRuns.Count > 0 && _tagRuns[^1].FirstIndex >= index)
            _tagRuns.RemoveAt(_tagRuns.Count - 1);
        LastIndex = index - 1;
    }

    /// <summary>Consecutive entries in one segment.</summary>
    private sealed class SegmentEntryRange(WalSegment segment, long firstIndex, long oldestNeededSegment)
    {
        // Locations are stored in blocks. Only the first block grows, so a short log needs little memory and a long log is never copied.
        private const int BlockShift = 10;
        private const int SlotsPerBlock = 1 << BlockShift;

        private readonly List<(uint Offset, int Length)[]> _locationBlocks = [new (uint, int)[4]];
        private int _startSlot;
        private int _endSlot;

        public WalSegment Segment => segment;

        /// <summary>The oldest segment that recovery needs in order to find these entries.</summary>
        public long OldestNeededSegment => oldestNeededSegment;

        public long FirstIndex => firstIndex + _startSlot;

        public long LastIndex => firstIndex + _endSlot - 1;

        public long TotalRecordBytes { get; private set; }

        public void Append(long offset, int length)
        {
            int blockIndex = _endSlot >> BlockShift;
            if (blockIndex == _locationBlocks.Count)
                _locationBlocks.Add(new (uint, int)[SlotsPerBlock]);
            int slot = _endSlot & (SlotsPerBlock - 1);
            (uint Offset, int Length)[] slots = _locationBlocks[blockIndex];
            if (slot == slots.Length)
            {
                Array.Resize(ref slots, slots.Length * 2);
                _locationBlocks[blockIndex] = slots;
            }
            slots[slot] = ((uint)(offset / WalRecordHeader.AlignmentBytes), length);
            _endSlot++;
            TotalRecordBytes += RecordBytesForPayload(length);
        }

        public EntryLocation Locate(long index)
        {
            int slot = (int)(index - firstIndex);
            (uint offset, int length) = _locationBlocks[slot >> BlockShift][slot & (SlotsPerBlock - 1)];
            return new EntryLocation(segment, (long)offset * WalRecordHeader.AlignmentBytes, length);
        }

        /// <summary>Copies a range of the entries. The copy is empty if the last index is before the first.</summary>
        public SegmentEntryRange Slice(long first, long last)
        {
            SegmentEntryRange slice = new(segment, first, oldestNeededSegment);
            for (long index = first; index <= last; index++)
            {
                EntryLocation location = Locate(index);
                slice.Append(location.Offset, location.PayloadLength);
            }

            return slice;
        }

        public void DropBefore(long index)
        {
            int firstBlock = _startSlot >> BlockShift;
            SubtractEntryBytes(FirstIndex, index - 1);
            _startSlot = Math.Max(_startSlot, (int)(index - firstIndex));
            for (int blockIndex = firstBlock; blockIndex < _startSlot >> BlockShift; blockIndex++)
                _locationBlocks[blockIndex] = [];
        }

        public void TruncateFrom(long index)
        {
            SubtractEntryBytes(index, LastIndex);
            _endSlot = Math.Min(_endSlot, (int)(index - firstIndex));
        }

        private static int RecordBytesForPayload(int length) => WalRecordHeader.RecordBytesForPayload(Math.Max(length, 0));

        private void SubtractEntryBytes(long first, long last)
        {
            for (long index = first; index <= last; index++)
                TotalRecordBytes -= RecordBytesForPayload(Locate(index).PayloadLength);
        }
    }
}
