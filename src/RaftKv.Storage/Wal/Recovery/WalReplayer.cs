namespace RaftKv.Storage.Wal;

/// <summary>Rebuilds the groups from the records, in order, and uses the records' counters to determine what damage destroyed.</summary>
/// <remarks>
/// Every record carries its group's entry and state counters. Suppose the counter of the entry at index i shows that k entries are missing. The last
/// of them had index i - 1. Each one either followed its predecessor or overwrote the end of the log, so none had an index below i - k. All entries
/// from i - k to i - 1 are therefore treated as lost. That range is exact unless one of the missing entries overwrote others.
/// </remarks>
internal sealed class WalReplayer
{
    // For each group, the number of findings when a record last confirmed its counters.
    private readonly Dictionary<long, int> _damageCountAtLastCounterCheck = [];
    private int _groupStartRecordCount;
    private int _unidentifiedDamageCount;
    private int _unidentifiedDamageAtSegmentStart;
    private bool? _isFirstSegmentStartIntact;

    /// <summary>The oldest segment needed. Reading starts there, even if that segment is missing.</summary>
    public long OldestNeededSegment { get; set; }

    public SortedList<long, WalGroupIndex> Groups { get; } = [];

    public WalDamageCollector DamageCollector { get; } = new();

    /// <summary>The groups that may have undetectably lost their last entries or their state, in ascending order.</summary>
    public List<long> GroupsWithPossibleLoss =>
        [.. Groups.Keys.Where(
            group =>
                DamageCollector.HasLostState(group) || DamageCollector.HasUnknownLossFrom(_damageCountAtLastCounterCheck.GetValueOrDefault(group)))];

    public void Apply(WalSegment segment, SegmentScanResult scan)
    {
        _isFirstSegmentStartIntact ??= scan.HasIntactStartRecords;
        int damageIndex = 0;
        for (int i = 0; i <= scan.Records.Count; i++)
        {
            while (damageIndex < scan.DamagedRanges.Count && scan.DamagedRanges[damageIndex].PrecedingRecordCount == i)
                Apply(segment, scan.DamagedRanges[damageIndex++]);
            if (i < scan.Records.Count)
                Apply(segment, scan.Records[i]);
        }
    }

    private void Apply(WalSegment segment, DamagedRange range)
    {
        long bytes = range.EndOffset - range.Offset;
        if (range.IntactHeader is not { } header)
        {
            string description = bytes == 0 ? "records are missing here" : $"{bytes} bytes at this offset are not valid log records";
            DamageCollector.Add(WalDamageKind.Records, segment.Name, range.Offset, bytes, description, lossIsKnown: false);
            _unidentifiedDamageCount++;
            return;
        }

        string payloadDamageDescription = $"the payload of record {header.Type} of group {header.GroupId}, index {header.Index}, is damaged";
        DamageCollector.Add(WalDamageKind.Records, segment.Name, range.Offset, bytes, payloadDamageDescription, lossIsKnown: true);
        if (header.Type == WalRecordType.Entry)
        {
            ApplyEntry(segment, new ScannedRecord(range.Offset, header, null));
            DamageCollector.RecordLostEntries(header.GroupId, header.Index, header.Index);
        }
        else if (header.Type == WalRecordType.Repair)
        {
            DamageCollector.RecordLostEntries(header.GroupId, header.Index, header.Index);
        }
        else if (header.Type is WalRecordType.State or WalRecordType.GroupStart)
        {
            ApplyGroupStart(segment, range.Offset, header);
            // A segment start repeats the state, which may already be known from an earlier segment.
            ReconcileStateWriteCount(GetOrAddGroup(header.GroupId), header.StateWriteCount);
        }
    }

    private void Apply(WalSegment segment, ScannedRecord record)
    {
        WalRecordHeader header = record.Header;
        switch (header.Type)
        {
            case WalRecordType.SegmentStart:
                _groupStartRecordCount = 0;
                _unidentifiedDamageAtSegmentStart = _unidentifiedDamageCount;
                break;
            case WalRecordType.Entry:
                ApplyEntry(segment, record);
                break;
            case WalRecordType.Repair:
                GetOrAddGroup(header.GroupId).ReplaceEntryLocation(segment, header.Index, header.Tag, record.Offset, header.PayloadLength);
                DamageCollector.MarkEntryRepaired(header.GroupId, header.Index);
                break;
            case WalRecordType.State:
                SetState(GetOrAddGroup(header.GroupId), record);
                // A state record counts the earlier entries but does not identify them, so it confirms the group only if none is missing.
                if (header.EntryWriteCount == GetOrAddGroup(header.GroupId).EntryWriteCount)
                    _damageCountAtLastCounterCheck[header.GroupId] = DamageCollector.Count;
                break;
            case WalRecordType.Release:
                GetOrAddGroup(header.GroupId).ReleaseThrough(header.Index);
                break;
            case WalRecordType.GroupStart:
                ApplyGroupStart(segment, record.Offset, header);
                SetState(GetOrAddGroup(header.GroupId), record);
                break;
            default:
                break;
        }

        bool isStartRecord = header.Type is WalRecordType.GroupStart or WalRecordType.SegmentStart;
        bool isStartIntact = _unidentifiedDamageCount == _unidentifiedDamageAtSegmentStart;
        if (isStartRecord && header.EndsBatch && isStartIntact && _groupStartRecordCount >= Groups.Count)
            DamageCollector.MarkLossesKnown();
    }

