using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics.X86;

namespace RaftKv.Storage.Pages;

/// <summary>
/// A slotted page for a leaf or a branch: a header, sorted slots that grow forward, and cells that grow backward from the end. The keys' common
/// prefix is stored once. Each slot has the next four bytes of its key, so a search rarely reads the cells.
/// </summary>
/// <remarks>
/// Header (32 bytes, little endian): 0 number u32; 4 kind u8; 5 level u8; 6 slot count u16; 8 lowest cell byte u16; 10 fragmented cell bytes u16; 12
/// prefix length u16; 14 prefix offset u16; 16 transaction i64; 24 zero. Slot (8 bytes): 0 next four key bytes after the prefix as a big-endian
/// number, zero padded, u32; 4 cell offset u16; 6 length of the key after the prefix u16 (top bit: the cell has only the start of the key, followed
/// by a reference to the run with the rest). Leaf cell: value length u16 (top bit: the value is a reference to a run), key rest, value. Branch cell:
/// child page u32, child checksum u32, entries below the child i64 (top bit: the subtree has no overflow runs), key rest. The first slot of a branch
/// has no key: it covers all keys below the second slot's key. The entry counts let a range be counted in one descent, and let a subtree without
/// overflow runs be dropped without reading its leaves.
/// </remarks>
internal readonly unsafe struct NodePage(byte* at)
{
    public const int HeaderBytes = 32;
    public const int SlotBytes = 8;
    public const int LeafCellBytes = 2;
    public const int BranchCellBytes = 16;
    public const int RunFlag = 0x8000;
    public const int LongFlag = 0x8000;

    /// <summary>The minimum inline bytes of a long key after the prefix, so that the slot's four key bytes are all available.</summary>
    public const int LongRestBytesMin = 4;

    private const long RunFreeFlag = long.MinValue;

    public byte* At => at;

    public uint Number { get => *(uint*)at; set => *(uint*)at = value; }

    public PageKind Kind { get => (PageKind)at[4]; set => at[4] = (byte)value; }

    public int Level { get => at[5]; set => at[5] = (byte)value; }

    public int Count { get => *(ushort*)(at + 6); set => *(ushort*)(at + 6) = (ushort)value; }

    public int CellsStart { get => *(ushort*)(at + 8); set => *(ushort*)(at + 8) = (ushort)value; }

    public int LostBytes { get => *(ushort*)(at + 10); set => *(ushort*)(at + 10) = (ushort)value; }

    public int PrefixLength { get => *(ushort*)(at + 12); set => *(ushort*)(at + 12) = (ushort)value; }

    public int PrefixOffset { get => *(ushort*)(at + 14); set => *(ushort*)(at + 14) = (ushort)value; }

    public long Transaction { get => *(long*)(at + 16); set => *(long*)(at + 16) = value; }

    public bool IsLeaf => Kind == PageKind.Leaf;

    public int CellHeaderBytes => IsLeaf ? LeafCellBytes : BranchCellBytes;

    public ReadOnlySpan<byte> Prefix => new(at + PrefixOffset, PrefixLength);

    /// <summary>Bytes between the slots and the cells.</summary>
    public int Gap => CellsStart - HeaderBytes - Count * SlotBytes;

    private byte* Slot(int index) => at + HeaderBytes + index * SlotBytes;

    public int CellOffset(int index) => *(ushort*)(Slot(index) + 4);

    /// <summary>Bytes of the key after the prefix that are in the cell.</summary>
    public int RestLength(int index) => *(ushort*)(Slot(index) + 6) & ~LongFlag;

    /// <summary>Whether the cell has only the beginning of its key.</summary>
    public bool IsLong(int index) => (*(ushort*)(Slot(index) + 6) & LongFlag) != 0;

    /// <summary>Returns the overflow run that holds the rest of a long key.</summary>
    public RunReference KeyRun(int index) => RunReference.FromEnd(new ReadOnlySpan<byte>(at, KeyEnd(index)));

    /// <summary>Updates the reference to a long key's overflow run.</summary>
    public void SetKeyRun(int index, RunReference run)
        => run.Write(new Span<byte>(at + KeyEnd(index) - RunReference.Bytes, RunReference.Bytes));

    private int KeyEnd(int index) => CellOffset(index) + CellHeaderBytes + StoredLength(index);

    // Returns the key's size in the cell, including any run reference.
    private int StoredLength(int index)
    {
        int length = *(ushort*)(Slot(index) + 6);
        return length < LongFlag ? length : (length & ~LongFlag) + RunReference.Bytes;
    }

    /// <summary>Returns the inline part of the key after the prefix.</summary>
    public ReadOnlySpan<byte> Rest(int index) => new(at + CellOffset(index) + CellHeaderBytes, RestLength(index));

    public int KeyLength(int index) => PrefixLength + RestLength(index) + (IsLong(index) ? (int)KeyRun(index).Length : 0);

    /// <summary>Copies a key, reading the rest of a long one from the file.</summary>
    public int CopyKey(int index, PageFile file, Span<byte> destination)
    {
        Prefix.CopyTo(destination);
        Rest(index).CopyTo(destination[PrefixLength..]);
        int length = PrefixLength + RestLength(index);
        return IsLong(index) ? length + file.ReadRun(KeyRun(index), destination[length..]) : length;
    }

    public byte[] Key(int index, PageFile file)
    {
        var key = new byte[KeyLength(index)];
        CopyKey(index, file, key);
        return key;
    }

    /// <summary>Value length and the run flag, as stored.</summary>
    public int ValueInfo(int index) => *(ushort*)(at + CellOffset(index));

    public ReadOnlySpan<byte> Value(int index)
    {
        int cell = CellOffset(index);
        return new ReadOnlySpan<byte>(at + cell + LeafCellBytes + StoredLength(index), *(ushort*)(at + cell) & ~RunFlag);
    }

    /// <summary>Returns the reference to a leaf cell's value. For an inline value, it is a reference to an empty run.</summary>
    public ValueReference Reference(int index) => (ValueInfo(index) & RunFlag) != 0 ? ValueReference.FromEnd(Value(index)) : default;

    /// <summary>Updates the reference to a value that is outside its cell.</summary>
    public void SetReference(int index, ValueReference value)
    {
        int end = CellOffset(index) + CellLength(index);
        value.Write(new Span<byte>(at + end - RunReference.Bytes, RunReference.Bytes));
    }

    public PagePointer Child(int index)
    {
        uint* cell = (uint*)(at + CellOffset(index));
        return new PagePointer(cell[0], cell[1]);
    }

    public void SetChild(int index, PagePointer child)
    {
        uint* cell = (uint*)(at + CellOffset(index));
        cell[0] = child.Page;
        cell[1] = child.Checksum;
    }

    /// <summary>Whether a cell's own key or value uses an overflow run.</summary>
    public bool HasRun(int index) => IsLong(index) || (IsLeaf && (ValueInfo(index) & RunFlag) != 0);

    private ref long Summary(int index) => ref *(long*)(at + CellOffset(index) + 8);

    /// <summary>Entries in the leaves below a child.</summary>
    public long ChildCount(int index) => Summary(index) & ~RunFreeFlag;

    /// <summary>Whether a child's subtree is known to have no overflow runs.</summary>
    public bool IsRunFree(int index) => (Summary(index) & RunFreeFlag) != 0;

    public void SetChildCount(int index, long count) => Summary(index) = (Summary(index) & RunFreeFlag) | count;

    /// <summary>Records that a child's subtree has an overflow run.</summary>
    public void SetHasRuns(int index) => Summary(index) &= ~RunFreeFlag;

    public void SetSummary(int index, long summary) => Summary(index) = summary;

    /// <summary>Entries in the leaves below this page, or in it when it is a leaf.</summary>
    public long EntryCount() => Summarize() & ~RunFreeFlag;

    /// <summary>Computes the summary that this page's parent stores: the subtree's entry count, and whether it is free of overflow runs.</summary>
    public long Summarize()
    {
        if (IsLeaf)
            return SummarizeLeaf();
        long count = 0;
        long runFree = RunFreeFlag;
        for (int i = 0; i < Count; i++)
        {
            count += ChildCount(i);
            if (IsLong(i) || !IsRunFree(i))
                runFree = 0;
        }
        return count | runFree;
    }

    private long SummarizeLeaf()
    {
        int count = Count;
        int flags = 0;
        for (int i = 0; i < count; i++)
            flags |= (*(ushort*)(Slot(i) + 6) & LongFlag) | (ValueInfo(i) & RunFlag);
        return flags == 0 ? (uint)count | RunFreeFlag : count;
    }

    public int CellLength(int index)
        => IsLeaf ? LeafCellBytes + StoredLength(index) + (ValueInfo(index) & ~RunFlag) : BranchCellBytes + StoredLength(index);

    /// <summary>The bytes in use, excluding those of removed cells.</summary>
    public int UsedBytes(int pageSizeBytes) => HeaderBytes + Count * SlotBytes + (pageSizeBytes - CellsStart - LostBytes);

    /// <summary>The first slot whose key is not below <paramref name="key"/>; in a branch never slot 0.</summary>
    /// <param name="key">The key.</param>
    /// <param name="file">The file, which is read if the inline part of a long key does not decide a comparison.</param>
    /// <param name="found">Whether the slot's key equals the given key.</param>
    public int LowerBound(ReadOnlySpan<byte> key, PageFile file, out bool found)
    {
        int low = IsLeaf ? 0 : 1;
        int high = Count;
        found = false;
        int prefixLength = PrefixLength;
        if (prefixLength > 0)
        {
            int order = OrderToPrefix(key, prefixLength);
            if (order != 0)
                return order < 0 ? Math.Min(low, high) : high;
            key = key[prefixLength..];
        }
        uint head = Head(key);
        uint* slots = (uint*)(at + HeaderBytes);
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            uint other = slots[middle * 2];
            int order = other == head ? OrderOfRest(middle, key, file) : (other < head ? -1 : 1);
            if (order < 0)
            {
                low = middle + 1;
                continue;
            }
            high = middle;
            if (order == 0)
            {
                found = true;
                return middle;
            }
        }
        return low;
    }

    /// <summary>The child whose range holds <paramref name="key"/>.</summary>
    public int FindChild(ReadOnlySpan<byte> key, PageFile file)
    {
        int index = LowerBound(key, file, out bool found);
        return found ? index : index - 1;
    }

    private int OrderToPrefix(ReadOnlySpan<byte> key, int prefixLength)
    {
        int shared = Math.Min(key.Length, prefixLength);
        int order = key[..shared].SequenceCompareTo(new ReadOnlySpan<byte>(at + PrefixOffset, shared));
        return order != 0 ? order : (key.Length < prefixLength ? -1 : 0);
    }

    // Compares a stored key with the search key, both without the prefix.
    private int OrderOfRest(int index, ReadOnlySpan<byte> key, PageFile file)
        => IsLong(index) ? OrderOfLong(index, key, file) : Rest(index).SequenceCompareTo(key);

    private int OrderOfLong(int index, ReadOnlySpan<byte> key, PageFile file)
    {
        ReadOnlySpan<byte> rest = Rest(index);
        int shared = Math.Min(rest.Length, key.Length);
        int order = rest[..shared].SequenceCompareTo(key[..shared]);
        if (order != 0 || key.Length <= rest.Length)
            return order != 0 ? order : 1;
        var run = new byte[KeyRun(index).Length];
        file.ReadRun(KeyRun(index), run);
        return run.AsSpan().SequenceCompareTo(key[shared..]);
    }

    /// <summary>The first four bytes as a number that sorts like them.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static uint Head(ReadOnlySpan<byte> rest)
    {
        if (rest.Length >= 4)
            return BinaryPrimitives.ReadUInt32BigEndian(rest);
        uint head = 0;
        for (int i = 0; i < rest.Length; i++)
            head |= (uint)rest[i] << (24 - 8 * i);
        return head;
    }

    /// <summary>Prefetches the header and the first slots into the CPU cache.</summary>
    public void PrefetchHead()
    {
        if (!Sse.IsSupported)
            return;
        Sse.Prefetch0(at);
        Sse.Prefetch0(at + 64);
        Sse.Prefetch0(at + 128);
    }

    /// <summary>
    /// Prefetches the cells of consecutive slots. Cells are scattered across the page, so the CPU cannot predict them and would stall on each.
    /// </summary>
    /// <param name="from">The first slot.</param>
    /// <param name="to">The exclusive end slot.</param>
    public void PrefetchCells(int from, int to)
    {
        if (!Sse.IsSupported)
            return;
        for (int i = from; i < to; i++)
            Sse.Prefetch0(at + CellOffset(i));
    }

    /// <summary>Makes an empty page.</summary>
    public void Clear(uint number, PageKind kind, int level, long transaction, int pageSizeBytes)
    {
        Begin(number, kind, level, transaction, pageSizeBytes);
        ClearGap();
    }

    /// <summary>Initializes an empty page without clearing its free space; see <see cref="ClearGap"/>.</summary>
    public void Begin(uint number, PageKind kind, int level, long transaction, int pageSizeBytes)
    {
        new Span<byte>(at, HeaderBytes).Clear();
        Number = number;
        Kind = kind;
        Level = level;
        Transaction = transaction;
        CellsStart = pageSizeBytes;
        PrefixOffset = 0;
    }

    /// <summary>Zeroes the free space between the slots and the cells.</summary>
    public void ClearGap() => new Span<byte>(at + HeaderBytes + Count * SlotBytes, Gap).Clear();

    /// <summary>Inserts a slot and allocates its cell. The caller must check <see cref="Gap"/> first, and fill the cell afterwards.</summary>
    public byte* Insert(int index, ReadOnlySpan<byte> rest, bool isLong, int cellLength)
    {
        int cell = CellsStart - cellLength;
        Invariant.Check(Gap >= cellLength + SlotBytes);
        byte* slot = Slot(index);
        Buffer.MemoryCopy(slot, slot + SlotBytes, (long)(Count - index) * SlotBytes, (long)(Count - index) * SlotBytes);
        CellsStart = cell;
        Count++;
        SetSlot(index, rest, isLong, cell);
        return at + cell;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void SetSlot(int index, ReadOnlySpan<byte> rest, bool isLong, int cell)
    {
        byte* slot = Slot(index);
        *(uint*)slot = Head(rest);
        *(ushort*)(slot + 4) = (ushort)cell;
        *(ushort*)(slot + 6) = (ushort)(rest.Length | (isLong ? LongFlag : 0));
    }

    /// <summary>Removes a slot. Its cell's space is unusable until the page is rebuilt.</summary>
    public void Remove(int index)
    {
        LostBytes += CellLength(index);
        byte* slot = Slot(index);
        long after = (long)(Count - index - 1) * SlotBytes;
        Buffer.MemoryCopy(slot + SlotBytes, slot, after, after);
        Count--;
        if (!IsLeaf && index == 0 && Count > 0)
        {
            LostBytes += StoredLength(0);
            SetSlot(0, default, false, CellOffset(0));
        }
    }

    /// <summary>Checks that every offset lies inside the page. Returns a description of the defect, or null.</summary>
    public string? Validate(uint number, int pageSizeBytes)
    {
        if (Number != number)
            return $"page {number} has the page number {Number} in its header";
        if (Kind is not (PageKind.Leaf or PageKind.Branch) || IsLeaf != (Level == 0))
            return $"page {number} is not a tree node";
        int slotsEnd = HeaderBytes + Count * SlotBytes;
        if (Count == 0 || slotsEnd > CellsStart || CellsStart > pageSizeBytes || PrefixOffset + PrefixLength > pageSizeBytes)
            return $"page {number} has an inconsistent header";
        for (int i = 0; i < Count; i++)
        {
            int cell = CellOffset(i);
            if (cell < slotsEnd || cell + CellHeaderBytes > pageSizeBytes || cell + CellLength(i) > pageSizeBytes)
                return $"page {number} has an out-of-bounds cell at slot {i}";
            if (IsLong(i) && (RestLength(i) < LongRestBytesMin || KeyRun(i).Length is < 1 or > RunReference.KeyBytesMax))
                return $"page {number} has a long key at slot {i} with an invalid length";
            if (IsLeaf && (ValueInfo(i) & RunFlag) != 0 && (Value(i).Length < RunReference.Bytes || !Reference(i).IsValid(pageSizeBytes)))
                return $"page {number} has an invalid reference to a value at slot {i}";
        }
        return null;
    }
}
