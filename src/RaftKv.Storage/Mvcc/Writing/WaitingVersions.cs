using System.Buffers.Binary;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Newest versions that are kept apart for a while, so that several puts share one copy of a leaf. One tree says of which keys, another has
/// the versions. Owned by the writer.
/// </summary>
/// <remarks>
/// <para>
/// What comes between about two checkpoints is a generation and lies together, in the order of keys. Its pages are made in memory, written about
/// once, and go as a whole when <see cref="LeafSettler"/> has passed all keys since.
/// </para>
/// <para>
/// What the leaf of such a key holds was replaced, and is with the change that did: nobody reads it there. Neither version lies in a run of pages,
/// which would have two owners.
/// </para>
/// </remarks>
internal sealed class WaitingVersions(TreeStore store, MvccOptions options)
{
    // As the history has it, which is longer than here: so a version that fits the cell there fits it here.
    private const int KeyBytesMax = 256;

    // A generation takes at least this part of the cache: many small ones would make settling read many pages.
    private const int GenerationShareMin = 16;

    private const double EntriesSmoothing = 1.0 / 64;

    // A key takes about forty bytes in the tree that names it; all of it is written with every checkpoint.
    private const int CacheBytesPerLateKey = 384;

    private readonly long _leafBytesMax = options.SettledBytesMax ?? options.DirtyBytesMax;
    private double _entriesPerLeaf;
    private long _began;                // transaction that began the present generation
    private long _bytes = long.MaxValue;    // of the present generation; what an earlier run left is closed

    /// <summary>How many keys <see cref="MvccTree.WaitingKeys"/> may name: its pages are changed all the time and have to stay in memory.</summary>
    public long LateKeysMax { get; set; } = options.CacheBytes / CacheBytesPerLateKey;

    /// <summary>About how many leaves the keys have, as far as is known; 0 when nothing is.</summary>
    public long Leaves(long keys) => _entriesPerLeaf == 0 ? 0 : (long)(keys / _entriesPerLeaf);

    /// <summary>Whether all leaves may be in memory together, so that none has to wait.</summary>
    public bool FitsMemory(long keys) => _entriesPerLeaf > 0 && Leaves(keys) * store.PageSizeBytes <= _leafBytesMax;

    /// <summary>Learns how many entries a leaf has.</summary>
    public void NoteLeaf(int entries) => _entriesPerLeaf += _entriesPerLeaf == 0 ? entries : (entries - _entriesPerLeaf) * EntriesSmoothing;

    /// <summary>Whether a short version may wait that replaces one in a leaf: not when the next checkpoint writes the leaf anyway.</summary>
    /// <param name="transaction">The transaction, within a change.</param>
    /// <param name="key">The key, whose newest version does not wait.</param>
    /// <param name="replaced">Its version in the leaf.</param>
    public bool MayTake(TreeTransaction transaction, ReadOnlySpan<byte> key, out ReadOnlySpan<byte> replaced)
    {
        replaced = default;
        TreeRoot keys = transaction.Trees[MvccTree.Keys];
        if (MetaPage.VersionOf(transaction.Marks) < StoreFormat.Waiting || keys.Root.IsNone || FitsMemory(keys.Count)
            || HistoryKey.Length(key.Length) > Math.Min(KeyBytesMax, TreeLimits.InlineKeyBytesMax(store.PageSizeBytes)))
            return false;
        NodePage leaf = TreeReader.Leaf(transaction.Reader, keys.Root, key);
        NoteLeaf(leaf.Count);
        if (leaf.Transaction > store.Pages.FrozenTransaction || FitsMemory(keys.Count))
            return false;
        int index = leaf.LowerBound(key, store.File, out bool found);
        if (!found || (leaf.ValueInfo(index) & NodePage.RunFlag) != 0)
            return false;
        replaced = leaf.Value(index);
        transaction.NotePageRead();
        return true;
    }

    /// <summary>Has a version wait, as the newest of its key.</summary>
    public void Put(TreeTransaction transaction, ReadOnlySpan<byte> key, ReadOnlySpan<byte> version)
    {
        Span<byte> place = stackalloc byte[WaitingVersion.GenerationBytes + key.Length];
        BinaryPrimitives.WriteUInt32BigEndian(place, Generation(transaction));
        key.CopyTo(place[WaitingVersion.GenerationBytes..]);
        store.Writer.Put(transaction, MvccTree.WaitingVersions, place, version, isRun: false);
        store.Writer.Put(transaction, MvccTree.WaitingKeys, key, place[..WaitingVersion.GenerationBytes], isRun: false);
        _bytes += place.Length + version.Length;
    }

    /// <summary>Forgets that newest versions wait, of all keys from one up to another: they are in their leaves, or the keys go.</summary>
    public void Forget(TreeTransaction transaction, ReadOnlySpan<byte> from, ReadOnlySpan<byte> to)
    {
        Forget(transaction, MvccTree.WaitingKeys, from, to);
        Forget(transaction, MvccTree.EarlyWaitingKeys, from, to);
    }

    /// <summary>Does the same for one of the trees that name them.</summary>
    public void Forget(TreeTransaction transaction, int tree, ReadOnlySpan<byte> from, ReadOnlySpan<byte> to)
    {
        PagePointer root = transaction.Trees[tree].Root;
        // Looked at first: to delete from a tree is to copy its pages.
        if (!root.IsNone && TreeReader.Rank(transaction.Reader, root, to) > TreeReader.Rank(transaction.Reader, root, from))
            store.Writer.DeleteRange(transaction, tree, from, to, isOpen: false);
    }

    // Once a checkpoint has the pages of a generation they would be copied to be changed.
    private uint Generation(TreeTransaction transaction)
    {
        ref long generation = ref transaction.Marks[MvccMark.Generation];
        if (store.Pages.FrozenTransaction >= _began && _bytes >= options.CacheBytes / GenerationShareMin)
        {
            generation++;
            _began = transaction.Number;
            _bytes = 0;
        }
        return (uint)generation;
    }
}
