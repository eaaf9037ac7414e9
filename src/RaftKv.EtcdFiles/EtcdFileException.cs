namespace RaftKv.EtcdFiles;

/// <summary>An etcd file cannot be used. The message includes the file and what to do. Nothing was changed.</summary>
public sealed class EtcdFileException : IOException
{
    /// <summary>Creates an exception for an offset in a file.</summary>
    /// <param name="file">The file, or the directory where it should be.</param>
    /// <param name="offset">Where in it, in bytes from its beginning.</param>
    /// <param name="what">What is wrong there, and what to do: the rest of a sentence that begins with the file.</param>
    /// <param name="inner">The exception that caused the failure.</param>
    public EtcdFileException(string file, long offset, string what, Exception? inner = null)
        : base($"{file}, at byte {offset}, {what}", inner) => (File, Offset) = (file, offset);

    /// <summary>Creates an exception for a whole file.</summary>
    /// <param name="file">The file, or the directory where it should be.</param>
    /// <param name="what">What is wrong with it, and what to do: the rest of a sentence that begins with the file.</param>
    /// <param name="inner">The exception that caused the failure.</param>
    public EtcdFileException(string file, string what, Exception? inner = null)
        : base($"{file} {what}", inner) => File = file;

    /// <summary>Creates an exception for a damaged file.</summary>
    /// <param name="file">The file.</param>
    /// <param name="offset">Where in it, in bytes from its beginning; 0 when that is not known.</param>
    /// <param name="what">What is wrong there, as a clause.</param>
    /// <param name="inner">The exception that caused the failure.</param>
    public static EtcdFileException Damaged(string file, long offset, string what, Exception? inner = null)
    {
        string rest = $"is damaged: {what}. Use the directory of another member, or a snapshot.";
        return offset == 0 ? new EtcdFileException(file, rest, inner) : new EtcdFileException(file, offset, rest, inner);
    }

    /// <summary>The file.</summary>
    public string File { get; }

    /// <summary>The offset of the problem in the file.</summary>
    /// <value>Bytes from its beginning; 0 when it is about the whole file.</value>
    public long Offset { get; }
}
