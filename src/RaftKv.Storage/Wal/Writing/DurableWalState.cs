namespace RaftKv.Storage.Wal;

/// <summary>The durable state of the log, as readers see it. All of it is guarded by <see cref="Gate"/>.</summary>
internal sealed class DurableWalState(RecoveredLog recovered)
{
    // A shared empty instance, which saves most writes a 1 KB allocation.
    private readonly UnwrittenReleaseRecords _noPendingReleases = new();

    private bool _hasUnwrittenRelease;
    private WalGroupIndex? _lastUsedGroup;

    // The oldest segment to keep for the groups' states, until a new segment has repeated them.
    private long _oldestSegmentForStateBlobs = recovered.HasDamagedStartRecords ? recovered.OldestNeededSegment : long.MaxValue;

    public object Gate { get; } = new();

    public SortedList<long, WalGroupIndex> Groups { get; } = recovered.Groups;

    /// <summary>The segments in order; the last one is written to.</summary>
    public List<WalSegment> Segments { get; } = recovered.Segments;

    /// <summary>The oldest segment needed, as recorded in the log. Older segments stay while readers have them pinned.</summary>
    public long RecordedOldestSegment { get; private set; } = recovered.OldestNeededSegment;

    /// <summary>The oldest segment that recovery or a reader needs.</summary>
    public long FirstRetainedSegment => Math.Min(RecordedOldestSegment, Segments[0].Header.Sequence);

    /// <summary>Counts the new segments and the releases. Only these can make a relocation worthwhile.</summary>
    public long LayoutVersion { get; private set; }

    /// <summary>Whether the releases that are not written yet free a segment.</summary>
    public bool CanFreeSegment => _hasUnwrittenRelease && FindOldestNeededSegment() > RecordedOldestSegment;

    /// <summary>Returns the groups that retain sealed segments, beginning with those that retain the most.</summary>
    public List<GroupLogDiskUsage> GetUsageByGroup(long erasedBeforeSegment)
    {
        Dictionary<long, long> retainedBytesBySegment = [];
        long totalBytes = 0;
        for (int i = Segments.Count - 2; i >= 0; i--)
            retainedBytesBySegment[Segments[i].Header.Sequence] = totalBytes += Segments[i].Header.FileBytes;
        return
        [
            .. Groups.Values.Where(group => group.OldestNeededSegment < Segments[^1].Header.Sequence)
                .Select(group => new GroupLogDiskUsage(
                    group.GroupId, group.StoredBytes, retainedBytesBySegment.GetValueOrDefault(group.OldestNeededSegment, totalBytes),
                    group.OldestNeededSegment < erasedBeforeSegment))
                .OrderByDescending(static usage => usage.RetainedBytes),
        ];
    }

    /// <summary>Makes the durable copies of a group's entries visible. The next write frees the segments of the originals.</summary>
    public void Publish(WalGroupIndex relocatedGroup)
    {
        Groups[relocatedGroup.GroupId].AdoptLocationsFrom(relocatedGroup);
        _hasUnwrittenRelease = true;
    }

    public WalGroupIndex GetOrAddGroup(long groupId)
    {
        // A group's records are consecutive in a write, and groups are never removed.
        if (_lastUsedGroup?.GroupId != groupId && !Groups.TryGetValue(groupId, out _lastUsedGroup))
            Groups.Add(groupId, _lastUsedGroup = new WalGroupIndex(groupId));
        return _lastUsedGroup!;
    }

    public void Release(long groupId, long throughIndex)
    {
        if (throughIndex < (Groups.TryGetValue(groupId, out WalGroupIndex? existingGroup) ? existingGroup.FirstIndex : 1))
            return;
        WalGroupIndex group = existingGroup ?? GetOrAddGroup(groupId);
        group.ReleaseThrough(throughIndex);
        LayoutVersion++;
        group.HasUnwrittenRelease = true;
        _hasUnwrittenRelease = true;
    }

    /// <summary>Makes the next write repeat each group's release, and free the segments that no group needs.</summary>
    public void RepeatReleases()
    {
        foreach (WalGroupIndex group in Groups.Values)
            group.HasUnwrittenRelease = true;
        _hasUnwrittenRelease = true;
    }

    /// <summary>Switches to a new segment, whose first write repeats the groups' states.</summary>
    public void SwitchToSegment(WalSegment next)
    {
        Segments.Add(next);
        LayoutVersion++;
        _oldestSegmentForStateBlobs = long.MaxValue;
    }

