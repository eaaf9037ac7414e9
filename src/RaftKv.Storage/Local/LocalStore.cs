using System.Runtime.ExceptionServices;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Local;

/// <summary>
/// A durable, sorted key-value store in a local directory. A commit is durable when it returns, and the store maintains its files automatically.
/// </summary>
/// <remarks>
/// The class is thread-safe. Concurrent commits share a flush. Reads see only durable commits, and never wait for a commit. Texts are stored as
/// UTF-8. A key has 1 byte to 32 KiB, and a commit holds up to 256 MiB.
/// </remarks>
public sealed class LocalStore : IDisposable
{
    private readonly Lock _disposeLock = new();
    private readonly IStorageDirectory _directory;
    private readonly IDisposable _directoryLock;
    private readonly WriteAheadLog _log;
    private readonly LocalMaintenance _maintenance;
    private readonly HashSet<SnapshotReader> _snapshots = [];
    private volatile bool _isDisposed;

    private LocalStore(IStorageDirectory directory, IDisposable directoryLock, WriteAheadLog log, LocalStoreOptions options)
    {
        (_directory, _directoryLock, _log) = (directory, directoryLock, log);
        Engine = LocalRecovery.OpenStore(directory, log, options, out long replayedBytes);
        _maintenance = new LocalMaintenance(Engine, log, options, replayedBytes);
        Queue = new LocalCommitQueue(new LocalCommitWriter(directory.Path, Engine, log, _maintenance, options.HistoryBytesMax).Commit);
        _maintenance.Start(Queue);
    }

    /// <summary>The newest revision. It is 1 in a new store, and grows by one with each commit that changes a key.</summary>
    public long Revision => OpenEngine.Revision;

    /// <summary>The oldest revision that <see cref="OpenSnapshot(long)"/> can show. See <see cref="LocalStoreOptions.HistoryBytesMax"/>.</summary>
    public long OldestRevision => Math.Max(1, OpenEngine.CompactedRevision);

    internal MvccStore Engine { get; }

    internal LocalCommitQueue Queue { get; }

    private MvccStore OpenEngine => _isDisposed ? throw new ObjectDisposedException(nameof(LocalStore)) : Engine;

    /// <summary>Opens the store in a directory, and recovers it after a crash. A missing directory or store is created.</summary>
    /// <param name="path">The directory, which stays locked until the store is disposed.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <exception cref="StorageLockedException">The store is already open, in this process or another.</exception>
    /// <exception cref="StorageCorruptException">A file of the store is missing or damaged.</exception>
    /// <exception cref="StorageIoException">The directory is inaccessible, belongs to a RaftKv member, or has a newer format.</exception>
    /// <exception cref="StorageFullException">The disk has no space to create or recover the store.</exception>
    public static LocalStore Open(string path, LocalStoreOptions? options = null)
    {
        options ??= new LocalStoreOptions();
        options.Validate();
        return OpenIn(OsDirectory.Open(path), options);
    }

    /// <summary>Reads a key.</summary>
    /// <returns>The entry, or null if the key does not exist.</returns>
    /// <exception cref="StorageCorruptException">A page is damaged.</exception>
    public LocalEntry? Get(ReadOnlySpan<byte> key)
    {
        LocalKeys.Validate(key);
        return OpenEngine.TryGet(key, out KeyValueEntry entry) ? LocalEntry.From(entry) : null;
    }

    /// <inheritdoc cref="Get(ReadOnlySpan{byte})"/>
    public LocalEntry? Get(string key) => Get(LocalKeys.Encode(key));

    /// <inheritdoc cref="LocalSnapshot.List(ReadOnlySpan{byte}, bool)"/>
    /// <remarks>Each enumeration reads its own snapshot, so you can commit inside the loop.</remarks>
    public IEnumerable<LocalEntry> List(ReadOnlySpan<byte> prefix, bool descending = false) => Scan(LocalKeys.WithPrefix(prefix), descending);

    /// <inheritdoc cref="List(ReadOnlySpan{byte}, bool)"/>
    public IEnumerable<LocalEntry> List(string prefix, bool descending = false) => List(LocalKeys.Encode(prefix), descending);

    /// <inheritdoc cref="LocalSnapshot.Range(ReadOnlySpan{byte}, ReadOnlySpan{byte}, bool)"/>
    /// <remarks>Each enumeration reads its own snapshot, so you can commit inside the loop.</remarks>
    public IEnumerable<LocalEntry> Range(ReadOnlySpan<byte> from, ReadOnlySpan<byte> to, bool descending = false) =>
        Scan(LocalKeys.Between(from, to), descending);

    /// <inheritdoc cref="Range(ReadOnlySpan{byte}, ReadOnlySpan{byte}, bool)"/>
    public IEnumerable<LocalEntry> Range(string from, string to, bool descending = false) =>
        Range(LocalKeys.Encode(from), LocalKeys.Encode(to), descending);

    /// <summary>Opens a snapshot of the newest revision, for several reads that must be consistent with each other.</summary>
    public LocalSnapshot OpenSnapshot() => CreateSnapshot(revision: null);

    /// <summary>Opens a snapshot of a past revision.</summary>
    /// <param name="revision">A revision from <see cref="OldestRevision"/> to <see cref="Revision"/>.</param>
    /// <exception cref="ArgumentOutOfRangeException">The revision is no longer in the history, or does not exist yet.</exception>
    public LocalSnapshot OpenSnapshot(long revision) => CreateSnapshot(revision);

