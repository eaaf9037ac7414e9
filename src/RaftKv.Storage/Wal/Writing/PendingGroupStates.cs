namespace RaftKv.Storage.Wal;

/// <summary>The groups' state as it will be once the current write is durable.</summary>
internal sealed class PendingGroupStates(SortedDictionary<long, WalGroupIndex> groups)
{
    private readonly Dictionary<long, PendingGroupState> _pending = [];

    public void Clear() => _pending.Clear();

    /// <summary>Adds a group whose bounds the write does not change.</summary>
    public void Add(long groupId) => GetOrAdd(groupId);

    /// <summary>Adds a batch, or returns the reason that it is invalid. After a rejection, the caller must rebuild the pending state.</summary>
    public string? TryAdd(WalBatch batch)
    {
        ReadOnlySpan<byte> rest = batch.EncodedWithTerminator[..batch.EncodedBytes];
        while (!rest.IsEmpty)
        {
            RecordHeader header = RecordHeader.Read(rest);
            rest = rest[header.RecordSize..];
            PendingGroupState group = GetOrAdd(header.Group);
            string? validationError = header.Type switch
            {
                RecordType.Entry => group.ValidateIndex(header.Group, header.Index),
                RecordType.Repair when header.Index < group.First || header.Index > group.Last =>
                    $"Entry {header.Index} of group {header.Group} cannot be repaired: the log has only entries {group.First} to {group.Last}.",
                _ => null,
            };
            if (validationError is not null)
                return validationError;
            if (header.Type == RecordType.Entry)
                group.AddEntry(header.Index);
        }

        return null;
    }

    /// <summary>Counts a record of a group that was already added, and returns the group's counters.</summary>
    public (uint Entries, uint States) CountRecord(RecordType type, long groupId)
    {
        PendingGroupState group = _pending[groupId];
        if (type == RecordType.Entry)
            group.EntryCounter++;
        if (type == RecordType.State)
            group.StateCounter++;
        return (group.EntryCounter, group.StateCounter);
    }

    private PendingGroupState GetOrAdd(long groupId)
    {
        if (_pending.TryGetValue(groupId, out PendingGroupState? pending))
            return pending;
        pending = new PendingGroupState();
        if (groups.TryGetValue(groupId, out WalGroupIndex? group))
        {
            (pending.First, pending.Last, pending.EntryCounter, pending.StateCounter) =
                (group.First, group.Last, group.EntryCounter, group.StateCounter);
        }
        _pending.Add(groupId, pending);
        return pending;
    }

    private sealed class PendingGroupState
    {
        public long First { get; set; } = 1;

        public long Last { get; set; }

        public uint EntryCounter { get; set; }

        public uint StateCounter { get; set; }

        public string? ValidateIndex(long groupId, long index)
        {
            if (index < First)
                return $"Entry {index} of group {groupId} was already released: the group's log begins at {First}.";
            return index > Last + 1 && Last >= First ? $"Entry {index} of group {groupId} leaves a gap: its log ends at {Last}." : null;
        }

        public void AddEntry(long index)
        {
            if (Last < First)
                First = index;
            Last = index;
        }
    }
}
