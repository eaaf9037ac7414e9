namespace RaftKv.Testing.Disk;

/// <summary>The kinds of operation on a simulated disk.</summary>
internal enum DiskOperationKind
{
    /// <summary>Bytes read from a file.</summary>
    Read,

    /// <summary>Bytes written to a file, not yet durable.</summary>
    Write,

    /// <summary>A new length of a file, not yet durable.</summary>
    SetLength,

    /// <summary>A flush of a file.</summary>
    Flush,

    /// <summary>A new file in a directory.</summary>
    Create,

    /// <summary>A new name for a file.</summary>
    Rename,

    /// <summary>A file removed from its directory.</summary>
    Delete,

    /// <summary>A flush of a directory.</summary>
    FlushDirectory,
}

/// <summary>What happens to one operation on a simulated disk.</summary>
internal enum DiskFault
{
    /// <summary>The operation succeeds.</summary>
    None,

    /// <summary>
    /// The device reports an error. The operation throws <c>StorageIoException</c>; a flush throws <c>StorageFailedException</c> and poisons the
    /// file.
    /// </summary>
    Fail,

    /// <summary>
    /// The device is full. Writes, length changes and creations throw <c>StorageFullException</c>. Other operations ignore this fault.
    /// </summary>
    Full,

    /// <summary>A write is acknowledged, but reaches neither the cache nor the disk. Other operations ignore this fault.</summary>
    Lose,

    /// <summary>
    /// Like <see cref="Lose"/>, but only if the loss is detectable. If the file is closed before a later write to it is flushed, the write is kept.
    /// </summary>
    LoseNoticeably,

    /// <summary>A misdirected write: the data goes to another offset of its file. Operations other than writes ignore it.</summary>
    Stray,

    /// <summary>A misdirected write to an earlier offset of its file. The intended range behaves as with <see cref="LoseNoticeably"/>.</summary>
    StrayNoticeably,

    /// <summary>
    /// A write reaches the cache, but still throws <c>StorageIoException</c>. For other operations, this is the same as <see cref="Fail"/>.
    /// </summary>
    FailAfter,

    /// <summary>The machine stops in the middle of the operation: everything fails until <see cref="SimulatedDisk.Crash"/>.</summary>
    Crash,
}

/// <summary>One operation, as <see cref="SimulatedDisk.Faults"/> sees it before it happens.</summary>
/// <param name="Kind">The kind of operation.</param>
/// <param name="Path">The file or directory, with slashes, relative to the root.</param>
/// <param name="Offset">The first byte, or the new length; 0 where there is none.</param>
/// <param name="Length">The bytes read or written; 0 where there are none.</param>
/// <param name="Number">The sequence number among the operations that change or flush something, from 1. It is 0 for reads.</param>
internal readonly record struct DiskOperation(DiskOperationKind Kind, string Path, long Offset, long Length, long Number);
