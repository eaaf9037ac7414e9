namespace RaftKv.Commands;

/// <summary>The steps of an erasure in the log, in order.</summary>
internal enum ErasureStep : byte
{
    /// <summary>
    /// Creates a revision without changes. A compaction keeps the changes of its own revision, so at any other revision it could keep a deleted key.
    /// </summary>
    Request = 1,

    /// <summary>
    /// Compacts the history, drops the stored responses, and makes every member erase its files. The text names objects that keep old commands.
    /// </summary>
    Erase = 2,

    /// <summary>A member is erasing its files. The text says why its last attempt failed, if one did.</summary>
    Working = 3,

    /// <summary>A member has erased its files. The text lists the copies that it may not delete.</summary>
    Done = 4,
}
