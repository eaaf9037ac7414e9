using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>A set of changes to a <see cref="BTreeStore"/>, which <see cref="Commit"/> applies atomically.</summary>
/// <remarks>If a change throws, the transaction accepts no more changes and cannot be committed. Dispose it to roll it back.</remarks>
public sealed class BTreeWriteTransaction : IDisposable
{
    private readonly TreeStore _store;
    private readonly TreeTransaction _transaction;
    private readonly byte[] _overflowReference = new byte[OverflowReference.SizeBytes];
    private bool _hasEnded;

    internal BTreeWriteTransaction(TreeStore store)
    {
        _store = store;
        _transaction = store.BeginWrite();
    }

    /// <summary>Puts a value.</summary>
    /// <param name="key">The key, up to <see cref="BTreeStore.KeyBytesMax"/> bytes; it may be empty.</param>
    /// <param name="value">The value, up to <see cref="BTreeStore.ValueBytesMax"/> bytes.</param>
    /// <returns>Whether the key is new.</returns>
    /// <exception cref="ArgumentException">A limit is exceeded; nothing was changed.</exception>
    /// <exception cref="StorageFullException">The disk has no space for a long key or a large value. Dispose the transaction.</exception>
    public bool Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        ObjectDisposedException.ThrowIf(_hasEnded, this);
        BTreeStore.ValidateKeyAndValueSize(key, value);
        _transaction.BeginChange(mayUseReserve: false);
        bool isOverflow = value.Length > TreeLimits.InlineValueBytesMax(_store.PageSizeBytes, key.Length);
        if (isOverflow)
            _transaction.WriteOverflow(value).Write(_overflowReference);
        _transaction.KeyAndValueBytesPut += key.Length + value.Length;
        bool wasAdded = _store.Writer.Put(_transaction, BTreeStore.TreeId, key, isOverflow ? _overflowReference : value, isOverflow);
        _transaction.FreeValue(_store.Writer.LastRemovedValueReference);
        _transaction.EndChange();
        return wasAdded;
    }

    /// <summary>Deletes a key.</summary>
    /// <returns>Whether the key existed.</returns>
    public bool Delete(ReadOnlySpan<byte> key)
    {
        ObjectDisposedException.ThrowIf(_hasEnded, this);
        _transaction.BeginChange(mayUseReserve: true);
        bool wasDeleted = _store.Writer.Delete(_transaction, BTreeStore.TreeId, key);
        _transaction.FreeValue(_store.Writer.LastRemovedValueReference);
        _transaction.EndChange();
        return wasDeleted;
    }

    /// <summary>
    /// Deletes a range of keys. It is fast even for many keys, because it reads only the branch pages, the leaves at the range's edges, and leaves
    /// with long keys or large values.
    /// </summary>
    /// <param name="from">The inclusive start of the range, or empty to start at the first key.</param>
    /// <param name="to">The exclusive end of the range, or empty for no end.</param>
    /// <returns>The number of deleted keys.</returns>
    public long DeleteRange(ReadOnlySpan<byte> from, ReadOnlySpan<byte> to)
    {
        ObjectDisposedException.ThrowIf(_hasEnded, this);
        _transaction.BeginChange(mayUseReserve: true);
        long deletedCount = _store.Writer.DeleteRange(_transaction, BTreeStore.TreeId, from, to, isUnbounded: to.IsEmpty);
        _transaction.EndChange();
        return deletedCount;
    }

    /// <summary>Makes the changes visible to new readers. They become durable with the next checkpoint.</summary>
    /// <exception cref="InvalidOperationException">An earlier change failed. Nothing was committed; dispose the transaction.</exception>
    public void Commit()
    {
        ObjectDisposedException.ThrowIf(_hasEnded, this);
        _store.Commit(_transaction);
        _hasEnded = true;
    }

    /// <summary>Rolls back the changes, unless they were committed.</summary>
    public void Dispose()
    {
        if (_hasEnded)
            return;
        _hasEnded = true;
        _store.Rollback(_transaction);
    }
}
