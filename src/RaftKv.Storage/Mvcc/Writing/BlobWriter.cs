using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Changes the named blobs of a write transaction.</summary>
internal sealed class BlobWriter(TreeStore store)
{
    // Uninitialized, because it is always written before it is read.
    private readonly byte[] _record = GC.AllocateUninitializedArray<byte>(TreeLimits.CellBytesMax(store.PageSizeBytes));

    public void PutBlob(TreeTransaction transaction, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        transaction.BeginChange(usesReserve: false);
        RemoveBlob(transaction, name);
        bool isOverflow = value.Length > TreeLimits.InlineValueBytesMax(store.PageSizeBytes, name.Length);
        int length = isOverflow ? OverflowReference.SizeBytes : value.Length;
        if (isOverflow)
            store.Writer.WriteValue(transaction, value).Write(_record);
        else
            value.CopyTo(_record);
        store.Writer.Put(transaction, MvccTreeId.Blobs, name, _record.AsSpan(0, length), isOverflow);
        transaction.WrittenBytes += name.Length + value.Length;
        transaction.EndChange();
    }

    public void DeleteBlob(TreeTransaction transaction, ReadOnlySpan<byte> name)
    {
        transaction.BeginChange(usesReserve: true);
        RemoveBlob(transaction, name);
        transaction.EndChange();
    }

    private void RemoveBlob(TreeTransaction transaction, ReadOnlySpan<byte> name)
    {
        PagePointer root = transaction.Trees[MvccTreeId.Blobs].Root;
        if (!TreeReader.TryGet(transaction.Reader, root, name, out ReadOnlySpan<byte> oldValue, out bool wasOverflow))
            return;
        if (wasOverflow)
            transaction.FreeValue(ValueReference.ReadFromEnd(oldValue));
        store.Writer.Delete(transaction, MvccTreeId.Blobs, name);
    }
}
