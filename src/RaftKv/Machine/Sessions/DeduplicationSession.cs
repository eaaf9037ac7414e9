using RaftKv.Commands;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The replicated state of a session: the last write of each slot. Slots are stored in blocks.</summary>
internal sealed class DeduplicationSession(long id)
{
    private const int SlotsPerBlock = 64;

    // The memory of a slot, excluding its response.
    private const int SlotOverheadBytes = 48;

    private readonly List<SessionSlot> _slots = [];

    // The last log entry of each block. It is kept per block, so that the stored bytes do not depend on how entries were batched.
    private readonly List<long> _lastUsedLogIndexByBlock = [];
    private readonly List<int> _changedBlockIndexes = [];

    public long Id => id;

    /// <summary>The last log entry that used the session.</summary>
    public long LastUsedLogIndex { get; private set; }

    /// <summary>The size of the kept responses, in bytes.</summary>
    public long CachedResponseBytes { get; private set; }

    /// <summary>The session's memory, in bytes. It is the same on every member.</summary>
    public long SizeBytes => CachedResponseBytes + (_slots.Count * SlotOverheadBytes);

    public int BlockCount => (_slots.Count + SlotsPerBlock - 1) / SlotsPerBlock;

    public SessionSlot this[int slotIndex] => slotIndex < _slots.Count ? _slots[slotIndex] : default;

    /// <summary>Returns a stored block without the unused slots at its end. An invalid block is returned whole.</summary>
    public static ReadOnlyMemory<byte> TrimPadding(ReadOnlyMemory<byte> block)
    {
        // An unused slot is a zero byte. A response can end with one too, so only reading the slots tells them apart.
        if (block.Span is not [.., 0])
            return block;
        FieldReader reader = new(block);
        reader.ReadVarint(long.MaxValue);
        int paddingBytes = 0;
        while (reader.RemainingBytes > 0)
            paddingBytes = SessionSlot.Read(ref reader).Sequence == 0 ? paddingBytes + 1 : 0;
        return reader.IsFullyRead ? block[..^paddingBytes] : block;
    }

    /// <summary>Records the last write of a slot. Returns true for the first change since <see cref="Save"/>.</summary>
    public bool SetSlot(int slotIndex, in SessionSlot lastWrite, long logIndex)
    {
        while (_slots.Count <= slotIndex)
            _slots.Add(default);
        CachedResponseBytes += lastWrite.CachedResponseBytes - _slots[slotIndex].CachedResponseBytes;
        _slots[slotIndex] = lastWrite;
        LastUsedLogIndex = logIndex;
        MarkBlockUsed(slotIndex / SlotsPerBlock, logIndex);
        return TryMarkBlockChanged(slotIndex / SlotsPerBlock) && _changedBlockIndexes.Count == 1;
    }

    /// <summary>Drops the responses that contain keys or values. Returns true for the first change since <see cref="Save"/>.</summary>
    public bool DropKeyValueResponses()
    {
        bool wasUnchanged = _changedBlockIndexes.Count == 0;
        for (int slotIndex = 0; slotIndex < _slots.Count; slotIndex++)
        {
            if (_slots[slotIndex].WithoutKeyValueResponse() is not { } slotWithoutResponse)
                continue;
            CachedResponseBytes -= _slots[slotIndex].CachedResponseBytes;
            _slots[slotIndex] = slotWithoutResponse;
            TryMarkBlockChanged(slotIndex / SlotsPerBlock);
        }
        return wasUnchanged && _changedBlockIndexes.Count > 0;
    }

    /// <summary>Writes each changed block to the store as a blob.</summary>
    /// <param name="transaction">The batch that changed them.</param>
    /// <param name="writer">The writer, whose buffer is reused for each block.</param>
    /// <param name="format">The machine format of the entries that changed them.</param>
    public void Save(MvccWriteTransaction transaction, FieldWriter writer, int format)
    {
        foreach (int blockIndex in _changedBlockIndexes)
        {
            int endSlotIndex = Math.Min(_slots.Count, (blockIndex + 1) * SlotsPerBlock);
            // A changed block has a used slot, at which this loop ends.
            while (!MachineFormat.PadsSessionBlocks(format) && _slots[endSlotIndex - 1].Sequence == 0)
                endSlotIndex--;
            writer.Reset();
            WriteBlock(writer, blockIndex, endSlotIndex);
            writer.BeginWritePass();
            WriteBlock(writer, blockIndex, endSlotIndex);
            transaction.PutBlob(BlobNames.ForSessionBlock(id, blockIndex), writer.GetWrittenBytes().Span);
        }
        _changedBlockIndexes.Clear();
    }

    /// <summary>Loads a stored block.</summary>
    public void LoadBlock(int blockIndex, ReadOnlyMemory<byte> blob)
    {
        FieldReader reader = new(blob);
        long logIndex = reader.ReadVarint(long.MaxValue);
        LastUsedLogIndex = Math.Max(LastUsedLogIndex, logIndex);
        MarkBlockUsed(blockIndex, logIndex);
        while (_slots.Count < blockIndex * SlotsPerBlock)
            _slots.Add(default);
        while (reader.RemainingBytes > 0)
        {
            _slots.Add(SessionSlot.Read(ref reader));
            CachedResponseBytes += _slots[^1].CachedResponseBytes;
        }
        Invariant.Check(reader.IsFullyRead);
    }

    // Returns false if the block was already marked.
    private bool TryMarkBlockChanged(int blockIndex)
    {
        int index = _changedBlockIndexes.BinarySearch(blockIndex);
        if (index < 0)
            _changedBlockIndexes.Insert(~index, blockIndex);
        return index < 0;
    }

    private void MarkBlockUsed(int blockIndex, long logIndex)
    {
        while (_lastUsedLogIndexByBlock.Count <= blockIndex)
            _lastUsedLogIndexByBlock.Add(0);
        _lastUsedLogIndexByBlock[blockIndex] = logIndex;
    }

    private void WriteBlock(FieldWriter writer, int blockIndex, int endSlotIndex)
    {
        writer.WriteVarint(_lastUsedLogIndexByBlock[blockIndex]);
        for (int slotIndex = blockIndex * SlotsPerBlock; slotIndex < endSlotIndex; slotIndex++)
            _slots[slotIndex].Write(writer);
    }
}
