using RaftKv.Storage.Disk;
using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>Creates a store's file, and reads and writes its two meta pages.</summary>
internal static class StoreFileMetaPages
{
    /// <summary>Creates an empty store under a temporary name and then renames it, so that a crash cannot leave a partial file.</summary>
    public static void CreateEmptyStoreFile(IStorageDirectory directory, string name, int pageSizeBytes)
    {
        string temporaryName = name + ".new";
        using (IStorageFile file = AtomicFileWriter.CreateTemporary(directory, temporaryName))
        {
            WriteEmptyStore(file, pageSizeBytes);
            file.Flush();
        }
        AtomicFileWriter.RenameDurably(directory, temporaryName, name, overwrite: false);
    }

    /// <summary>Writes an empty store to an empty file, without flushing it.</summary>
    public static void WriteEmptyStore(IStorageFile file, int pageSizeBytes)
    {
        file.SetLength(PageFile.MetaAreaBytes);
        WriteMeta(file, CreateEmptyMeta(pageSizeBytes));
    }

    public static void WriteMeta(IStorageFile file, MetaPage meta)
    {
        Span<byte> bytes = stackalloc byte[MetaPage.SizeBytes];
        meta.Encode(bytes);
        file.Write(meta.CheckpointSequence % 2 * MetaPage.MetaPageStrideBytes, bytes);
    }

    /// <summary>The newer valid meta.</summary>
    /// <exception cref="StorageCorruptException">Neither is valid.</exception>
    public static MetaPage ReadNewestValidMeta(IStorageFile file)
    {
        if (file.Length < PageFile.MetaAreaBytes)
            throw new StorageCorruptException(file.Name, 0, $"the file is too small to be a store ({file.Length} bytes)");
        MetaPage? newest = null;
        Span<byte> bytes = stackalloc byte[MetaPage.SizeBytes];
        for (int slot = 0; slot < 2; slot++)
        {
            long offset = (long)slot * MetaPage.MetaPageStrideBytes;
            file.ReadExactly(offset, bytes);
            MetaPage? meta = MetaPage.TryDecode(bytes, file.Name, offset);
            bool isNewer = newest is null || meta?.CheckpointSequence > newest.CheckpointSequence;
            if (meta is not null && meta.CheckpointSequence % 2 == slot && isNewer)
                newest = meta;
        }
        return newest ?? throw new StorageCorruptException(file.Name, 0, "both meta pages are invalid");
    }

    private static MetaPage CreateEmptyMeta(int pageSizeBytes) => new()
    {
        PageSizeBytes = pageSizeBytes,
        CheckpointSequence = 1,
        TransactionId = 0,
        PageCount = (uint)((PageFile.MetaAreaBytes + pageSizeBytes - 1) / pageSizeBytes),
        FreeListHead = PagePointer.None,
        Trees = new TreeRoot[MetaPage.RootCount],
        MetaFields = new long[MetaPage.MetaFieldCount],
    };
}
