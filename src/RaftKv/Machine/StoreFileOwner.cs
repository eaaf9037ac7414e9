using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>Opens, checkpoints, cleans up, replaces and closes the store's file, and has the locks that keep these apart.</summary>
/// <param name="options">The settings of the MVCC store.</param>
/// <param name="loadCachedState">Reads from each newly opened store before any reader can see that store.</param>
internal sealed class StoreFileOwner(MvccOptions options, Action<MvccStore> loadCachedState) : IDisposable
{
    // Held while a snapshot replaces the store, and by operations that use the store without entering the reader gate.
    private readonly Lock _storeReplacementLock = new();

    // Held while the store is written, so that an erasure can replace its file between two batches. Taken after _storeReplacementLock.
    private readonly Lock _writeLock = new();
    private volatile MvccStore? _store;
    private IStorageDirectory? _directory;
    private volatile bool _isCheckpointing;

    // The size of the commands that were applied since the last checkpoint.
    private long _commandBytesSinceCheckpoint;

    /// <inheritdoc cref="KeyValueStateMachine.Store"/>
    public MvccStore Store => _store!;

    /// <summary>The store's directory.</summary>
    public IStorageDirectory Directory => _directory!;

    /// <summary>Whether the store has been opened.</summary>
    public bool IsOpen => _store is not null;

    /// <summary>Whether the store is so small that reading a key seldom waits for the disk.</summary>
    public bool FitsInCache => Store.UsedBytes <= options.CacheBytes;

    /// <summary>Counts the store's readers, so that the store is replaced or closed only between reads.</summary>
    public ReaderGate ReaderGate { get; } = new();

    public bool IsCheckpointing => _isCheckpointing;

    /// <inheritdoc cref="KeyValueStateMachine.CheckpointDue"/>
    public bool CheckpointDue => Store.CheckpointDue || Volatile.Read(ref _commandBytesSinceCheckpoint) / 2 >= options.CheckpointBytes;

    /// <summary>Opens the store, and creates an empty one if there is none.</summary>
    /// <param name="directory">The store's directory. <see cref="Dispose"/> closes it, even if this call fails.</param>
    /// <param name="prepare">Runs before the store is opened.</param>
    public void Open(IStorageDirectory directory, Action<IStorageDirectory> prepare)
    {
        _directory = directory;
        prepare(directory);
        _store = LoadOrDispose(MvccStore.OpenUnguarded(directory, options));
    }

    /// <summary>Opens a copy of a store. <see cref="Dispose"/> leaves its directory open.</summary>
    public void OpenCopy(IStorageDirectory directory, string fileName) =>
        _store = LoadOrDispose(MvccStore.OpenExisting(directory, fileName, options));

    public Lock.Scope EnterWriteScope() => _writeLock.EnterScope();

    /// <summary>Runs an action while no batch, checkpoint or installation runs. Readers continue.</summary>
    /// <param name="action">The action.</param>
    /// <param name="prepare">Runs first, after any running checkpoint has ended and while batches still run.</param>
    public void RunExclusive(Action action, Action? prepare = null)
    {
        lock (_storeReplacementLock)
        {
            prepare?.Invoke();
            lock (_writeLock)
                action();
        }
    }

    /// <summary>Counts applied commands toward <see cref="CheckpointDue"/>.</summary>
    public void AddCommandBytes(long bytes) => Interlocked.Add(ref _commandBytesSinceCheckpoint, bytes);

    public void Checkpoint()
    {
        lock (_storeReplacementLock)
        {
            long checkpointedBytes = Volatile.Read(ref _commandBytesSinceCheckpoint);
            _isCheckpointing = true;
            try
            {
                Store.Checkpoint();
            }
            finally
            {
                _isCheckpointing = false;
            }
            Interlocked.Add(ref _commandBytesSinceCheckpoint, -checkpointedBytes);
        }
    }

    /// <summary>Opens the last checkpoint as a copy of its pages.</summary>
    public StoreSnapshot OpenPageSnapshot()
    {
        lock (_storeReplacementLock)
            return new StoreSnapshot(new StoreExporter(Store.BeginBackup(), exportsDump: false));
    }

    /// <summary>Opens a checkpoint as a compressed dump.</summary>
    public StoreSnapshot OpenDumpSnapshot()
    {
        lock (_storeReplacementLock)
        {
            try
            {
                if (Store.CheckpointPrecedesCompaction)
                    Checkpoint();
            }
            catch (StorageFullException)
            {
                // The previous checkpoint is larger, but just as valid.
            }
            return new StoreSnapshot(new StoreExporter(Store.BeginBackup(), exportsDump: true));
        }
    }

    /// <summary>Closes the store, lets the caller replace or delete its file, and opens it again, while no read is running.</summary>
    public void ReplaceStore(Action replaceFile, Action beforeReadersResume)
    {
        // Wait for the readers before taking the lock, because one of them may be about to write a checkpoint.
        ReaderGate.PauseAndDrain();
        try
        {
            lock (_storeReplacementLock)
            {
                Store.Dispose();
                replaceFile();
                MvccStore received = LoadOrDispose(MvccStore.OpenUnguarded(Directory, options));
                received.PausesMaintenanceOnDamage = Store.PausesMaintenanceOnDamage;
                _store = received;
                beforeReadersResume();
            }
        }
        finally
        {
            ReaderGate.Resume();
        }
    }

    public bool KeepHeadroom()
    {
        lock (_writeLock)
            return Store.KeepHeadroom();
    }

    // Cleanup keeps pace with the writes that make it necessary, because a busy member is never idle. A put beyond one for each command counts twice,
    // for itself and for its deletion. Counting the deletions instead would double the time that a large one blocks the writer.
    public void CleanUpAfterBatch(int commandCount, long putCount, int stepsMin)
    {
        const int stepsPerCallMax = 4096;
        long stepsLeft = Math.Max(stepsMin, commandCount + (2 * Math.Max(0, putCount - commandCount)));
        while (RunCleanupSteps((int)Math.Min(stepsLeft, stepsPerCallMax)) && stepsLeft > stepsPerCallMax)
            stepsLeft -= stepsPerCallMax;
    }

    // A full disk postpones the cleanup. It must not fail the preceding batch, which is already committed.
    public bool RunCleanupSteps(int stepsMax)
    {
        try
        {
            lock (_writeLock)
                return Store.Tidy(stepsMax);
        }
        catch (StorageFullException)
        {
            return false;
        }
    }

    public void Dispose()
    {
        _store?.Dispose();
        _directory?.Dispose();
    }

    private MvccStore LoadOrDispose(MvccStore store)
    {
        try
        {
            loadCachedState(store);
            return store;
        }
        catch
        {
            store.Dispose();
            throw;
        }
    }
}
