using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Mvcc;

/// <summary>Converts a dump that lies in a file to a store. This lets a backup be used wherever a store's file is expected.</summary>
internal static class DumpFile
{
    private const int PieceBytes = 256 << 10;

    public static bool IsDump(IStorageDirectory directory, string name)
    {
        if (!directory.Exists(name))
            return false;
        using IStorageFile file = directory.Open(name);
        Span<byte> start = stackalloc byte[DumpHeader.Magic.Length];
        if (file.Length < start.Length)
            return false;
        try
        {
            file.ReadExactly(0, start);
        }
        catch (StorageException unreadable) when (unreadable is StorageCorruptException or StorageIoException)
        {
            // The caller treats the file as a store, and reports or survives the loss of its first meta page.
            return false;
        }
        return start.SequenceEqual(DumpHeader.Magic);
    }

    /// <summary>If a file is a dump, atomically and durably replaces it with its store.</summary>
    /// <exception cref="StorageCorruptException">The dump is damaged. It is unchanged.</exception>
    public static void ExpandInPlace(IStorageDirectory directory, string name)
    {
        if (!IsDump(directory, name))
            return;
        string temporary = name + ".new";
        using (IStorageFile dump = directory.Open(name))
            Expand(dump, directory, temporary, onDamage: null);
        TemporaryFile.Commit(directory, temporary, name, replaces: true);
    }

    /// <summary>Writes the store of a dump to a new file.</summary>
    /// <param name="dump">The dump.</param>
    /// <param name="directory">The directory for the new file.</param>
    /// <param name="name">The new file's name.</param>
    /// <param name="onDamage">
    /// Receives each damage and the tree of the last entry before it. The damaged blocks are then left out. If null, damage is an error.
    /// </param>
    /// <exception cref="StorageCorruptException">The dump's header is damaged, or any block is and <paramref name="onDamage"/> is null.</exception>
    public static void Expand(IStorageFile dump, IStorageDirectory directory, string name, Action<StorageCorruptException, int>? onDamage)
    {
        using DumpLoader loader = new(directory, name, dump.Name);
        byte[] piece = new byte[PieceBytes];
        for (long? from = DumpHeader.Magic.Length; from is { } offset;)
        {
            try
            {
                for (; offset < dump.Length; offset += PieceBytes)
                    loader.Write(Read(dump, offset, piece));
                loader.RequireEnd();
                from = null;
            }
            catch (StorageCorruptException damage) when (onDamage is not null && loader.Tree is { } tree)
            {
                onDamage(damage, tree);
                from = FindBlock(dump, damage.Offset + 1, piece);
                loader.SkipTo(from ?? dump.Length);
            }
        }
        loader.Complete();
    }

    private static long? FindBlock(IStorageFile dump, long from, byte[] piece)
    {
        for (long offset = from; offset < dump.Length; offset += PieceBytes - BlockWriter.HeaderBytes)
        {
            ReadOnlySpan<byte> bytes = Read(dump, offset, piece);
            for (int at = 0; at <= bytes.Length - BlockWriter.HeaderBytes; at++)
            {
                if (BlockReader.IsHeader(bytes[at..], offset + at))
                    return offset + at;
            }
        }
        return null;
    }

    private static ReadOnlySpan<byte> Read(IStorageFile dump, long offset, byte[] piece)
    {
        Span<byte> bytes = piece.AsSpan(0, (int)Math.Min(piece.Length, dump.Length - offset));
        dump.ReadExactly(offset, bytes);
        return bytes;
    }
}
