namespace RaftKv.Storage;

/// <summary>The base class of storage errors. The subclass indicates how to recover.</summary>
public abstract class StorageException(string message, Exception? inner = null) : Exception(message, inner);

/// <summary>Data on disk is corrupt. None of the corrupt data was returned.</summary>
public sealed class StorageCorruptException(string file, long offset, string what)
    : StorageException($"{file}, offset {offset}: {what}")
{
    /// <summary>The name of the file.</summary>
    public string File { get; } = file;

    /// <summary>Where the damage begins, in bytes from the start of the file.</summary>
    public long Offset { get; } = offset;

    /// <summary>The message without the file and the offset.</summary>
    internal string What { get; } = what;
}

/// <summary>The device or the operating system rejected an operation. The message includes the operation and the file.</summary>
public sealed class StorageIoException(string message, Exception? inner = null) : StorageException(message, inner);

/// <summary>The disk is full. Existing data is intact, and you can retry after freeing space.</summary>
public sealed class StorageFullException(string message, Exception? inner = null) : StorageException(message, inner);

/// <summary>An earlier failure left the state on disk unknown, so the component rejects further work. Reopen it to recover.</summary>
public sealed class StorageFailedException(string message, Exception? inner = null) : StorageException(message, inner);

/// <summary>Another process has locked the directory.</summary>
public sealed class StorageLockedException(string message, Exception? inner = null) : StorageException(message, inner);

/// <summary>
/// Running operations are using the whole page cache, or too many asynchronous commits are waiting. You can retry. Dispose a write transaction first.
/// </summary>
public sealed class StorageBusyException(string message) : StorageException(message);

/// <summary>This processor is not supported. The message gives the reason. Nothing was changed.</summary>
public sealed class StoragePlatformException(string message) : StorageException(message);
