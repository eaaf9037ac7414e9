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
    public long Bytes => ResponseBytes + (_slots.Count * SlotBytes);

    public int GroupCount => (_slots.Count + SlotsPerGroup - 1) / SlotsPerGroup;

    public SessionSlot this[int slot] => slot < _slots.Count ? _slots[slot] : default;

    /// <summary>Records the last write of a slot. Returns true for the first change since <see cref="Save"/>.</summary>
    public bool Set(int slot, in SessionSlot lastWrite, long logIndex)
    {
        while (_slots.Count <= slot)
            _slots.Add(default);
        ResponseBytes += lastWrite.ResponseBytes - _slots[slot].ResponseBytes;
        _slots[slot] = lastWrite;
        LastUsedIndex = logIndex;
        MarkUsed(slot / SlotsPerGroup, logIndex);
        return MarkChanged(slot / SlotsPerGroup) && _changedGroups.Count == 1;
    }

    /// <summary>Drops the responses that contain keys or values. Returns true for the first change since <see cref="Save"/>.</summary>
    public bool DropKeyValueResponses()
    {
        bool wasUnchanged = _changedGroups.Count == 0;
        for (int slot = 0; slot < _slots.Count; slot++)
        {
            if (_slots[slot].WithoutKeyValueResponse() is not { } dropped)
                continue;
            ResponseBytes -= _slots[slot].ResponseBytes;
            _slots[slot] = dropped;
            MarkChanged(slot / SlotsPerGroup);
        }
        return wasUnchanged && _changedGroups.Count > 0;
    }

    /// <summary>Writes each changed group to the store as a blob.</summary>
    /// <param name="transaction">The batch that changed them.</param>
    /// <param name="writer">The writer, whose buffer is reused for each group.</param>
    public void Save(MvccWriteTransaction transaction, FieldWriter writer)
    {
        foreach (int group in _changedGroups)
        {
            writer.Reset();
            Write(writer, group);
            writer.BeginWritePass();
            Write(writer, group);
            transaction.PutBlob(BlobNames.Session(id, group), writer.Detach().Span);
        }
        _changedGroups.Clear();
    }

    /// <summary>Loads a stored group.</summary>
    public void Load(int group, ReadOnlyMemory<byte> blob)
    {
        FieldReader reader = new(blob);
        long logIndex = reader.ReadVarint(long.MaxValue);
        LastUsedIndex = Math.Max(LastUsedIndex, logIndex);
        MarkUsed(group, logIndex);
        while (_slots.Count < group * SlotsPerGroup)
            _slots.Add(default);
        while (reader.Remaining > 0)
        {
            _slots.Add(SessionSlot.Read(ref reader));
            ResponseBytes += _slots[^1].ResponseBytes;
        }
        Invariant.Check(reader.IsFullyRead);
    }

    // Returns false if the group was already marked.
    private bool MarkChanged(int group)
    {
        int index = _changedGroups.BinarySearch(group);
        if (index < 0)
            _changedGroups.Insert(~index, group);
        return index < 0;
    }

    private void MarkUsed(int group, long logIndex)
    {
        while (_lastUsedIndexByGroup.Count <= group)
            _lastUsedIndexByGroup.Add(0);
        _lastUsedIndexByGroup[group] = logIndex;
    }

    private void Write(FieldWriter writer, int group)
    {
        writer.WriteVarint(_lastUsedIndexByGroup[group]);
        for (int slot = group * SlotsPerGroup; slot < Math.Min(_slots.Count, (group + 1) * SlotsPerGroup); slot++)
            _slots[slot].Write(writer);
    }
}
