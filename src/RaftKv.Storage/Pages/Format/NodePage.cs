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
internal readonly unsafe struct NodePage(byte* start)
{
    public const int HeaderBytes = 32;
    public const int SlotBytes = 8;
    public const int LeafCellBytes = 2;
    public const int BranchCellBytes = 16;
    public const int RunFlag = 0x8000;
    public const int LongFlag = 0x8000;

    /// <summary>The minimum inline bytes of a long key after the prefix, so that the slot's four key bytes are all available.</summary>
    public const int LongSuffixBytesMin = 4;

    private const long RunFreeFlag = long.MinValue;

    public byte* Start => start;

    public uint Number { get => *(uint*)start; set => *(uint*)start = value; }

    public PageKind Kind { get => (PageKind)start[4]; set => start[4] = (byte)value; }

    public int Level { get => start[5]; set => start[5] = (byte)value; }

    public int Count { get => *(ushort*)(start + 6); set => *(ushort*)(start + 6) = (ushort)value; }

    public int CellsStart { get => *(ushort*)(start + 8); set => *(ushort*)(start + 8) = (ushort)value; }

    public int FragmentedBytes { get => *(ushort*)(start + 10); set => *(ushort*)(start + 10) = (ushort)value; }

    public int PrefixLength { get => *(ushort*)(start + 12); set => *(ushort*)(start + 12) = (ushort)value; }

    public int PrefixOffset { get => *(ushort*)(start + 14); set => *(ushort*)(start + 14) = (ushort)value; }

    public long Transaction { get => *(long*)(start + 16); set => *(long*)(start + 16) = value; }

    public bool IsLeaf => Kind == PageKind.Leaf;

    public int CellHeaderBytes => IsLeaf ? LeafCellBytes : BranchCellBytes;

    public ReadOnlySpan<byte> Prefix => new(start + PrefixOffset, PrefixLength);

    /// <summary>Bytes between the slots and the cells.</summary>
    public int GapBytes => CellsStart - HeaderBytes - Count * SlotBytes;

    private byte* Slot(int index) => start + HeaderBytes + index * SlotBytes;

    public int CellOffset(int index) => *(ushort*)(Slot(index) + 4);

    /// <summary>Bytes of the key after the prefix that are in the cell.</summary>
    public int SuffixLength(int index) => *(ushort*)(Slot(index) + 6) & ~LongFlag;

    /// <summary>Whether the cell has only the beginning of its key.</summary>
    public bool IsLongKey(int index) => (*(ushort*)(Slot(index) + 6) & LongFlag) != 0;

    /// <summary>Returns the overflow run that holds the rest of a long key.</summary>
    public RunReference KeyRun(int index) => RunReference.FromEnd(new ReadOnlySpan<byte>(start, KeyEnd(index)));

    /// <summary>Updates the reference to a long key's overflow run.</summary>
    public void SetKeyRun(int index, RunReference run)
        => run.Write(new Span<byte>(start + KeyEnd(index) - RunReference.Bytes, RunReference.Bytes));

    private int KeyEnd(int index) => CellOffset(index) + CellHeaderBytes + StoredLength(index);

    // Returns the key's size in the cell, including any run reference.
    private int StoredLength(int index)
    {
        int length = *(ushort*)(Slot(index) + 6);
        return length < LongFlag ? length : (length & ~LongFlag) + RunReference.Bytes;
    }

    /// <summary>Returns the inline part of the key after the prefix.</summary>
    public ReadOnlySpan<byte> Suffix(int index) => new(start + CellOffset(index) + CellHeaderBytes, SuffixLength(index));

    public int KeyLength(int index) => PrefixLength + SuffixLength(index) + (IsLongKey(index) ? (int)KeyRun(index).Length : 0);

    /// <summary>Copies a key, reading the rest of a long one from the file.</summary>
    public int CopyKey(int index, PageFile file, Span<byte> destination)
    {
        Prefix.CopyTo(destination);
        Suffix(index).CopyTo(destination[PrefixLength..]);
        int length = PrefixLength + SuffixLength(index);
        return IsLongKey(index) ? length + file.ReadRun(KeyRun(index), destination[length..]) : length;
    }

    public byte[] Key(int index, PageFile file)
    {
        var key = new byte[KeyLength(index)];
        CopyKey(index, file, key);
        return key;
    }

    /// <summary>Value length and the run flag, as stored.</summary>
    public int ValueInfo(int index) => *(ushort*)(start + CellOffset(index));

    public ReadOnlySpan<byte> Value(int index)
    {
        int cell = CellOffset(index);
        return new ReadOnlySpan<byte>(start + cell + LeafCellBytes + StoredLength(index), *(ushort*)(start + cell) & ~RunFlag);
    }

    /// <summary>Returns the reference to a leaf cell's value. For an inline value, it is a reference to an empty run.</summary>
    public ValueReference Reference(int index) => (ValueInfo(index) & RunFlag) != 0 ? ValueReference.FromEnd(Value(index)) : default;

    /// <summary>Updates the reference to a value that is outside its cell.</summary>
    public void SetReference(int index, ValueReference value)
    {
        int end = CellOffset(index) + CellLength(index);
        value.Write(new Span<byte>(start + end - RunReference.Bytes, RunReference.Bytes));
    }

    public PagePointer Child(int index)
    {
        uint* cell = (uint*)(start + CellOffset(index));
        return new PagePointer(cell[0], cell[1]);
    }

    public void SetChild(int index, PagePointer child)
    {
        uint* cell = (uint*)(start + CellOffset(index));
        cell[0] = child.Page;
        cell[1] = child.Checksum;
    }

    /// <summary>Whether a cell's own key or value uses an overflow run.</summary>
    public bool HasRun(int index) => IsLongKey(index) || (IsLeaf && (ValueInfo(index) & RunFlag) != 0);

    private ref long Summary(int index) => ref *(long*)(start + CellOffset(index) + 8);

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
            if (IsLongKey(i) || !IsRunFree(i))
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
    public int UsedBytes(int pageSizeBytes) => HeaderBytes + Count * SlotBytes + (pageSizeBytes - CellsStart - FragmentedBytes);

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
            int order = CompareToPrefix(key, prefixLength);
            if (order != 0)
                return order < 0 ? Math.Min(low, high) : high;
            key = key[prefixLength..];
        }
        uint head = Head(key);
        uint* slots = (uint*)(start + HeaderBytes);
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            uint other = slots[middle * 2];
            int order = other == head ? CompareSuffix(middle, key, file) : (other < head ? -1 : 1);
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

    private int CompareToPrefix(ReadOnlySpan<byte> key, int prefixLength)
    {
        int shared = Math.Min(key.Length, prefixLength);
        int order = key[..shared].SequenceCompareTo(new ReadOnlySpan<byte>(start + PrefixOffset, shared));
        return order != 0 ? order : (key.Length < prefixLength ? -1 : 0);
    }

    // Compares a stored key with the search key, both without the prefix.
    private int CompareSuffix(int index, ReadOnlySpan<byte> key, PageFile file)
        => IsLongKey(index) ? CompareLongKey(index, key, file) : Suffix(index).SequenceCompareTo(key);

    private int CompareLongKey(int index, ReadOnlySpan<byte> key, PageFile file)
    {
        ReadOnlySpan<byte> suffix = Suffix(index);
        int shared = Math.Min(suffix.Length, key.Length);
        int order = suffix[..shared].SequenceCompareTo(key[..shared]);
        if (order != 0 || key.Length <= suffix.Length)
            return order != 0 ? order : 1;
        var run = new byte[KeyRun(index).Length];
        file.ReadRun(KeyRun(index), run);
        return run.AsSpan().SequenceCompareTo(key[shared..]);
    }

    /// <summary>The first four bytes as a number that sorts like them.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static uint Head(ReadOnlySpan<byte> suffix)
    {
        if (suffix.Length >= 4)
            return BinaryPrimitives.ReadUInt32BigEndian(suffix);
        uint head = 0;
        for (int i = 0; i < suffix.Length; i++)
            head |= (uint)suffix[i] << (24 - 8 * i);
        return head;
    }

    /// <summary>Prefetches the header and the first slots into the CPU cache.</summary>
    public void PrefetchHead()
    {
        if (!Sse.IsSupported)
            return;
        Sse.Prefetch0(start);
        Sse.Prefetch0(start + 64);
        Sse.Prefetch0(start + 128);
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
            Sse.Prefetch0(start + CellOffset(i));
    }

    /// <summary>Makes an empty page.</summary>
    public void Clear(uint number, PageKind kind, int level, long transaction, int pageSizeBytes)
    {
        Initialize(number, kind, level, transaction, pageSizeBytes);
        ClearGap();
    }

    /// <summary>Initializes an empty page without clearing its free space; see <see cref="ClearGap"/>.</summary>
    public void Initialize(uint number, PageKind kind, int level, long transaction, int pageSizeBytes)
    {
        new Span<byte>(start, HeaderBytes).Clear();
        Number = number;
        Kind = kind;
        Level = level;
        Transaction = transaction;
        CellsStart = pageSizeBytes;
        PrefixOffset = 0;
    }

    /// <summary>Zeroes the free space between the slots and the cells.</summary>
    public void ClearGap() => new Span<byte>(start + HeaderBytes + Count * SlotBytes, GapBytes).Clear();

    /// <summary>Inserts a slot and allocates its cell. The caller must check <see cref="GapBytes"/> first, and fill the cell afterwards.</summary>
    public byte* Insert(int index, ReadOnlySpan<byte> suffix, bool isLong, int cellLength)
    {
        int cell = CellsStart - cellLength;
        Invariant.Check(GapBytes >= cellLength + SlotBytes);
        byte* slot = Slot(index);
        Buffer.MemoryCopy(slot, slot + SlotBytes, (long)(Count - index) * SlotBytes, (long)(Count - index) * SlotBytes);
        CellsStart = cell;
        Count++;
        SetSlot(index, suffix, isLong, cell);
        return start + cell;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void SetSlot(int index, ReadOnlySpan<byte> suffix, bool isLong, int cell)
    {
        byte* slot = Slot(index);
        *(uint*)slot = Head(suffix);
        *(ushort*)(slot + 4) = (ushort)cell;
        *(ushort*)(slot + 6) = (ushort)(suffix.Length | (isLong ? LongFlag : 0));
    }

    /// <summary>Removes a slot. Its cell's space is unusable until the page is rebuilt.</summary>
    public void Remove(int index)
    {
        FragmentedBytes += CellLength(index);
        byte* slot = Slot(index);
        long bytesAfter = (long)(Count - index - 1) * SlotBytes;
        Buffer.MemoryCopy(slot + SlotBytes, slot, bytesAfter, bytesAfter);
        Count--;
        if (!IsLeaf && index == 0 && Count > 0)
        {
            FragmentedBytes += StoredLength(0);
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
            if (IsLongKey(i) && (SuffixLength(i) < LongSuffixBytesMin || KeyRun(i).Length is < 1 or > RunReference.KeyBytesMax))
                return $"page {number} has a long key at slot {i} with an invalid length";
            if (IsLeaf && (ValueInfo(i) & RunFlag) != 0 && (Value(i).Length < RunReference.Bytes || !Reference(i).IsValid(pageSizeBytes)))
                return $"page {number} has an invalid reference to a value at slot {i}";
        }
        return null;
    }
}
