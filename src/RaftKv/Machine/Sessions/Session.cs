using RaftKv.Commands;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The replicated state of a session: the last write of each slot. Slots are stored in groups.</summary>
internal sealed class Session(long id)
{
    private const int GroupSlots = 64;

    // The memory of a slot, excluding its response.
    private const int SlotBytes = 48;

    private readonly List<SessionSlot> _slots = [];

    // The last log entry of each group. It is kept per group, so that the stored bytes do not depend on how entries were batched.
    private readonly List<long> _usedAt = [];
    private readonly List<int> _changed = [];

    public long Id => id;

    /// <summary>The last log entry that used the session.</summary>
    public long LastUsed { get; private set; }

    /// <summary>The size of the kept responses, in bytes.</summary>
    public long AnswerBytes { get; private set; }

    /// <summary>The session's memory, in bytes. It is the same on every member.</summary>
    public long Bytes => AnswerBytes + (_slots.Count * SlotBytes);

    public int Groups => (_slots.Count + GroupSlots - 1) / GroupSlots;

    public SessionSlot this[int slot] => slot < _slots.Count ? _slots[slot] : default;

    /// <summary>Records the last write of a slot. Returns true for the first change since <see cref="Store"/>.</summary>
    public bool Set(int slot, in SessionSlot last, long entry)
    {
        while (_slots.Count <= slot)
            _slots.Add(default);
        AnswerBytes += last.AnswerBytes - _slots[slot].AnswerBytes;
        _slots[slot] = last;
        LastUsed = entry;
        UsedAt(slot / GroupSlots, entry);
        return MarkChanged(slot / GroupSlots) && _changed.Count == 1;
    }

    /// <summary>Drops the responses that contain keys or values. Returns true for the first change since <see cref="Store"/>.</summary>
    public bool DropPairs()
    {
        bool wasUnchanged = _changed.Count == 0;
        for (int slot = 0; slot < _slots.Count; slot++)
        {
            if (_slots[slot].WithoutPairs() is not { } dropped)
                continue;
            AnswerBytes -= _slots[slot].AnswerBytes;
            _slots[slot] = dropped;
            MarkChanged(slot / GroupSlots);
        }
        return wasUnchanged && _changed.Count > 0;
    }

    /// <summary>Writes each changed group to the store as a blob.</summary>
    /// <param name="transaction">The batch that changed them.</param>
    /// <param name="writer">The writer, whose buffer is reused for each group.</param>
    public void Store(MvccWriteTransaction transaction, WireWriter writer)
    {
        foreach (int group in _changed)
        {
            writer.Reuse();
            Write(writer, group);
            writer.Begin();
            Write(writer, group);
            transaction.PutBlob(BlobNames.Session(id, group), writer.Detach().Span);
        }
        _changed.Clear();
    }

    /// <summary>Loads a stored group.</summary>
    public void Load(int group, ReadOnlyMemory<byte> blob)
    {
        WireReader reader = new(blob);
        long entry = reader.Varint(long.MaxValue);
        LastUsed = Math.Max(LastUsed, entry);
        UsedAt(group, entry);
        while (_slots.Count < group * GroupSlots)
            _slots.Add(default);
        while (reader.Remaining > 0)
        {
            _slots.Add(SessionSlot.Read(ref reader));
            AnswerBytes += _slots[^1].AnswerBytes;
        }
        Invariant.Check(reader.Complete);
    }

    // Returns false if the group was already marked.
    private bool MarkChanged(int group)
    {
        int place = _changed.BinarySearch(group);
        if (place < 0)
            _changed.Insert(~place, group);
        return place < 0;
    }

    private void UsedAt(int group, long entry)
    {
        while (_usedAt.Count <= group)
            _usedAt.Add(0);
        _usedAt[group] = entry;
    }

    private void Write(WireWriter writer, int group)
    {
        writer.Varint(_usedAt[group]);
        for (int slot = group * GroupSlots; slot < Math.Min(_slots.Count, (group + 1) * GroupSlots); slot++)
            _slots[slot].Write(writer);
    }
}
