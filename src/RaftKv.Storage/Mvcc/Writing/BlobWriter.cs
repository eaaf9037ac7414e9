using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Changes the named blobs of a write transaction.</summary>
internal sealed class BlobWriter(TreeStore store)
{
    // Uninitialized, because it is always written before it is read.
    private readonly byte[] _cellBuffer = GC.AllocateUninitializedArray<byte>(TreeLimits.CellBytesMax(store.PageSizeBytes));

    public void PutBlob(TreeTransaction transaction, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        transaction.BeginChange(mayUseReserve: false);
        DeleteBlobWithinChange(transaction, name);
        bool isOverflow = value.Length > TreeLimits.InlineValueBytesMax(store.PageSizeBytes, name.Length);
        int length = isOverflow ? OverflowReference.SizeBytes : value.Length;
        if (isOverflow)
            store.Writer.WriteOutOfCellValue(transaction, value).Write(_cellBuffer);
        else
            value.CopyTo(_cellBuffer);
        store.Writer.Put(transaction, MvccTreeId.Blobs, name, _cellBuffer.AsSpan(0, length), isOverflow);
        transaction.KeyAndValueBytesPut += name.Length + value.Length;
        transaction.EndChange();
    }

    public void DeleteBlob(TreeTransaction transaction, ReadOnlySpan<byte> name)
    {
        transaction.BeginChange(mayUseReserve: true);
        DeleteBlobWithinChange(transaction, name);
        transaction.EndChange();
    }

    private void DeleteBlobWithinChange(TreeTransaction transaction, ReadOnlySpan<byte> name)
    {
        PagePointer root = transaction.Trees[MvccTreeId.Blobs].Root;
        if (!TreePointReader.TryGet(transaction.Reader, root, name, out ReadOnlySpan<byte> oldValue, out bool wasOverflow))
            return;
        if (wasOverflow)
            transaction.FreeValue(OutOfCellValueReference.ReadFromEnd(oldValue));
        store.Writer.Delete(transaction, MvccTreeId.Blobs, name);
    }
}
