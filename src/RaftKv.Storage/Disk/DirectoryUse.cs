namespace RaftKv.Storage.Disk;

/// <summary>What a <see cref="DirectoryLock"/> is held for. A process can hold one lock for each use, except that a reader must be alone.</summary>
internal enum DirectoryUse
{
    /// <summary>Writing any file, after <see cref="IStorageDirectory.Lock"/>.</summary>
    Owner,

    /// <summary>Writing the file of an MVCC store.</summary>
    Store,

    /// <summary>Writing the file of a store without versions.</summary>
    Tree,

    /// <summary>Writing the files of a write-ahead log.</summary>
    Log,

    /// <summary>Only reading. This needs no write access, and excludes only processes that write.</summary>
    Reader,
}