    private void ApplyEntry(WalSegment segment, ScannedRecord record)
    {
        WalRecordHeader header = record.Header;
        WalGroupIndex group = GetOrAddGroup(header.GroupId);
        int lostEntryCount = (int)(header.EntryWriteCount - group.EntryWriteCount - 1);
        bool isCounterKnown = group.EntryWriteCount > 0 || _isFirstSegmentStartIntact == true;
        if (lostEntryCount > 0 && !DamageCollector.IsEmpty && isCounterKnown)
            AddHolesForLostEntries(segment, record.Offset, group, header.Index - lostEntryCount, header.Index - 1);
        ReconcileStateWriteCount(group, header.StateWriteCount);

        // Restart the group's log at an entry below its first index. The entries before it were in segments that have been released.
        if (header.Index < group.FirstIndex)
            group.ResetToEmptyAfter(header.Index - 1);
        if (header.Index > group.LastIndex + 1 && !group.IsEmpty)
        {
            throw new StorageCorruptException(
                segment.Name, record.Offset, $"entry {header.Index} of group {header.GroupId} follows entry {group.LastIndex}");
        }

        group.AddEntry(segment, header.Index, header.Tag, record.Offset, header.PayloadLength);
        group.EntryWriteCount = header.EntryWriteCount;
        _damageCountAtLastCounterCheck[header.GroupId] = DamageCollector.Count;
    }

    /// <summary>Reconciles a group with the copy of its bounds and counters at the start of a segment.</summary>
    private void ApplyGroupStart(WalSegment segment, long offset, WalRecordHeader header)
    {
        if (header.Type != WalRecordType.GroupStart)
            return;
        _groupStartRecordCount++;
        if (!Groups.TryGetValue(header.GroupId, out WalGroupIndex? group))
        {
            group = GetOrAddGroup(header.GroupId);
            group.ResetToEmptyAfter(header.Tag);
            // Entries from before the oldest segment are not needed. Later entries that left no record are lost.
            if (segment.Header.Sequence > OldestNeededSegment && !DamageCollector.IsEmpty)
                AddHolesForLostEntries(segment, offset, group, header.Index + 1, header.Tag);
        }
        else if ((int)(header.EntryWriteCount - group.EntryWriteCount) is > 0 and int lostEntryCount && !DamageCollector.IsEmpty)
        {
            AddHolesForLostEntries(segment, offset, group, header.Tag - lostEntryCount + 1, header.Tag);
        }

        group.ReleaseThrough(header.Index);
        group.EntryWriteCount = header.EntryWriteCount;
        _damageCountAtLastCounterCheck[header.GroupId] = DamageCollector.Count;
    }

    /// <summary>Inserts holes for lost entries, so that reading them fails and later entries keep their indexes.</summary>
    private void AddHolesForLostEntries(WalSegment segment, long offset, WalGroupIndex group, long firstIndex, long lastIndex)
    {
        firstIndex = Math.Max(firstIndex, group.IsEmpty ? 1 : group.FirstIndex);
        if (group.IsEmpty || firstIndex > group.LastIndex + 1)
            group.ResetToEmptyAfter(firstIndex - 1);
        for (long index = firstIndex; index <= lastIndex; index++)
            group.AddLostEntry(segment, index, offset, OldestNeededSegment);
        DamageCollector.RecordLostEntries(group.GroupId, firstIndex, lastIndex);
    }

    private void SetState(WalGroupIndex group, ScannedRecord record)
    {
        group.StateBlob = record.Payload ?? [];
        group.StateWriteCount = record.Header.StateWriteCount;
        DamageCollector.MarkStateReplaced(group.GroupId);
    }

    private void ReconcileStateWriteCount(WalGroupIndex group, uint stateWriteCount)
    {
        if (stateWriteCount != group.StateWriteCount && !DamageCollector.IsEmpty)
            DamageCollector.RecordLostState(group.GroupId);
        group.StateWriteCount = stateWriteCount;
    }

    private WalGroupIndex GetOrAddGroup(long groupId)
    {
        if (!Groups.TryGetValue(groupId, out WalGroupIndex? group))
            Groups.Add(groupId, group = new WalGroupIndex(groupId));
        return group;
    }
}
