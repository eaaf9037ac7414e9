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
    private int _groupStartCount;
    private int _unidentifiedDamageCount;
    private int _unidentifiedDamageAtSegmentStart;
    private bool? _isFirstSegmentStartIntact;

    /// <summary>The oldest segment needed. Reading starts there, even if that segment is missing.</summary>
    public long OldestSegment { get; set; }

    public SortedDictionary<long, WalGroupIndex> Groups { get; } = [];

    public WalDamageCollector DamageCollector { get; } = new();

    /// <summary>The groups that may have undetectably lost their last entries or their state, in ascending order.</summary>
    public List<long> GroupsWithPossibleLoss =>
        [.. Groups.Keys.Where(
            group =>
                DamageCollector.HasLostState(group) || DamageCollector.HasUnknownLossFrom(_damageCountAtLastCounterCheck.GetValueOrDefault(group)))];

    public void Apply(Segment segment, SegmentScanResult scan)
    {
        _isFirstSegmentStartIntact ??= scan.HasIntactStartRecords;
        int damageIndex = 0;
        for (int i = 0; i <= scan.Records.Count; i++)
        {
            while (damageIndex < scan.DamagedRanges.Count && scan.DamagedRanges[damageIndex].RecordsBefore == i)
                Apply(segment, scan.DamagedRanges[damageIndex++]);
            if (i < scan.Records.Count)
                Apply(segment, scan.Records[i]);
        }
    }

    private void Apply(Segment segment, DamagedRange range)
    {
        long bytes = range.EndOffset - range.Offset;
        if (range.IntactHeader is not { } header)
        {
            string description = bytes == 0 ? "records are missing here" : $"{bytes} bytes at this offset are not valid log records";
            DamageCollector.Add(WalDamageKind.Records, segment.Name, range.Offset, bytes, description, lossIsKnown: false);
            _unidentifiedDamageCount++;
            return;
        }

        string payloadDescription = $"the payload of record {header.Type} of group {header.GroupId}, index {header.Index}, is damaged";
        DamageCollector.Add(WalDamageKind.Records, segment.Name, range.Offset, bytes, payloadDescription, lossIsKnown: true);
        if (header.Type == RecordType.Entry)
        {
            ApplyEntry(segment, new ScannedRecord(range.Offset, header, null));
            DamageCollector.RecordLostEntries(header.GroupId, header.Index, header.Index);
        }
        else if (header.Type == RecordType.Repair)
        {
            DamageCollector.RecordLostEntries(header.GroupId, header.Index, header.Index);
        }
        else if (header.Type is RecordType.State or RecordType.GroupStart)
        {
            ApplyGroupStart(segment, range.Offset, header);
            // A segment start repeats the state, which may already be known from an earlier segment.
            CheckStateCounter(GetOrAddGroup(header.GroupId), header.StateCounter);
        }
    }

    private void Apply(Segment segment, ScannedRecord record)
    {
        RecordHeader header = record.Header;
        switch (header.Type)
        {
            case RecordType.SegmentStart:
                _groupStartCount = 0;
                _unidentifiedDamageAtSegmentStart = _unidentifiedDamageCount;
                break;
            case RecordType.Entry:
                ApplyEntry(segment, record);
                break;
            case RecordType.Repair:
                GetOrAddGroup(header.GroupId).Replace(segment, header.Index, header.Tag, record.Offset, header.PayloadLength);
                DamageCollector.MarkEntryRepaired(header.GroupId, header.Index);
                break;
            case RecordType.State:
                SetState(GetOrAddGroup(header.GroupId), record);
                // A state record counts the earlier entries but does not identify them, so it confirms the group only if none is missing.
                if (header.EntryCounter == GetOrAddGroup(header.GroupId).EntryCounter)
                    _damageCountAtLastCounterCheck[header.GroupId] = DamageCollector.Count;
                break;
            case RecordType.Release:
                GetOrAddGroup(header.GroupId).ReleaseThrough(header.Index);
                break;
            case RecordType.GroupStart:
                ApplyGroupStart(segment, record.Offset, header);
                SetState(GetOrAddGroup(header.GroupId), record);
                break;
            default:
                break;
        }

        bool isStartRecord = header.Type is RecordType.GroupStart or RecordType.SegmentStart;
        bool isStartIntact = _unidentifiedDamageCount == _unidentifiedDamageAtSegmentStart;
        if (isStartRecord && header.EndsBatch && isStartIntact && _groupStartCount >= Groups.Count)
            DamageCollector.MarkLossesKnown();
    }

    private void ApplyEntry(Segment segment, ScannedRecord record)
    {
        RecordHeader header = record.Header;
        WalGroupIndex group = GetOrAddGroup(header.GroupId);
        int lostEntryCount = (int)(header.EntryCounter - group.EntryCounter - 1);
        bool isCounterKnown = group.EntryCounter > 0 || _isFirstSegmentStartIntact == true;
        if (lostEntryCount > 0 && !DamageCollector.IsEmpty && isCounterKnown)
            AddLostEntries(segment, record.Offset, group, header.Index - lostEntryCount, header.Index - 1);
        CheckStateCounter(group, header.StateCounter);

        // Restart the group's log at an entry below its first index. The entries before it were in segments that have been released.
        if (header.Index < group.FirstIndex)
            group.Reset(header.Index - 1);
        if (header.Index > group.LastIndex + 1 && !group.IsEmpty)
        {
            throw new StorageCorruptException(
                segment.Name, record.Offset, $"entry {header.Index} of group {header.GroupId} follows entry {group.LastIndex}");
        }

        group.Add(segment, header.Index, header.Tag, record.Offset, header.PayloadLength);
        group.EntryCounter = header.EntryCounter;
        _damageCountAtLastCounterCheck[header.GroupId] = DamageCollector.Count;
    }

    /// <summary>Reconciles a group with the copy of its bounds and counters at the start of a segment.</summary>
    private void ApplyGroupStart(Segment segment, long offset, RecordHeader header)
    {
        if (header.Type != RecordType.GroupStart)
            return;
        _groupStartCount++;
        if (!Groups.TryGetValue(header.GroupId, out WalGroupIndex? group))
        {
            group = GetOrAddGroup(header.GroupId);
            group.Reset(header.Tag);
            // Entries from before the oldest segment are not needed. Later entries that left no record are lost.
            if (segment.Header.Sequence > OldestSegment && !DamageCollector.IsEmpty)
                AddLostEntries(segment, offset, group, header.Index + 1, header.Tag);
        }
        else if ((int)(header.EntryCounter - group.EntryCounter) is > 0 and int lostEntryCount && !DamageCollector.IsEmpty)
        {
            AddLostEntries(segment, offset, group, header.Tag - lostEntryCount + 1, header.Tag);
        }

        group.ReleaseThrough(header.Index);
        group.EntryCounter = header.EntryCounter;
        _damageCountAtLastCounterCheck[header.GroupId] = DamageCollector.Count;
    }

    /// <summary>Inserts holes for lost entries, so that reading them fails and later entries keep their indexes.</summary>
    private void AddLostEntries(Segment segment, long offset, WalGroupIndex group, long firstIndex, long lastIndex)
    {
        firstIndex = Math.Max(firstIndex, group.IsEmpty ? 1 : group.FirstIndex);
        if (group.IsEmpty || firstIndex > group.LastIndex + 1)
            group.Reset(firstIndex - 1);
        for (long index = firstIndex; index <= lastIndex; index++)
            group.AddLostEntry(segment, index, offset, OldestSegment);
        DamageCollector.RecordLostEntries(group.GroupId, firstIndex, lastIndex);
    }

    private void SetState(WalGroupIndex group, ScannedRecord record)
    {
        group.State = record.Payload ?? [];
        group.StateCounter = record.Header.StateCounter;
        DamageCollector.MarkStateReplaced(group.GroupId);
    }

    private void CheckStateCounter(WalGroupIndex group, uint stateCounter)
    {
        if (stateCounter != group.StateCounter && !DamageCollector.IsEmpty)
            DamageCollector.RecordLostState(group.GroupId);
        group.StateCounter = stateCounter;
    }

    private WalGroupIndex GetOrAddGroup(long groupId)
    {
        if (!Groups.TryGetValue(groupId, out WalGroupIndex? group))
            Groups.Add(groupId, group = new WalGroupIndex(groupId));
        return group;
    }
}
