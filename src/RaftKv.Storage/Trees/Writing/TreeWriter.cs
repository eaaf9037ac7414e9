using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>Puts and deletes keys in a transaction's trees. Each path from the root is copied once per transaction.</summary>
/// <remarks>
/// This class writes and frees the overflow runs of keys. The caller owns the runs of values, and may move their references elsewhere.
/// </remarks>
internal sealed unsafe class TreeWriter : IDisposable
{
    private readonly int _pageSizeBytes;
    private readonly NodeBuilder _builder;
    private readonly NodeSplitter _splitter;
    private readonly SequenceWriter _sequences;
    private readonly NodeMerger _merger;
    private readonly RangeDeleter _deleter;
    private int _index;       // in the leaf at the end of the path
    private bool _isFound;

    public TreeWriter(int pageSizeBytes)
    {
        _pageSizeBytes = pageSizeBytes;
        _builder = new NodeBuilder(pageSizeBytes, NodeSplitter.PagesMax);
        Path = new TreePath(_builder);
        _splitter = new NodeSplitter(pageSizeBytes, _builder, Path);
        _sequences = new SequenceWriter(pageSizeBytes, _builder, Path, _splitter);
        _merger = new NodeMerger(pageSizeBytes, _builder, Path);
        _deleter = new RangeDeleter(_builder, Path, _merger);
        Values = new ValueWriter(pageSizeBytes, new FragmentWriter(pageSizeBytes, this, _builder, _splitter, _merger));
    }

    /// <summary>The path of the last operation.</summary>
    public TreePath Path { get; }

    public ValueWriter Values { get; }

    /// <summary>The value that the last put replaced or the last delete removed. Its length is 0 if it was inline, or if there was none.</summary>
    public ValueReference LastValue { get; private set; }

    /// <summary>
    /// Stores a value outside any cell, within a change. It may begin a new access, and must not be called between <see cref="Find"/> and
    /// <see cref="PutFound"/>.
    /// </summary>
    public ValueReference WriteValue(TreeTransaction transaction, ReadOnlySpan<byte> value)
        => Values.TryPack(transaction, value, out ValueReference packed) ? packed : ValueReference.ToRun(transaction.WriteRun(value));

    /// <summary>Puts a key with a value; <paramref name="isRun"/> means that the value ends with a run reference.</summary>
    /// <returns>Whether the key was new.</returns>
    public bool Put(TreeTransaction transaction, int tree, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, bool isRun)
    {
        bool found = Find(transaction, tree, key, out ReadOnlySpan<byte> old, out bool wasRun);
        LastValue = wasRun ? ValueReference.FromEnd(old) : default;
        PutFound(key, value, isRun);
        return !found;
    }

    /// <summary>Looks up a key and makes its leaf writable, in preparation for <see cref="PutFound"/>.</summary>
    /// <param name="transaction">The transaction.</param>
    /// <param name="tree">The tree.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The current value, valid until the next change.</param>
    /// <param name="isRun">Whether the value ends with a run reference.</param>
    /// <returns>Whether the key exists.</returns>
    public bool Find(TreeTransaction transaction, int tree, ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value, out bool isRun)
    {
        NodePage leaf = FindLeaf(transaction, tree, key);
        _index = leaf.LowerBound(key, Path.File, out _isFound);
        value = _isFound ? leaf.Value(_index) : default;
        isRun = _isFound && (leaf.ValueInfo(_index) & NodePage.RunFlag) != 0;
        return _isFound;
    }

    /// <summary>Puts entries whose keys are new, ascend and are short enough for a cell.</summary>
    public void PutSequence(TreeTransaction transaction, int tree, ReadOnlySpan<NodeEntry> entries)
    {
        while (!entries.IsEmpty)
        {
            transaction.Reader.Pin();
            FindLeaf(transaction, tree, entries[0].Suffix);
            entries = entries[_sequences.Put(entries)..];
        }
    }

    /// <summary>Makes the leaf for a key writable, and leaves <see cref="Path"/> on it. An empty tree gets an empty leaf.</summary>
    public NodePage FindLeaf(TreeTransaction transaction, int tree, ReadOnlySpan<byte> key)
    {
        Invariant.Check(key.Length <= TreeLimits.KeyBytesMax);
        transaction.SpillIfNeeded();     // spill before creating a first page, because an empty page must not be written
        ref TreeRoot root = ref transaction.Trees[tree];
        if (root.Root.IsNone)
        {
            transaction.NewPage(out PagePointer first).Clear(first.Page, PageKind.Leaf, 0, transaction.Number, _pageSizeBytes);
            root = new TreeRoot(first, 0);
        }
        return Path.Descend(transaction, tree, key);
    }

