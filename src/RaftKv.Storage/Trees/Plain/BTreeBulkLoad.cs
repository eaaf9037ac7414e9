using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Fills an empty <see cref="BTreeStore"/> from entries in ascending key order. It writes full pages sequentially, and uses constant memory. The
/// entries are invisible until <see cref="Complete"/>. A crash or <see cref="Dispose"/> before that leaves the store empty.
/// </summary>
/// <remarks>A bulk load is a write transaction, so other write transactions and checkpoints wait until it ends.</remarks>
public sealed class BTreeBulkLoad : IDisposable
{
    private readonly TreeStore _store;
    private readonly TreeTransaction _transaction;
    private readonly TreeBulkLoader _loader;
    private readonly byte[] _overflowReference = new byte[OverflowReference.SizeBytes];
    private bool _hasEnded;

    internal BTreeBulkLoad(TreeStore store)
    {
        _store = store;
        _transaction = store.BeginWrite();
        try
        {
            if (_transaction.Trees[BTreeStore.TreeId].EntryCount > 0)
                throw new InvalidOperationException("A bulk load requires an empty store, but this store has entries.");
            _loader = new TreeBulkLoader(store.PageManager, _transaction, BTreeStore.TreeId);
        }
        catch
        {
            store.Rollback(_transaction);
            throw;
        }
    }

    /// <summary>The number of entries added.</summary>
    public long Count => _loader.EntryCount;

    /// <summary>Adds an entry.</summary>
    /// <param name="key">The key, up to <see cref="BTreeStore.KeyBytesMax"/> bytes. It must be greater than the previous key.</param>
    /// <param name="value">The value, up to <see cref="BTreeStore.ValueBytesMax"/> bytes.</param>
    /// <exception cref="KeyOrderException">The key is not greater than the previous key. Nothing was changed.</exception>
    /// <exception cref="ArgumentException">A limit is exceeded; nothing was changed.</exception>
    /// <exception cref="StorageFullException">The disk is full, and the load has ended.</exception>
    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        ObjectDisposedException.ThrowIf(_hasEnded, this);
        BTreeStore.ValidateKeyAndValueSize(key, value);
        if (Count > 0 && key.SequenceCompareTo(_loader.LastKey) <= 0)
            throw new KeyOrderException(Count);
        bool isOverflow = value.Length > TreeLimits.InlineValueBytesMax(_store.PageSizeBytes, key.Length);
        try
        {
            if (isOverflow)
                _transaction.WriteOverflow(value).Write(_overflowReference);
            _loader.Add(key, isOverflow ? _overflowReference : value, isOverflow);
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    /// <summary>Commits the entries, and makes them durable.</summary>
    /// <exception cref="StorageFullException">
    /// The disk is full. If the commit failed, the entries are discarded. If only the checkpoint failed, they are visible, and become durable with
    /// the next checkpoint.
    /// </exception>
    public void Complete()
    {
        ObjectDisposedException.ThrowIf(_hasEnded, this);
        try
        {
            _loader.Complete();
        }
        catch
        {
            Dispose();
            throw;
        }
        _hasEnded = true;
        _loader.Dispose();
        _store.Commit(_transaction);
        _store.Checkpoint();
    }

    /// <summary>Discards the entries, unless the load was completed.</summary>
    public void Dispose()
    {
        if (_hasEnded)
            return;
        _hasEnded = true;
        _loader.Dispose();
        _store.Rollback(_transaction);
    }
}