    /// <summary>Durably sets the value of a key.</summary>
    /// <returns>The revision of the commit.</returns>
    /// <inheritdoc cref="Commit" path="/exception"/>
    public long Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) => Commit(new LocalBatch().Put(key, value));

    /// <inheritdoc cref="Put(ReadOnlySpan{byte}, ReadOnlySpan{byte})"/>
    public long Put(string key, ReadOnlySpan<byte> value) => Commit(new LocalBatch().Put(key, value));

    /// <inheritdoc cref="Put(ReadOnlySpan{byte}, ReadOnlySpan{byte})"/>
    public long Put(string key, string value) => Commit(new LocalBatch().Put(key, value));

    /// <summary>Durably deletes a key.</summary>
    /// <returns>Whether the key existed.</returns>
    /// <inheritdoc cref="Commit" path="/exception"/>
    public bool Delete(ReadOnlySpan<byte> key) => Submit(new LocalBatch().Delete(key)).HasChangedKeys;

    /// <inheritdoc cref="Delete(ReadOnlySpan{byte})"/>
    public bool Delete(string key) => Delete(LocalKeys.Encode(key));

    /// <summary>Durably applies all changes of a batch, or none. For a batch with conditions, use <see cref="TryCommit"/>.</summary>
    /// <returns>The revision of the commit, or the newest revision if no key changed.</returns>
    /// <exception cref="StorageFullException">The disk is full. Nothing was applied, and you can still read and delete keys.</exception>
    /// <exception cref="StorageFailedException">
    /// A flush failed, and the outcome may be unknown. The store accepts no more commits. Dispose it, open it again, and read what it contains.
    /// </exception>
    /// <exception cref="StorageException">Any other storage error. Nothing was applied.</exception>
    public long Commit(LocalBatch batch)
    {
        ArgumentNullException.ThrowIfNull(batch);
        return batch.HasConditions
            ? throw new ArgumentException($"The batch has conditions. Use {nameof(TryCommit)}, which reports whether they were met.", nameof(batch))
            : Submit(batch).Revision;
    }

    /// <summary>Durably applies all changes of a batch, if all of its conditions are met.</summary>
    /// <param name="batch">The conditions and changes.</param>
    /// <param name="revision">The revision of the commit, or the newest revision if no key changed.</param>
    /// <returns>Whether the conditions were met. If not, nothing was applied.</returns>
    /// <inheritdoc cref="Commit" path="/exception"/>
    public bool TryCommit(LocalBatch batch, out long revision)
    {
        ArgumentNullException.ThrowIfNull(batch);
        LocalCommitRequest request = Submit(batch);
        revision = request.Revision;
        return request.AreConditionsMet;
    }

    /// <summary>
    /// Waits for the commits that are being written, disposes all snapshots, and unlocks the directory. Commits that are still waiting throw
    /// <see cref="ObjectDisposedException"/>, and are not applied. No commit depends on this call to be durable.
    /// </summary>
    public void Dispose()
    {
        lock (_disposeLock)
        {
            if (_isDisposed)
                return;
            SnapshotReader[] snapshots;
            lock (_snapshots)
            {
                _isDisposed = true;
                snapshots = [.. _snapshots];
            }
            Queue.Close();
            Array.ForEach(snapshots, static snapshot => snapshot.Dispose());
            using (_directory)
            using (_directoryLock)
            using (_log)
            using (Engine)
                _maintenance.Dispose();
        }
    }

    /// <summary>Opens the store in a directory object, which it then owns.</summary>
    internal static LocalStore OpenIn(IStorageDirectory directory, LocalStoreOptions options)
    {
        IDisposable? directoryLock = null;
        WriteAheadLog? log = null;
        try
        {
            LocalDirectory.ThrowIfClusterData(directory);
            directoryLock = directory.Lock();
            LocalDirectory.VerifyOrCreate(directory, options);
            log = WriteAheadLog.Open(directory, options.ToWalOptions());
            return new LocalStore(directory, directoryLock, log, options);
        }
        catch
        {
            log?.Dispose();
            directoryLock?.Dispose();
            directory.Dispose();
            throw;
        }
    }

    private LocalCommitRequest Submit(LocalBatch batch)
    {
        LocalCommitRequest request = new(batch);
        Queue.SubmitAndWait(request);
        if (request.Error is { } error)
            ExceptionDispatchInfo.Throw(error);
        return request;
    }

    private IEnumerable<LocalEntry> Scan(KeyInterval interval, bool isDescending)
    {
        using LocalSnapshot snapshot = OpenSnapshot();
        foreach (LocalEntry entry in snapshot.Scan(interval, isDescending))
            yield return entry;
    }

    private LocalSnapshot CreateSnapshot(long? revision)
    {
        lock (_snapshots)
        {
            MvccReadTransaction transaction = OpenEngine.BeginRead();
            (long oldest, long newest) = (Math.Max(1, transaction.CompactedRevision), transaction.Revision);
            if (revision < oldest || revision > newest)
            {
                transaction.Dispose();
                throw new ArgumentOutOfRangeException(nameof(revision), revision, $"The store has only revisions {oldest} to {newest}."
                    + (revision > 0 && revision < oldest ? $" To keep more, raise {nameof(LocalStoreOptions.HistoryBytesMax)}." : ""));
            }
            SnapshotReader reader = new(transaction, revision ?? newest, ForgetSnapshot);
            _snapshots.Add(reader);
            return new LocalSnapshot(reader);
        }
    }

    private void ForgetSnapshot(SnapshotReader reader)
    {
        lock (_snapshots)
            _snapshots.Remove(reader);
    }
}
