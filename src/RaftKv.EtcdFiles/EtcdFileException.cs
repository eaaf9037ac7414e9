namespace RaftKv.EtcdFiles;

/// <summary>An etcd file cannot be used. The message includes the file and what to do. Nothing was changed.</summary>
public sealed class EtcdFileException : IOException
{
    /// <summary>Creates an exception for an offset in a file.</summary>
    /// <param name="file">The file, or the directory where it should be.</param>
    /// <param name="offset">The offset in the file, in bytes.</param>
    /// <param name="what">The problem and what to do, as the rest of a sentence that begins with the file's name.</param>
    /// <param name="inner">The exception that caused the failure.</param>
    public EtcdFileException(string file, long offset, string what, Exception? inner = null)
        : base($"{file}, at byte {offset}, {what}", inner) => (File, Offset) = (file, offset);

    /// <summary>Creates an exception for a whole file.</summary>
    /// <param name="file">The file, or the directory where it should be.</param>
    /// <param name="what">The problem and what to do, as the rest of a sentence that begins with the file's name.</param>
    /// <param name="inner">The exception that caused the failure.</param>
    public EtcdFileException(string file, string what, Exception? inner = null)
        : base($"{file} {what}", inner) => File = file;

    /// <summary>Creates an exception for a damaged file.</summary>
    /// <param name="file">The file.</param>
    /// <param name="offset">The offset in the file in bytes, or 0 if it is unknown.</param>
    /// <param name="what">The problem, as a clause.</param>
    /// <param name="inner">The exception that caused the failure.</param>
    public static EtcdFileException Damaged(string file, long offset, string what, Exception? inner = null)
    {
        string messageSuffix = $"is damaged: {what}. Use the directory of another member, or a snapshot.";
        return offset == 0 ? new EtcdFileException(file, messageSuffix, inner) : new EtcdFileException(file, offset, messageSuffix, inner);
    }

    /// <summary>The file.</summary>
    public string File { get; }

    /// <summary>The offset of the problem in the file.</summary>
    /// <value>In bytes, or 0 if the problem concerns the whole file.</value>
    public long Offset { get; }
}
