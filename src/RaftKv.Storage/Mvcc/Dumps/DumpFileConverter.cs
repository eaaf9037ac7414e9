using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Mvcc;

/// <summary>Converts a dump that lies in a file to a store. This lets a backup be used wherever a store's file is expected.</summary>
internal static class DumpFileConverter
{
    private const int ReadBufferBytes = 256 << 10;

    public static bool IsDump(IStorageDirectory directory, string name)
    {
        if (!directory.Exists(name))
            return false;
        using IStorageFile file = directory.Open(name);
        Span<byte> magic = stackalloc byte[DumpHeader.Magic.Length];
        if (file.Length < magic.Length)
            return false;
        try
        {
            file.ReadExactly(0, magic);
        }
        catch (StorageException readError) when (readError is StorageCorruptException or StorageIoException)
        {
            // The caller treats the file as a store, and reports or survives the loss of its first meta page.
            return false;
        }
        return magic.SequenceEqual(DumpHeader.Magic);
    }

    /// <summary>If a file is a dump, atomically and durably replaces it with its store.</summary>
    /// <exception cref="StorageCorruptException">The dump is damaged. It is unchanged.</exception>
    public static void ConvertToStoreInPlace(IStorageDirectory directory, string name)
    {
        if (!IsDump(directory, name))
            return;
        string temporaryName = name + ".new";
        using (IStorageFile dump = directory.Open(name))
            ConvertToStore(dump, directory, temporaryName, onDamage: null);
        AtomicFileWriter.RenameDurably(directory, temporaryName, name, overwrite: true);
    }

    /// <summary>Writes the store of a dump to a new file.</summary>
    /// <param name="dump">The dump.</param>
    /// <param name="directory">The directory for the new file.</param>
    /// <param name="name">The new file's name.</param>
    /// <param name="onDamage">
    /// Receives each damage and the tree of the last entry before it. The damaged blocks are then left out. If null, damage is an error.
    /// </param>
    /// <exception cref="StorageCorruptException">The dump's header is damaged, or any block is and <paramref name="onDamage"/> is null.</exception>
    public static void ConvertToStore(IStorageFile dump, IStorageDirectory directory, string name, Action<StorageCorruptException, int>? onDamage)
    {
        using DumpLoader loader = new(directory, name, dump.Name);
        byte[] buffer = new byte[ReadBufferBytes];
        for (long? startOffset = DumpHeader.Magic.Length; startOffset is { } offset;)
        {
            try
            {
                for (; offset < dump.Length; offset += ReadBufferBytes)
                    loader.LoadChunk(ReadChunk(dump, offset, buffer));
                loader.ThrowIfIncomplete();
                startOffset = null;
            }
            catch (StorageCorruptException corruption) when (onDamage is not null && loader.CurrentTreeId is { } treeId)
            {
                onDamage(corruption, treeId);
                startOffset = FindNextBlockOffset(dump, corruption.Offset + 1, buffer);
                loader.SkipToBlockAt(startOffset ?? dump.Length);
            }
        }
        loader.FlushAndClose();
    }

    private static long? FindNextBlockOffset(IStorageFile dump, long startOffset, byte[] buffer)
    {
        for (long offset = startOffset; offset < dump.Length; offset += ReadBufferBytes - CompressedBlockWriter.HeaderBytes)
        {
            ReadOnlySpan<byte> bytes = ReadChunk(dump, offset, buffer);
            for (int bufferOffset = 0; bufferOffset <= bytes.Length - CompressedBlockWriter.HeaderBytes; bufferOffset++)
            {
                if (CompressedBlockReader.StartsWithValidHeader(bytes[bufferOffset..], offset + bufferOffset))
                    return offset + bufferOffset;
            }
        }
        return null;
    }

    private static ReadOnlySpan<byte> ReadChunk(IStorageFile dump, long offset, byte[] buffer)
    {
        Span<byte> bytes = buffer.AsSpan(0, (int)Math.Min(buffer.Length, dump.Length - offset));
        dump.ReadExactly(offset, bytes);
        return bytes;
    }
}
