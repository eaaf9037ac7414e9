namespace RaftKv.Storage.Wal;

/// <summary>The groups' state as it will be once the current write is durable.</summary>
internal sealed class PendingGroups(SortedDictionary<long, WalGroupIndex> groups)
{
    private readonly Dictionary<long, PendingGroup> _pending = [];

    public void Clear() => _pending.Clear();

    /// <summary>Adds a group whose bounds the write does not change.</summary>
    public void Add(long number) => Get(number);

    /// <summary>Adds a batch, or returns the reason that it is invalid. After a rejection, the caller must rebuild the pending state.</summary>
    public string? TryAdd(WalBatch batch)
    {
        ReadOnlySpan<byte> rest = batch.EncodedWithTerminator[..batch.EncodedBytes];
        while (!rest.IsEmpty)
        {
            RecordHeader header = RecordHeader.Read(rest);
            rest = rest[header.Size..];
            PendingGroup group = Get(header.Group);
            string? refusal = header.Type switch
            {
                RecordType.Entry => group.ValidateIndex(header.Group, header.Index),
                RecordType.Repair when header.Index < group.First || header.Index > group.Last =>
                    $"Entry {header.Index} of group {header.Group} cannot be repaired: the log has only entries {group.First} to {group.Last}.",
                _ => null,
            };
            if (refusal is not null)
                return refusal;
            if (header.Type == RecordType.Entry)
                group.AddEntry(header.Index);
        }

        return null;
    }

    /// <summary>Counts a record of a group that was already added, and returns the group's counters.</summary>
    public (uint Entries, uint States) Count(RecordType type, long number)
    {
        PendingGroup group = _pending[number];
        if (type == RecordType.Entry)
            group.Entries++;
        if (type == RecordType.State)
            group.States++;
        return (group.Entries, group.States);
    }

    private PendingGroup Get(long number)
    {
        if (_pending.TryGetValue(number, out PendingGroup? pending))
            return pending;
        pending = new PendingGroup();
        if (groups.TryGetValue(number, out WalGroupIndex? group))
            (pending.First, pending.Last, pending.Entries, pending.States) = (group.First, group.Last, group.EntryCounter, group.StateCounter);
        _pending.Add(number, pending);
        return pending;
    }

    private sealed class PendingGroup
    {
        public long First { get; set; } = 1;

        public long Last { get; set; }

        public uint Entries { get; set; }

        public uint States { get; set; }

        public string? ValidateIndex(long number, long index)
        {
            if (index < First)
                return $"Entry {index} of group {number} was already released: the group's log begins at {First}.";
            return index > Last + 1 && Last >= First ? $"Entry {index} of group {number} leaves a gap: its log ends at {Last}." : null;
        }

        public void AddEntry(long index)
        {
            if (Last < First)
                First = index;
            Last = index;
        }
    }
}
