using RaftKv.Storage.Disk;

namespace RaftKv;

/// <summary>Files that are written under a temporary name and then renamed, so that a crash leaves them complete or absent.</summary>
internal static class TemporaryFile
{
    /// <summary>Creates an empty file, and replaces any leftover from an earlier attempt.</summary>
    public static IStorageFile Create(IStorageDirectory directory, string temporary)
    {
        if (directory.Exists(temporary))
            directory.Delete(temporary);
        return directory.Create(temporary);
    }

    /// <summary>Durably gives a flushed and closed file its final name.</summary>
    public static void Commit(IStorageDirectory directory, string temporary, string name, bool replaces)
    {
        // Flush first, because a crash can keep the rename but undo earlier directory changes. A leftover file would then get the final name.
        directory.Flush();
        if (replaces)
            directory.Rename(temporary, name);
        else
            directory.RenameNew(temporary, name);
        directory.Flush();
    }

    /// <summary>Creates, writes and commits a small file.</summary>
    public static void Write(IStorageDirectory directory, string temporary, string name, ReadOnlySpan<byte> content, bool replaces)
    {
        using (IStorageFile file = Create(directory, temporary))
        {
            file.Write(0, content);
            file.Flush();
        }
        Commit(directory, temporary, name, replaces);
    }
}
