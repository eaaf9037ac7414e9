using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>A consistent snapshot of a <see cref="BTreeStore"/>. Use it from one thread at a time.</summary>
public sealed class BTreeReadTransaction : IDisposable
{
    private readonly TreeStore _store;
    private readonly PageReader _reader;
    private readonly CommittedTreeState _state;
    private bool _hasEnded;

    internal BTreeReadTransaction(TreeStore store)
    {
        _store = store;
        _reader = store.BeginRead(out _state);
    }

    /// <summary>Copies a value without allocating.</summary>
    /// <param name="key">The key.</param>
    /// <param name="destination">Receives the value. Nothing is copied if the value does not fit.</param>
    /// <param name="length">The length of the value, even if it does not fit.</param>
    /// <returns>Whether the key exists.</returns>
    public bool TryGet(ReadOnlySpan<byte> key, Span<byte> destination, out int length)
    {
        ObjectDisposedException.ThrowIf(_hasEnded, this);
        length = 0;
        _reader.Pin();
        try
        {
            if (!TreePointReader.TryGet(_reader, _state.Trees[BTreeStore.TreeId].Root, key, out ReadOnlySpan<byte> value, out bool isOverflow))
                return false;
            length = TreeValueReader.UncompressedLength(value, isOverflow);
            if (length <= destination.Length)
                TreeValueReader.CopyCellValue(_reader, _state.Trees, value, isOverflow, destination);
            return true;
        }
        finally
        {
            _reader.Unpin();
        }
    }

    /// <summary>Creates a cursor. Call one of its seek methods first.</summary>
    public BTreeCursor Cursor()
    {
        ObjectDisposedException.ThrowIf(_hasEnded, this);
        return new BTreeCursor(_store.File, _reader, _state.Trees[BTreeStore.TreeId].Root);
    }

    /// <summary>Ends the transaction and its cursors.</summary>
    public void Dispose()
    {
        if (_hasEnded)
            return;
        _hasEnded = true;
        _store.EndRead(_reader);
    }
}
