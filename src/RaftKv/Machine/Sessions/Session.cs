using RaftKv.Commands;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The replicated state of a session: the last write of each slot. Slots are stored in groups.</summary>
internal sealed class Session(long id)
{
    private const int SlotsPerGroup = 64;

    // The memory of a slot, excluding its response.
    private const int SlotBytes = 48;

    private readonly List<SessionSlot> _slots = [];

    // The last log entry of each group. It is kept per group, so that the stored bytes do not depend on how entries were batched.
    private readonly List<long> _lastUsedIndexByGroup = [];
    private readonly List<int> _changedGroups = [];

    public long Id => id;

    /// <summary>The last log entry that used the session.</summary>
    public long LastUsedIndex { get; private set; }

    /// <summary>The size of the kept responses, in bytes.</summary>
    public long ResponseBytes { get; private set; }

    /// <summary>The session's memory, in bytes. It is the same on every member.</summary>
    public long SizeBytes => ResponseBytes + (_slots.Count * SlotBytes);

    public int GroupCount => (_slots.Count + SlotsPerGroup - 1) / SlotsPerGroup;

    public SessionSlot this[int slotIndex] => slotIndex < _slots.Count ? _slots[slotIndex] : default;

    /// <summary>Records the last write of a slot. Returns true for the first change since <see cref="Save"/>.</summary>
    public bool SetSlot(int slotIndex, in SessionSlot lastWrite, long logIndex)
    {
        while (_slots.Count <= slotIndex)
            _slots.Add(default);
        ResponseBytes += lastWrite.ResponseBytes - _slots[slotIndex].ResponseBytes;
        _slots[slotIndex] = lastWrite;
        LastUsedIndex = logIndex;
        MarkUsed(slotIndex / SlotsPerGroup, logIndex);
        return MarkChanged(slotIndex / SlotsPerGroup) && _changedGroups.Count == 1;
    }

    /// <summary>Drops the responses that contain keys or values. Returns true for the first change since <see cref="Save"/>.</summary>
    public bool DropKeyValueResponses()
    {
        bool wasUnchanged = _changedGroups.Count == 0;
        for (int slotIndex = 0; slotIndex < _slots.Count; slotIndex++)
        {
            if (_slots[slotIndex].WithoutKeyValueResponse() is not { } slotWithoutResponse)
                continue;
            ResponseBytes -= _slots[slotIndex].ResponseBytes;
            _slots[slotIndex] = slotWithoutResponse;
            MarkChanged(slotIndex / SlotsPerGroup);
        }
        return wasUnchanged && _changedGroups.Count > 0;
    }

    /// <summary>Writes each changed group to the store as a blob.</summary>
    /// <param name="transaction">The batch that changed them.</param>
    /// <param name="writer">The writer, whose buffer is reused for each group.</param>
    public void Save(MvccWriteTransaction transaction, FieldWriter writer)
    {
        foreach (int groupIndex in _changedGroups)
        {
            writer.Reset();
            WriteGroup(writer, groupIndex);
            writer.BeginWritePass();
            WriteGroup(writer, groupIndex);
            transaction.PutBlob(BlobNames.Session(id, groupIndex), writer.Detach().Span);
        }
        _changedGroups.Clear();
    }

    /// <summary>Loads a stored group.</summary>
    public void LoadGroup(int groupIndex, ReadOnlyMemory<byte> blob)
    {
        FieldReader reader = new(blob);
        long logIndex = reader.ReadVarint(long.MaxValue);
        LastUsedIndex = Math.Max(LastUsedIndex, logIndex);
        MarkUsed(groupIndex, logIndex);
        while (_slots.Count < groupIndex * SlotsPerGroup)
            _slots.Add(default);
        while (reader.RemainingBytes > 0)
        {
            _slots.Add(SessionSlot.Read(ref reader));
            ResponseBytes += _slots[^1].ResponseBytes;
        }
        Invariant.Check(reader.IsFullyRead);
    }

    // Returns false if the group was already marked.
    private bool MarkChanged(int groupIndex)
    {
        int index = _changedGroups.BinarySearch(groupIndex);
        if (index < 0)
            _changedGroups.Insert(~index, groupIndex);
        return index < 0;
    }

    private void MarkUsed(int groupIndex, long logIndex)
    {
        while (_lastUsedIndexByGroup.Count <= groupIndex)
            _lastUsedIndexByGroup.Add(0);
        _lastUsedIndexByGroup[groupIndex] = logIndex;
    }

    private void WriteGroup(FieldWriter writer, int groupIndex)
    {
        writer.WriteVarint(_lastUsedIndexByGroup[groupIndex]);
        for (int slotIndex = groupIndex * SlotsPerGroup; slotIndex < Math.Min(_slots.Count, (groupIndex + 1) * SlotsPerGroup); slotIndex++)
            _slots[slotIndex].Write(writer);
    }
}
