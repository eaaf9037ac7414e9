using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Testing.Logs;

/// <summary>
/// Opens the store that <see cref="LogStoreConformance"/> tests, and simulates power failures. Each case needs a new, empty harness. Derive from this
/// class if your store does not keep its data in local files.
/// </summary>
public abstract class LogStoreHarness : IDisposable
{
    /// <summary>Whether <see cref="Crash"/> also loses the data in the operating system's cache, and not only the memory of the process.</summary>
    public virtual bool CutsPower => true;

    /// <summary>Creates a harness for a store that keeps its files in a given directory, using any library.</summary>
    /// <param name="open">Opens the store in a directory.</param>
    /// <param name="parent">The parent of that directory, or null for the temporary folder.</param>
    /// <remarks>
    /// A crash copies the files of the open store. On Linux 6.5 and later, the copy omits the changes that have not reached the disk. On other
    /// systems, and on tmpfs and overlayfs, <see cref="CutsPower"/> is false. File names are treated as immediately durable.
    /// </remarks>
    public static LogStoreHarness OnFiles(Func<string, ILogStore> open, string? parent = null)
    {
        ArgumentNullException.ThrowIfNull(open);
        return new FileLogStoreHarness(open, parent ?? Path.GetTempPath());
    }

    /// <summary>
    /// Creates a harness for a store that writes through <see cref="IStorageDirectory"/>. It also simulates power failures during a flush, on every
    /// platform.
    /// </summary>
    /// <param name="open">Opens the store in a directory.</param>
    public static LogStoreHarness OnSimulatedDisk(Func<IStorageDirectory, ILogStore> open)
    {
        ArgumentNullException.ThrowIfNull(open);
        return new SimulatedLogStoreHarness(open);
    }

    /// <summary>Opens the store on the data that the previous instance left. That instance has been disposed.</summary>
    public abstract ILogStore Open();

    /// <summary>
    /// Simulates a power failure for the open store. The store is disposed afterward, but anything that it writes then must be discarded.
    /// </summary>
    public abstract void Crash();

    /// <summary>Flushes the open store. A harness can record what became durable, or simulate a crash during the flush.</summary>
    /// <param name="store">The open store.</param>
    /// <param name="stopAt">If not null, the step of the flush at which to stop, from 0. <see cref="Crash"/> follows.</param>
    /// <returns>Whether the flush was stopped. False if it has fewer steps, or if the harness cannot stop a flush.</returns>
    public virtual bool Flush(ILogStore store, int? stopAt)
    {
        ArgumentNullException.ThrowIfNull(store);
        store.Flush();
        return false;
    }

    /// <summary>Deletes the stores' data.</summary>
    public void Dispose()
    {
        Dispose(disposing: true);
        GC.SuppressFinalize(this);
    }

    /// <inheritdoc cref="Dispose()"/>
    /// <param name="disposing">True unless a finalizer calls.</param>
    protected virtual void Dispose(bool disposing)
    {
    }
}