    /// <summary>Takes the records for the releases since the last write.</summary>
    public UnwrittenReleaseRecords TakePendingReleases()
    {
        if (!_hasUnwrittenRelease)
            return _noPendingReleases;
        UnwrittenReleaseRecords releases = new();
        _hasUnwrittenRelease = false;
        long oldestSequence = FindOldestNeededSegment();
        foreach (WalGroupIndex group in Groups.Values)
        {
            if (!group.HasUnwrittenRelease)
                continue;
            group.HasUnwrittenRelease = false;
            releases.ReleasedGroups.Add(group);
            releases.Batch.AddRecord(WalRecordType.Release, group.GroupId, group.FirstIndex - 1, 0, 0, []);
        }

        if (oldestSequence > RecordedOldestSegment)
        {
            releases.NewOldestNeededSegment = oldestSequence;
            releases.Batch.AddRecord(WalRecordType.Oldest, 0, oldestSequence, 0, 0, []);
        }

        return releases;
    }

    /// <summary>Marks releases as unwritten again after a failed write, so that the next write includes them.</summary>
    public void RestorePendingReleases(UnwrittenReleaseRecords releases)
    {
        foreach (WalGroupIndex group in releases.ReleasedGroups)
            group.HasUnwrittenRelease = true;
        _hasUnwrittenRelease |= !releases.Batch.IsEmpty;
    }

    /// <summary>Makes durable records visible.</summary>
    public void Publish(WalSegment segment, long position, ReadOnlySpan<byte> records)
    {
        for (int offset = 0; offset < records.Length;)
        {
            WalRecordHeader header = WalRecordHeader.DecodeUnchecked(records[offset..]);
            if (header.Type is WalRecordType.Entry or WalRecordType.State or WalRecordType.Repair)
                ApplyRecord(segment, position + offset, header, records.Slice(offset + WalRecordHeader.SizeBytes, header.PayloadLength));
            offset += header.RecordSize;
        }
    }

    /// <summary>Drops the segments that durable releases have freed.</summary>
    /// <returns>Names of files that are free now.</returns>
    public List<string> Publish(UnwrittenReleaseRecords releases)
    {
        Invariant.Check(releases.NewOldestNeededSegment == 0
            || (releases.NewOldestNeededSegment > RecordedOldestSegment && releases.NewOldestNeededSegment <= Segments[^1].Header.Sequence));
        if (releases.NewOldestNeededSegment > 0)
            RecordedOldestSegment = releases.NewOldestNeededSegment;
        return DropReleasedSegments();
    }

    private long FindOldestNeededSegment()
    {
        long oldestSequence = Math.Min(_oldestSegmentForStateBlobs, Segments[^1].Header.Sequence);
        foreach (WalGroupIndex group in Groups.Values)
            oldestSequence = Math.Min(oldestSequence, group.OldestNeededSegment);
        return oldestSequence;
    }

    private void ApplyRecord(WalSegment segment, long offset, WalRecordHeader header, ReadOnlySpan<byte> payload)
    {
        WalGroupIndex group = GetOrAddGroup(header.GroupId);
        group.EntryWriteCount = header.EntryWriteCount;
        group.StateWriteCount = header.StateWriteCount;
        if (header.Type == WalRecordType.State)
            group.ReplaceStateBlob(payload);
        else if (header.Type == WalRecordType.Repair)
            group.ReplaceEntryLocation(segment, header.Index, header.Tag, offset, header.PayloadLength);
        else if (header.Index >= group.FirstIndex)
            group.AddEntry(segment, header.Index, header.Tag, offset, header.PayloadLength);
        else if (header.Index <= group.LastIndex)
            group.ResetToEmptyAfter(group.FirstIndex - 1); // released during the write, but it still replaces the later entries
    }

    /// <summary>Closes released segments, oldest first, until it reaches a pinned segment. Later calls close the rest.</summary>
    private List<string> DropReleasedSegments()
    {
        List<string> freedFileNames = [];
        while (Segments[0].Header.Sequence < RecordedOldestSegment && Segments[0].PinCount == 0)
        {
            freedFileNames.Add(Segments[0].Name);
            Segments[0].Dispose();
            Segments.RemoveAt(0);
        }

        return freedFileNames;
    }
}