    /// <summary>Puts a value for the key that <see cref="Find"/> just looked up.</summary>
    public void PutFound(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, bool isRun)
    {
        Invariant.Check(value.Length <= TreeLimits.InlineValueBytesMax(_pageSizeBytes, key.Length));
        NodePage leaf = Path.Page(Path.Depth);
        int info = value.Length | (isRun ? NodePage.RunFlag : 0);
        if (isRun)
            Path.MarkHasRun(Path.Depth);
        if (_isFound && TryOverwrite(leaf, _index, value, info))
            return;
        Span<byte> keyRun = stackalloc byte[RunReference.Bytes];
        int inlineLength = InlineLength(Path.Transaction, leaf, _index, _isFound, key, keyRun);
        if (_isFound)
            leaf.Remove(_index);
        else
            Path.AdjustCounts(1);
        fixed (byte* keyAt = key, valueAt = value, runAt = keyRun)
        {
            byte* run = inlineLength < key.Length ? runAt : null;
            _splitter.Insert(Path.Depth, _index, [NodeEntry.FromBytes(keyAt, inlineLength, run, valueAt, value.Length, info)]);
        }
    }

    /// <summary>Deletes a key.</summary>
    /// <returns>Whether the key existed.</returns>
    public bool Delete(TreeTransaction transaction, int tree, ReadOnlySpan<byte> key)
    {
        LastValue = default;
        if (!TreeReader.TryGet(transaction.Reader, transaction.Trees[tree].Root, key, out _, out _))
            return false;
        transaction.SpillIfNeeded();
        NodePage leaf = Path.Descend(transaction, tree, key);
        int index = leaf.LowerBound(key, Path.File, out _);
        LastValue = leaf.Reference(index);
        transaction.FreeKeyRun(leaf, index);
        leaf.Remove(index);
        Path.AdjustCounts(-1);
        _merger.RebalanceFromLeaf();
        return true;
    }

    /// <summary>Deletes a range of keys.</summary>
    /// <param name="transaction">The transaction.</param>
    /// <param name="tree">The tree.</param>
    /// <param name="from">The inclusive start.</param>
    /// <param name="to">The exclusive end.</param>
    /// <param name="isOpen">Whether the range has no end.</param>
    /// <param name="keepsRuns">True if the caller has moved the values' run references elsewhere. If false, the runs are freed.</param>
    /// <returns>The number of deleted keys.</returns>
    public long DeleteRange(TreeTransaction transaction, int tree, ReadOnlySpan<byte> from, ReadOnlySpan<byte> to, bool isOpen,
        bool keepsRuns = false)
    {
        transaction.SpillIfNeeded();
        return isOpen || from.SequenceCompareTo(to) < 0 ? _deleter.Delete(transaction, tree, from, to, isOpen, keepsRuns) : 0;
    }

    // Returns the length of the key's inline part. For a long key, it also provides the reference to its existing or new overflow run.
    private int InlineLength(TreeTransaction transaction, NodePage leaf, int index, bool found, ReadOnlySpan<byte> key, Span<byte> keyRun)
    {
        if (found && leaf.IsLongKey(index))
        {
            leaf.KeyRun(index).Write(keyRun);
            return leaf.PrefixLength + leaf.SuffixLength(index);
        }
        if (key.Length <= TreeLimits.InlineKeyBytesMax(_pageSizeBytes))
            return key.Length;
        int length = TreeLimits.LongInlineBytes(_pageSizeBytes);
        transaction.WriteRun(key[length..]).Write(keyRun);
        Path.MarkHasRun(Path.Depth);
        return length;
    }

    private static bool TryOverwrite(NodePage leaf, int index, ReadOnlySpan<byte> value, int info)
    {
        int old = leaf.ValueInfo(index) & ~NodePage.RunFlag;
        if (value.Length > old)
            return false;
        int valueOffset = leaf.CellOffset(index) + leaf.CellLength(index) - old;
        leaf.FragmentedBytes += old - value.Length;
        *(ushort*)(leaf.Start + leaf.CellOffset(index)) = (ushort)info;
        value.CopyTo(new Span<byte>(leaf.Start + valueOffset, value.Length));
        return true;
    }

    public void Dispose() => _builder.Dispose();
}
