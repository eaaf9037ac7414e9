namespace RaftKv.Storage.Mvcc;

/// <summary>
/// The bytes that a backup or a state transfer carries: a dump of a checkpoint, or its file. <see cref="StoreImporter"/> reads both.
/// </summary>
/// <param name="backup">The checkpoint, which this instance disposes of.</param>
/// <param name="exportsDump">Whether to export a dump. Earlier releases can read only the file.</param>
internal sealed class StoreExporter(StoreBackup backup, bool exportsDump) : IDisposable
{
    private readonly DumpGenerator? _dumpGenerator = exportsDump ? backup.OpenDump() : null;
    private bool _isDisposed;

    public StoreBackup Backup => backup;

    /// <summary>The size in bytes, or null if it is unknown until the end.</summary>
    public long? Length => _dumpGenerator is null ? backup.Length : null;

    /// <inheritdoc cref="DumpGenerator.Read"/>
    public int Read(long offset, Span<byte> destination)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        if (_dumpGenerator is not null)
            return _dumpGenerator.Read(offset, destination);
        int count = (int)Math.Min(destination.Length, backup.Length - offset);
        backup.Read(offset, destination[..count]);
        return count;
    }

    /// <summary>Verifies the pages that <see cref="Read"/> has copied unchecked. A dump has none.</summary>
    /// <inheritdoc cref="StoreBackup.FindDefects"/>
    public IReadOnlyList<string> FindDefects(Action? onProgress) => _dumpGenerator is null ? backup.FindDefects(onProgress) : [];

    public void Dispose()
    {
        if (_isDisposed)
            return;
        _isDisposed = true;
        _dumpGenerator?.Dispose();
        backup.Dispose();
    }
}
