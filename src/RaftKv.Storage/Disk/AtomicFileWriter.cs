using RaftKv.Storage.Disk;

namespace RaftKv;

/// <summary>Files that are written under a temporary name and then renamed, so that a crash leaves them complete or absent.</summary>
internal static class AtomicFileWriter
{
    /// <summary>Creates an empty file, and replaces any leftover from an earlier attempt.</summary>
    public static IStorageFile CreateTemporary(IStorageDirectory directory, string temporaryName)
    {
        if (directory.Exists(temporaryName))
            directory.Delete(temporaryName);
        return directory.Create(temporaryName);
    }

    /// <summary>Durably gives a flushed and closed file its final name.</summary>
    public static void RenameDurably(IStorageDirectory directory, string temporaryName, string name, bool overwrite)
    {
        // Flush first, because a crash can keep the rename but undo earlier directory changes. A leftover file would then get the final name.
        directory.Flush();
        if (overwrite)
            directory.Rename(temporaryName, name);
        else
            directory.RenameNew(temporaryName, name);
        directory.Flush();
    }

    /// <summary>Creates, writes and commits a small file.</summary>
    public static void Write(IStorageDirectory directory, string temporaryName, string name, ReadOnlySpan<byte> content, bool overwrite)
    {
        using (IStorageFile file = CreateTemporary(directory, temporaryName))
        {
            file.Write(0, content);
            file.Flush();
        }
        RenameDurably(directory, temporaryName, name, overwrite);
    }
}
