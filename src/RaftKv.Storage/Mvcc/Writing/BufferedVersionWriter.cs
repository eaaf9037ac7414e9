using System.Buffers.Binary;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Buffers keys' newest versions outside their leaves, so that several puts share one copy of a leaf. One tree lists the keys, and another stores the
/// versions. Only the writer uses this class.
/// </summary>
/// <remarks>
/// <para>The versions written between roughly two checkpoints form a generation, which is stored contiguously in key order. Its pages are built in
/// memory and written about once. They are dropped together after <see cref="BufferedVersionMerger"/> has completed a full round. If they
/// pile up before that, <see cref="BufferedVersionCleaner"/> removes them.</para>
/// <para>The version in such a key's leaf is stale and is never read. The change that replaced it has a copy. Neither the stale nor the waiting
/// version may use an overflow run, because the run would have two owners.</para>
/// </remarks>
internal sealed class BufferedVersionWriter(TreeStore store, MvccOptions options)
{
    // The maximum length of a key in its history tree encoding. That encoding is longer than the key used here, so a version that fits in a history
    // cell also fits here.
    private const int EncodedKeyBytesMax = 256;

    // The minimum size of a generation is the cache size divided by this number. Merging many small generations would read many pages.
    private const int CacheToGenerationSizeRatio = 16;

    private const double MovingAverageWeight = 1.0 / 64;

    // The cache size required per entry of the BufferedKeys tree. An entry takes about 40 bytes, and every checkpoint writes the whole tree.
    private const int CacheBytesPerRecentKey = 384;

    // The buffer holds at most one version for each key of the store, and this many more.
    private const int ExtraVersionsMax = 1024;

    private readonly long _inMemoryLeafBytesMax = options.SettledBytesMax ?? options.CheckpointDirtyBytesThreshold;
    private double _averageEntriesPerLeaf;
    private long _generationStartTransactionId;                // the transaction that began the current generation
    private long _currentGenerationBytes =
        long.MaxValue;    // the current generation's size; starts full, so that the previous run's generation is closed

    /// <summary>The most entries in <see cref="MvccTreeId.BufferedKeys"/>. Its pages change constantly, so they must stay in memory.</summary>
    public long RecentKeysMax { get; set; } = options.CacheBytes / CacheBytesPerRecentKey;

    /// <summary>Whether the buffer takes no more versions, because maintenance has fallen behind. Puts then go to their leaves.</summary>
    public static bool IsFull(TreeRoot[] trees) =>
        trees[MvccTreeId.BufferedVersions].EntryCount >= trees[MvccTreeId.Keys].EntryCount + ExtraVersionsMax;

    /// <summary>Estimates the number of leaves for a number of keys. Returns 0 until a leaf has been sampled.</summary>
    public long EstimateLeafCount(long keyCount) => _averageEntriesPerLeaf == 0 ? 0 : (long)(keyCount / _averageEntriesPerLeaf);

    /// <summary>Whether all leaves fit in memory, so that no version needs to wait.</summary>
    public bool LeavesFitInMemory(long keyCount) =>
        _averageEntriesPerLeaf > 0 && EstimateLeafCount(keyCount) * store.PageSizeBytes <= _inMemoryLeafBytesMax;

    /// <summary>Adds a sample to the moving average of entries per leaf.</summary>
    public void UpdateAverageEntriesPerLeaf(int entryCount) =>
        _averageEntriesPerLeaf += _averageEntriesPerLeaf == 0 ? entryCount : (entryCount - _averageEntriesPerLeaf) * MovingAverageWeight;

