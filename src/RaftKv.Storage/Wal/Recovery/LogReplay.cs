namespace RaftKv.Storage.Wal;

/// <summary>Rebuilds the groups from the records, in order, and uses the records' counters to determine what damage destroyed.</summary>
/// <remarks>
/// Every record carries its group's entry and state counters. Suppose the counter of the entry at index i shows that k entries are missing. The last
/// of them had index i - 1. Each one either followed its predecessor or overwrote the end of the log, so none had an index below i - k. All entries
/// from i - k to i - 1 are therefore treated as lost. That range is exact unless one of the missing entries overwrote others.
/// </remarks>
internal sealed class LogReplay
{
    // For each group, the number of findings when a record last confirmed its counters.
    private readonly Dictionary<long, int> _toldAt = [];
    private int _groupsTold;
    private int _unknownRanges;
    private int _unknownBeforeStart;
    private bool? _startIsSound;

    /// <summary>The oldest segment needed. Reading starts there, even if that segment is missing.</summary>
    public long Oldest { get; set; }

    public SortedDictionary<long, GroupLog> Groups { get; } = [];

    public DamageList Damage { get; } = new();

    /// <summary>The groups that may have undetectably lost their last entries or their state, in ascending order.</summary>
    public List<long> Doubtful =>
        [.. Groups.Keys.Where(group => Damage.LacksState(group) || Damage.IsOpenFrom(_toldAt.GetValueOrDefault(group)))];

    public void Apply(Segment segment, SegmentScan scan)
    {
        _startIsSound ??= scan.HasSoundStart;
        int damage = 0;
        for (int i = 0; i <= scan.Records.Count; i++)
        {
            while (damage < scan.Damage.Count && scan.Damage[damage].RecordsBefore == i)
                Apply(segment, scan.Damage[damage++]);
            if (i < scan.Records.Count)
                Apply(segment, scan.Records[i]);
        }
    }

    private void Apply(Segment segment, DamagedRange range)
    {
        long bytes = range.EndOffset - range.Offset;
        if (range.Known is not { } header)
        {
            string what = bytes == 0 ? "records are missing here" : $"{bytes} bytes at this offset are not valid log records";
            Damage.Add(WalDamageKind.Records, segment.Name, range.Offset, bytes, what, lossIsKnown: false);
            _unknownRanges++;
            return;
        }

        string payload = $"the payload of record {header.Type} of group {header.Group}, index {header.Index}, is damaged";
        Damage.Add(WalDamageKind.Records, segment.Name, range.Offset, bytes, payload, lossIsKnown: true);
        if (header.Type == RecordType.Entry)
        {
            ApplyEntry(segment, new ScannedRecord(range.Offset, header, null));
            Damage.LoseEntries(header.Group, header.Index, header.Index);
        }
        else if (header.Type == RecordType.Repair)
        {
            Damage.LoseEntries(header.Group, header.Index, header.Index);
        }
        else if (header.Type is RecordType.State or RecordType.GroupStart)
        {
            CatchUp(segment, range.Offset, header);
            // A segment start repeats the state, which may already be known from an earlier segment.
            CheckStates(Group(header.Group), header.States);
        }
    }

    private void Apply(Segment segment, ScannedRecord record)
    {
        RecordHeader header = record.Header;
        switch (header.Type)
        {
            case RecordType.SegmentStart:
                _groupsTold = 0;
                _unknownBeforeStart = _unknownRanges;
                break;
            case RecordType.Entry:
                ApplyEntry(segment, record);
                break;
            case RecordType.Repair:
                Group(header.Group).Replace(segment, header.Index, header.Tag, record.Offset, header.Length);
                Damage.FindEntry(header.Group, header.Index);
                break;
            case RecordType.State:
                SetState(Group(header.Group), record);
                // A state record counts the earlier entries but does not identify them, so it confirms the group only if none is missing.
                if (header.Entries == Group(header.Group).Entries)
                    _toldAt[header.Group] = Damage.Count;
                break;
            case RecordType.Release:
                Group(header.Group).ReleaseThrough(header.Index);
                break;
            case RecordType.GroupStart:
                CatchUp(segment, record.Offset, header);
                SetState(Group(header.Group), record);
                break;
            default:
                break;
        }

        bool isStart = header.Type is RecordType.GroupStart or RecordType.SegmentStart;
        bool isWhole = _unknownRanges == _unknownBeforeStart;
        if (isStart && header.EndsBatch && isWhole && _groupsTold >= Groups.Count)
            Damage.Account();
    }

    private void ApplyEntry(Segment segment, ScannedRecord record)
    {
        RecordHeader header = record.Header;
        GroupLog group = Group(header.Group);
        int lost = (int)(header.Entries - group.Entries - 1);
        bool isKnown = group.Entries > 0 || _startIsSound == true;
        if (lost > 0 && !Damage.IsEmpty && isKnown)
            AddLost(segment, record.Offset, group, header.Index - lost, header.Index - 1);
        CheckStates(group, header.States);

        // Restart the group's log at an entry below its first index. The entries before it were in segments that have been released.
        if (header.Index < group.First)
            group.Reset(header.Index - 1);
        if (header.Index > group.Last + 1 && !group.IsEmpty)
        {
            throw new StorageCorruptException(
                segment.Name, record.Offset, $"entry {header.Index} of group {header.Group} follows entry {group.Last}");
        }

        group.Add(segment, header.Index, header.Tag, record.Offset, header.Length);
        group.Entries = header.Entries;
        _toldAt[header.Group] = Damage.Count;
    }

    /// <summary>Reconciles a group with the copy of its bounds and counters at the start of a segment.</summary>
    private void CatchUp(Segment segment, long offset, RecordHeader header)
    {
        if (header.Type != RecordType.GroupStart)
            return;
        _groupsTold++;
        if (!Groups.TryGetValue(header.Group, out GroupLog? group))
        {
            group = Group(header.Group);
            group.Reset(header.Tag);
            // Entries from before the oldest segment are not needed. Later entries that left no record are lost.
            if (segment.Header.Sequence > Oldest && !Damage.IsEmpty)
                AddLost(segment, offset, group, header.Index + 1, header.Tag);
        }
        else if ((int)(header.Entries - group.Entries) is > 0 and int lost && !Damage.IsEmpty)
        {
            AddLost(segment, offset, group, header.Tag - lost + 1, header.Tag);
        }

        group.ReleaseThrough(header.Index);
        group.Entries = header.Entries;
        _toldAt[header.Group] = Damage.Count;
    }

    /// <summary>Inserts holes for lost entries, so that reading them fails and later entries keep their indexes.</summary>
    private void AddLost(Segment segment, long offset, GroupLog group, long first, long last)
    {
        first = Math.Max(first, group.IsEmpty ? 1 : group.First);
        if (group.IsEmpty || first > group.Last + 1)
            group.Reset(first - 1);
        for (long index = first; index <= last; index++)
            group.AddHole(segment, index, offset, Oldest);
        Damage.LoseEntries(group.Group, first, last);
    }

    private void SetState(GroupLog group, ScannedRecord record)
    {
        group.State = record.Payload ?? [];
        group.States = record.Header.States;
        Damage.FindState(group.Group);
    }

    private void CheckStates(GroupLog group, uint states)
    {
        if (states != group.States && !Damage.IsEmpty)
            Damage.LoseState(group.Group);
        group.States = states;
    }

    private GroupLog Group(long number)
    {
        if (!Groups.TryGetValue(number, out GroupLog? group))
            Groups.Add(number, group = new GroupLog(number));
        return group;
    }
}
