namespace RaftKv;

/// <summary>A place for backups other than a folder, such as a bucket: named files that are written once.</summary>
/// <remarks>
/// Calls come from threads that may wait, several at a time. Any exception counts as a failure of that backup, which is tried again. Names have
/// up to 128 ASCII letters, digits, dots and hyphens.
/// </remarks>
public interface IBackupTarget
{
    /// <summary>Stores a file durably, whole or not at all.</summary>
    /// <param name="name">A name that was never used.</param>
    /// <param name="content">To be read to its end; it cannot seek, and its length is not known.</param>
    /// <param name="cancellationToken">Gives up.</param>
    Task WriteAsync(string name, Stream content, CancellationToken cancellationToken);

    /// <summary>Opens a file to be read from its beginning.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="cancellationToken">Gives up.</param>
    /// <exception cref="FileNotFoundException">There is none of that name.</exception>
    Task<Stream> OpenAsync(string name, CancellationToken cancellationToken);

    /// <summary>Lists the names of all files, in any order. Those that are no backups do no harm.</summary>
    /// <param name="cancellationToken">Gives up.</param>
    Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken);

    /// <summary>Deletes a file if there is one.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="cancellationToken">Gives up.</param>
    Task DeleteAsync(string name, CancellationToken cancellationToken);
}