    /// <summary>
    /// Whether to buffer a new inline version instead of writing it to its leaf. It is not buffered if the next checkpoint will write the leaf
    /// anyway.
    /// </summary>
    /// <param name="transaction">The transaction, within a change.</param>
    /// <param name="key">A key that has no buffered version.</param>
    /// <param name="previousVersion">The key's version in the leaf.</param>
    public bool ShouldBuffer(TreeTransaction transaction, ReadOnlySpan<byte> key, out ReadOnlySpan<byte> previousVersion)
    {
        previousVersion = default;
        TreeRoot keysTree = transaction.Trees[MvccTreeId.Keys];
        if (MetaPage.FormatVersionOf(transaction.MetaFields) < StoreFormatVersion.BufferedVersions || keysTree.Root.IsNone
            || LeavesFitInMemory(keysTree.EntryCount)
            || HistoryKeyCodec.EncodedLength(key.Length) > Math.Min(EncodedKeyBytesMax, TreeLimits.InlineKeyBytesMax(store.PageSizeBytes)))
            return false;
        NodePage leaf = TreePointReader.FindLeaf(transaction.Reader, keysTree.Root, key);
        UpdateAverageEntriesPerLeaf(leaf.CellCount);
        if (leaf.TransactionId > store.PageManager.LatestCheckpointTransactionId || LeavesFitInMemory(keysTree.EntryCount))
            return false;
        int index = leaf.LowerBound(key, store.File, out bool keyExists);
        if (!keyExists || (leaf.ValueLengthAndFlag(index) & NodePage.ValueOverflowFlag) != 0)
            return false;
        previousVersion = leaf.Value(index);
        transaction.CountPageRead();
        return true;
    }

    /// <summary>Stores a key's newest version as a buffered version.</summary>
    public void Put(TreeTransaction transaction, ReadOnlySpan<byte> key, ReadOnlySpan<byte> versionBytes)
    {
        Span<byte> treeKey = stackalloc byte[BufferedVersionLookup.GenerationPrefixBytes + key.Length];
        BinaryPrimitives.WriteUInt32BigEndian(treeKey, GetOrStartGeneration(transaction));
        key.CopyTo(treeKey[BufferedVersionLookup.GenerationPrefixBytes..]);
        store.Writer.Put(transaction, MvccTreeId.BufferedVersions, treeKey, versionBytes, isOverflow: false);
        store.Writer.Put(transaction, MvccTreeId.BufferedKeys, key, treeKey[..BufferedVersionLookup.GenerationPrefixBytes], isOverflow: false);
        _currentGenerationBytes += treeKey.Length + versionBytes.Length;
    }

    /// <summary>Removes a range of keys from the lists of waiting keys, because their versions were merged or the keys are being deleted.</summary>
    public void RemoveKeys(TreeTransaction transaction, ReadOnlySpan<byte> startKey, ReadOnlySpan<byte> endKey)
    {
        RemoveKeys(transaction, MvccTreeId.BufferedKeys, startKey, endKey);
        RemoveKeys(transaction, MvccTreeId.OlderBufferedKeys, startKey, endKey);
    }

    /// <summary>Removes one key from both lists of waiting keys.</summary>
    public void RemoveKey(TreeTransaction transaction, ReadOnlySpan<byte> key)
    {
        store.Writer.Delete(transaction, MvccTreeId.BufferedKeys, key);
        store.Writer.Delete(transaction, MvccTreeId.OlderBufferedKeys, key);
    }

    /// <summary>Removes a range of keys from one of the two lists of waiting keys.</summary>
    public void RemoveKeys(TreeTransaction transaction, int treeId, ReadOnlySpan<byte> startKey, ReadOnlySpan<byte> endKey)
    {
        PagePointer root = transaction.Trees[treeId].Root;
        // Check first, because even an empty delete copies pages.
        if (!root.IsNone
            && TreePointReader.CountKeysBelow(transaction.Reader, root, endKey) > TreePointReader.CountKeysBelow(transaction.Reader, root, startKey))
            store.Writer.DeleteRange(transaction, treeId, startKey, endKey, isUnbounded: false);
    }

    /// <summary>Closes the current generation.</summary>
    public void StartGeneration(TreeTransaction transaction)
    {
        transaction.MetaFields[MvccMetaFieldIndex.BufferGeneration]++;
        _generationStartTransactionId = transaction.Id;
        _currentGenerationBytes = 0;
    }

    // Returns the generation for a new version. After a checkpoint it starts a new generation, because changing checkpointed pages would copy them. A
    // generation that is still small is continued instead.
    private uint GetOrStartGeneration(TreeTransaction transaction)
    {
        if (store.PageManager.LatestCheckpointTransactionId >= _generationStartTransactionId
            && _currentGenerationBytes >= options.CacheBytes / CacheToGenerationSizeRatio)
            StartGeneration(transaction);
        return (uint)transaction.MetaFields[MvccMetaFieldIndex.BufferGeneration];
    }
}
