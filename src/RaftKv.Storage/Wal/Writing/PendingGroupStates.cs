using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace RaftKv.Storage.Wal;

/// <summary>The groups' state as it will be once the current write is durable.</summary>
internal sealed class PendingGroupStates(SortedList<long, WalGroupIndex> groups)
{
    private readonly Dictionary<long, PendingGroupState> _statesByGroup = [];

    public void Clear() => _statesByGroup.Clear();

    /// <summary>Adds a group whose bounds the write does not change.</summary>
    public void AddGroup(long groupId) => GetOrAdd(groupId);

    /// <summary>Adds a batch, or returns the reason that it is invalid. After a rejection, the caller must rebuild the pending state.</summary>
    public string? AddOrGetRejectionReason(WalBatch batch)
    {
        ReadOnlySpan<byte> remainingBytes = batch.EncodedWithTerminator[..batch.EncodedBytes];
        while (!remainingBytes.IsEmpty)
        {
            WalRecordHeader header = WalRecordHeader.DecodeUnchecked(remainingBytes);
            remainingBytes = remainingBytes[header.RecordSize..];
            ref PendingGroupState group = ref GetOrAdd(header.GroupId);
            string? validationError = header.Type switch
            {
                WalRecordType.Entry => group.GetIndexRejectionReason(header.GroupId, header.Index),
                WalRecordType.Repair when header.Index < group.FirstIndex || header.Index > group.LastIndex =>
                    $"Entry {header.Index} of group {header.GroupId} cannot be repaired: "
                        + $"the log has only entries {group.FirstIndex} to {group.LastIndex}.",
                _ => null,
            };
            if (validationError is not null)
                return validationError;
            if (header.Type == WalRecordType.Entry)
                group.AddEntry(header.Index);
        }

        return null;
    }

    /// <summary>Counts a record of a group that was already added, and returns the group's counters.</summary>
    public (uint Entries, uint States) IncrementWriteCount(WalRecordType type, long groupId)
    {
        ref PendingGroupState group = ref CollectionsMarshal.GetValueRefOrNullRef(_statesByGroup, groupId);
        Invariant.Check(!Unsafe.IsNullRef(in group));
        if (type == WalRecordType.Entry)
            group.EntryWriteCount++;
        if (type == WalRecordType.State)
            group.StateWriteCount++;
        return (group.EntryWriteCount, group.StateWriteCount);
    }

    private ref PendingGroupState GetOrAdd(long groupId)
    {
        ref PendingGroupState pending = ref CollectionsMarshal.GetValueRefOrAddDefault(_statesByGroup, groupId, out bool exists);
        if (exists)
            return ref pending;
        pending.FirstIndex = 1;
        if (groups.TryGetValue(groupId, out WalGroupIndex? group))
        {
            (pending.FirstIndex, pending.LastIndex, pending.EntryWriteCount, pending.StateWriteCount) =
                (group.FirstIndex, group.LastIndex, group.EntryWriteCount, group.StateWriteCount);
        }
        return ref pending;
    }

    private struct PendingGroupState
    {
        public long FirstIndex { get; set; }

        public long LastIndex { get; set; }

        public uint EntryWriteCount { get; set; }

        public uint StateWriteCount { get; set; }

        public readonly string? GetIndexRejectionReason(long groupId, long index)
        {
            if (index < FirstIndex)
                return $"Entry {index} of group {groupId} was already released: the group's log begins at {FirstIndex}.";
            return index > LastIndex + 1 && LastIndex >= FirstIndex
                ? $"Entry {index} of group {groupId} leaves a gap: its log ends at {LastIndex}."
                : null;
        }

        public void AddEntry(long index)
        {
            if (LastIndex < FirstIndex)
                FirstIndex = index;
            LastIndex = index;
        }
    }
}
