namespace RaftKv.Storage.Disk;

/// <summary>
/// A directory of files. Creating, renaming and deleting are durable only after <see cref="Flush"/>. A crash before that can undo any of them.
/// </summary>
public interface IStorageDirectory : IDisposable
{
    /// <summary>The directory's path, for messages.</summary>
    string Path { get; }

    /// <summary>How many more bytes the directory's disk can hold; null if that is unknown, which is the default. It may wait for the disk.</summary>
    long? MeasureFreeBytes() => null;

    /// <summary>Names of the files, in ordinal order; subdirectories are not listed.</summary>
    IReadOnlyList<string> List();

    /// <summary>Names of the subdirectories, in ordinal order and without symbolic links. The default lists none.</summary>
    /// <remarks>A node uses this to set aside or delete the files that a state machine keeps in subdirectories.</remarks>
    IReadOnlyList<string> ListDirectories() => [];

    /// <summary>Whether a file exists. If that cannot be determined, the method must throw instead of returning false.</summary>
    /// <exception cref="StorageIoException">It cannot be determined whether the file exists.</exception>
    bool Exists(string name);

    /// <summary>Creates an empty file and opens it.</summary>
    /// <exception cref="StorageIoException">A file of this name exists, or the device failed.</exception>
    IStorageFile Create(string name);

    /// <summary>Opens an existing file for reading and writing.</summary>
    /// <exception cref="StorageIoException">No such file, or the device failed.</exception>
    IStorageFile Open(string name);

    /// <summary>
    /// Renames a file that is not open, and atomically replaces any file with the new name. Open handles of the replaced file keep its old content.
    /// </summary>
    void Rename(string from, string to);

    /// <summary>Renames a file that is not open, without replacing another file.</summary>
    /// <exception cref="StorageIoException">A file has the new name, or the device failed; nothing was changed.</exception>
    void RenameNew(string from, string to)
    {
        if (Exists(to))
            throw new StorageIoException($"Renaming {from} to {to} in {Path} failed: the target file already exists.");
        Rename(from, to);
    }

    /// <summary>Deletes a file that is not open.</summary>
    void Delete(string name);

    /// <summary>Opens a subdirectory, and creates it if necessary.</summary>
    IStorageDirectory OpenDirectory(string name);

    /// <summary>Makes all earlier creates, renames and deletes in this directory durable.</summary>
    /// <exception cref="StorageFailedException">The flush failed, and the directory can no longer be used.</exception>
    void Flush();

    /// <summary>Locks the directory for this process, until the result is disposed or the process exits or crashes.</summary>
    /// <exception cref="StorageLockedException">Another live process holds it.</exception>
    /// <exception cref="StorageIoException">It cannot be locked, as on a file system that has no locks.</exception>
    IDisposable Lock();
}
