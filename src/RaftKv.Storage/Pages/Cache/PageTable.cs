using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace RaftKv.Storage.Pages;

/// <summary>
/// Maps a page number to its <see cref="PageTableEntry"/> with a three-level radix tree. The native memory never moves, so readers need no lock. Only
/// cached pages have entries, so the table grows with the cache and not with the file: each cached page needs at most two nodes.
/// </summary>
/// <remarks>
/// Changes require the cache's lock. Entries are added and removed in leaves of consecutive pages. Readers may still access a removed node, so its
/// memory must stay unchanged until their accesses end.
/// </remarks>
internal sealed unsafe class PageTable : IDisposable
{
    /// <summary>The size of one node of the table.</summary>
    public const int NodeBytes = EntriesPerLeaf * 16;

    /// <summary>The number of entries in one leaf.</summary>
    public const int EntriesPerLeaf = 1 << LeafShift;

    private const int LeafShift = 5;
    private const int BranchShift = 6;
    private const int BranchMask = (1 << BranchShift) - 1;
    private const int InitialRootLength = 64;

    private readonly Stack<long> _freeNodes = new();
    private readonly List<long> _allocatedRootArrays = [];    // readers may still use the earlier ones
    private PageTableEntry*** _root;
    private uint _rootLength;

    public PageTable() => GrowRoot(InitialRootLength);

    /// <summary>Leaves below this number may exist.</summary>
    public uint LeafIndexEnd { get; private set; }

    /// <summary>The native memory of the root arrays, in addition to the pieces.</summary>
    public long RootBytes { get; private set; }

    /// <summary>Whether enough memory is available for one <see cref="GetOrAdd"/>.</summary>
    public bool HasFreeNodesForOneEntry => _freeNodes.Count >= 2;

    /// <summary>Returns a page's entry, or null if its leaf does not exist.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public PageTableEntry* Find(uint page)
    {
        PageTableEntry* leaf = GetLeaf(page >> LeafShift);
        return leaf == null ? null : leaf + (page & (EntriesPerLeaf - 1));
    }

    /// <summary>Returns a leaf's entries, or null if the leaf does not exist.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public PageTableEntry* GetLeaf(uint leafIndex)
    {
        // Read the length first, because it is published after the root array.
        if (leafIndex >> BranchShift >= Volatile.Read(ref _rootLength))
            return null;
        PageTableEntry** branch = _root[leafIndex >> BranchShift];
        return branch == null ? null : branch[leafIndex & BranchMask];
    }

    /// <summary>
    /// Returns how many leaves a scan can skip from a missing leaf: the rest of the branch if the branch is missing too, and otherwise 1.
    /// </summary>
    public uint MissingLeavesToSkip(uint leafIndex)
        => leafIndex >> BranchShift < _rootLength && _root[leafIndex >> BranchShift] != null ? 1 : BranchMask + 1 - (leafIndex & BranchMask);

    /// <summary>Adds memory for the table's nodes.</summary>
    public void AddNodeMemory(byte* memory, int bytes)
    {
        for (int offset = 0; offset + NodeBytes <= bytes; offset += NodeBytes)
            _freeNodes.Push((long)(memory + offset));
    }

    /// <summary>Reuses the memory of a node that no reader can access any more.</summary>
    public void ReturnNode(long nodeAddress) => _freeNodes.Push(nodeAddress);

    /// <summary>Returns a page's entry, and creates it if necessary. <see cref="HasFreeNodesForOneEntry"/> must be true.</summary>
    public PageTableEntry* GetOrAdd(uint page)
    {
        uint leafIndex = page >> LeafShift;
        if (leafIndex >> BranchShift >= _rootLength)
            GrowRoot(Math.Max(2 * _rootLength, (leafIndex >> BranchShift) + 1));
        ref PageTableEntry** branch = ref _root[leafIndex >> BranchShift];
        if (branch == null)
            branch = (PageTableEntry**)AllocateNode();
        ref PageTableEntry* entries = ref branch[leafIndex & BranchMask];
        if (entries == null)
        {
            entries = (PageTableEntry*)AllocateNode();
            LeafIndexEnd = Math.Max(LeafIndexEnd, leafIndex + 1);
        }
        return entries + (page & (EntriesPerLeaf - 1));
    }

    /// <summary>Unlinks the nodes on a page's path that lead to no cached page. Returns their memory, with 0 for a node that stays.</summary>
    public (long Leaf, long Branch) RemoveEmptyNodes(uint page)
    {
        uint leafIndex = page >> LeafShift;
        PageTableEntry** branch = _root[leafIndex >> BranchShift];
        PageTableEntry* entries = branch[leafIndex & BranchMask];
        for (int i = 0; i < EntriesPerLeaf; i++)
        {
            if (entries[i].FrameAddress != 0)
                return default;
        }
        branch[leafIndex & BranchMask] = null;
        if (new ReadOnlySpan<nint>(branch, BranchMask + 1).ContainsAnyExcept(0))
            return ((long)entries, 0);
        _root[leafIndex >> BranchShift] = null;
        return ((long)entries, (long)branch);
    }

    private void* AllocateNode()
    {
        var node = (void*)_freeNodes.Pop();
        NativeMemory.Clear(node, NodeBytes);
        Thread.MemoryBarrier();     // a reader must see the piece cleared before it sees the link
        return node;
    }

    private void GrowRoot(uint length)
    {
        var root = (PageTableEntry***)NativeMemory.AllocZeroed(length, (nuint)sizeof(PageTableEntry**));
        for (uint i = 0; i < _rootLength; i++)
            root[i] = _root[i];
        // Fill the new root before publishing it, because a reader that checked the old length may already use it.
        Volatile.WriteBarrier();
        _root = root;
        _allocatedRootArrays.Add((long)root);
        RootBytes += length * sizeof(PageTableEntry**);
        Volatile.Write(ref _rootLength, length);
    }

    public void Dispose()
    {
        Volatile.Write(ref _rootLength, 0);
        foreach (long root in _allocatedRootArrays)
            NativeMemory.Free((void*)root);
        _allocatedRootArrays.Clear();
    }
}
