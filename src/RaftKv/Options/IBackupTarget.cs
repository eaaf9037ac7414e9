namespace RaftKv;

/// <summary>Stores backups somewhere other than a folder, such as a bucket. A target holds named files, and each file is written once.</summary>
/// <remarks>
/// Calls can be concurrent, and may block their thread. Any exception fails the current backup, which is retried later. A restore retries a failed
/// call or read for five minutes, unless the exception is one that a retry cannot fix, such as <see cref="UnauthorizedAccessException"/>. It also
/// cancels and retries a call or read that has not returned after 100 seconds. A file name has up to 128 ASCII letters, digits, dots and hyphens.
/// </remarks>
public interface IBackupTarget
{
    /// <summary>Stores a file durably and atomically.</summary>
    /// <param name="name">The file name. A name is never reused.</param>
    /// <param name="content">The content, which must be read to its end. The stream is not seekable, and its length is unknown.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    Task WriteAsync(string name, Stream content, CancellationToken cancellationToken);

    /// <summary>Opens a file for reading.</summary>
    /// <param name="name">The file name.</param>
    /// <param name="cancellationToken">Cancels the call. The returned stream may keep the token to cancel its reads.</param>
    /// <remarks>
    /// After a failed read, a restore opens the file again. If the stream can seek, the download resumes where it stopped. Otherwise the restore
    /// reads the file again from its beginning.
    /// </remarks>
    /// <exception cref="FileNotFoundException">The file does not exist.</exception>
    /// <exception cref="InvalidDataException">The file exists but is unusable, for example because it was moved to an archive tier.</exception>
    Task<Stream> OpenAsync(string name, CancellationToken cancellationToken);

    /// <summary>Lists the names of all files, in any order. Files that are not backups are ignored.</summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <remarks>Throw rather than return a partial list. If the newest files are not listed, a restore may choose an older state.</remarks>
    Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken);

    /// <summary>Deletes a file, if it exists.</summary>
    /// <param name="name">The file name.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    Task DeleteAsync(string name, CancellationToken cancellationToken);
}
