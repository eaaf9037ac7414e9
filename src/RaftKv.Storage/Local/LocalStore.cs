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
    private readonly IDisposable? _directoryLock;
    private readonly LocalStoreOptions _options;
    private readonly HashSet<SnapshotReader> _snapshots = [];

    // These are null in a read-only store.
    private readonly WriteAheadLog? _log;
    private readonly LocalMaintenance? _maintenance;
    private readonly LocalCommitQueue? _queue;
    private volatile bool _isDisposed;

    private LocalStore(IStorageDirectory directory, IDisposable? directoryLock, WriteAheadLog? log, LocalStoreOptions options)
    {
        (_directory, _directoryLock, _log, _options) = (directory, directoryLock, log, options);
        if (log is null)
        {
            Engine = LocalRecovery.OpenReadOnly(directory, options);
            return;
        }
        Engine = LocalRecovery.OpenStore(directory, log, options, out long replayedBytes);
        _maintenance = new LocalMaintenance(Engine, log, options, replayedBytes)
        {
            DeletedFiles = directory is OsDirectory
                ? new DeletedFileDetector(
                    [directory.Path, Path.Join(directory.Path, MvccStore.FileName)],
                    () => [Path.Join(directory.Path, log.BuiltInLog!.CurrentSegmentName)])
                : null,
        };
        LocalCommitWriter writer = new(directory.Path, Engine, log, _maintenance, options.HistoryBytesMax);
        _queue = new LocalCommitQueue(writer.Commit, options.RunsInline);
        _maintenance.Start(_queue);
    }

    /// <summary>The newest revision. It is 1 in a new store, and grows by one with each commit that changes a key.</summary>
    public long Revision => OpenEngine.Revision;

    /// <summary>The oldest revision that <see cref="OpenSnapshot(long)"/> can show. See <see cref="LocalStoreOptions.HistoryBytesMax"/>.</summary>
    public long OldestRevision => Math.Max(1, OpenEngine.CompactedRevision);

    internal MvccStore Engine { get; }

    internal LocalCommitQueue Queue => _queue ?? throw new InvalidOperationException(
        $"The store in {_directory.Path} is read-only. To commit, open it without {nameof(LocalStoreOptions.ReadOnly)}.");

    private MvccStore OpenEngine => _isDisposed ? throw new ObjectDisposedException(nameof(LocalStore)) : Engine;

    /// <summary>Opens the store in a directory, and recovers it after a crash. By default, a missing directory or store is created.</summary>
    /// <param name="path">The directory, which stays locked until the store is disposed.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <exception cref="StorageLockedException">The store is already open, in this process or another.</exception>
    /// <exception cref="StorageCorruptException">A file of the store is missing or damaged.</exception>
    /// <exception cref="StorageIoException">
    /// The directory is inaccessible, belongs to a RaftKv member, has a newer format, or holds an unfinished backup. Or the store would have to be
    /// created or recovered, and the options forbid that.
    /// </exception>
    /// <exception cref="StorageFullException">The disk has no space to create or recover the store.</exception>
    public static LocalStore Open(string path, LocalStoreOptions? options = null)
    {
        options ??= new LocalStoreOptions();
        options.Validate();
        ArgumentException.ThrowIfNullOrEmpty(path);
        PlatformValidator.ThrowIfUnsupported();
        IStorageDirectory? directory = options.ReadOnly ? OsDirectory.OpenReadOnly(path)
            : options.CreateIfMissing ? OsDirectory.Open(path) : OsDirectory.OpenExisting(path);
        return OpenIn(directory ?? throw LocalDirectory.NoStore(Path.GetFullPath(path)), options);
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
    public LocalEntry? Get(string key) => Get(Utf8Text.EncodeKey(key));

    /// <inheritdoc cref="LocalSnapshot.List(ReadOnlySpan{byte}, bool)"/>
    /// <remarks>Each enumeration reads its own snapshot, so you can commit inside the loop.</remarks>
    public IEnumerable<LocalEntry> List(ReadOnlySpan<byte> prefix, bool descending = false) => Scan(LocalKeys.WithPrefix(prefix), descending);

    /// <inheritdoc cref="List(ReadOnlySpan{byte}, bool)"/>
    public IEnumerable<LocalEntry> List(string prefix, bool descending = false) => List(Utf8Text.EncodeKey(prefix), descending);

    /// <inheritdoc cref="LocalSnapshot.Range(ReadOnlySpan{byte}, ReadOnlySpan{byte}, bool)"/>
    /// <remarks>Each enumeration reads its own snapshot, so you can commit inside the loop.</remarks>
    public IEnumerable<LocalEntry> Range(ReadOnlySpan<byte> from, ReadOnlySpan<byte> to, bool descending = false) =>
        Scan(LocalKeys.Between(from, to), descending);

    /// <inheritdoc cref="Range(ReadOnlySpan{byte}, ReadOnlySpan{byte}, bool)"/>
    public IEnumerable<LocalEntry> Range(string from, string to, bool descending = false) =>
        Range(Utf8Text.EncodeKey(from), Utf8Text.EncodeKey(to), descending);

    /// <inheritdoc cref="LocalSnapshot.Count(ReadOnlySpan{byte})"/>
    public long Count(ReadOnlySpan<byte> prefix) => CountKeys(LocalKeys.WithPrefix(prefix));

    /// <inheritdoc cref="Count(ReadOnlySpan{byte})"/>
    public long Count(string prefix) => Count(Utf8Text.EncodeKey(prefix));

    /// <inheritdoc cref="LocalSnapshot.Count(ReadOnlySpan{byte}, ReadOnlySpan{byte})"/>
    public long Count(ReadOnlySpan<byte> from, ReadOnlySpan<byte> to) => CountKeys(LocalKeys.Between(from, to));

    /// <inheritdoc cref="Count(ReadOnlySpan{byte}, ReadOnlySpan{byte})"/>
    public long Count(string from, string to) => Count(Utf8Text.EncodeKey(from), Utf8Text.EncodeKey(to));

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
    public bool Delete(string key) => Delete(Utf8Text.EncodeKey(key));

    /// <summary>Durably applies all changes of a batch, or none. For a batch with conditions, use <see cref="TryCommit"/>.</summary>
    /// <returns>The revision of the commit, or the newest revision if no key changed.</returns>
    /// <exception cref="StorageFullException">The disk is full. Nothing was applied, and you can still read and delete keys.</exception>
    /// <exception cref="StorageFailedException">
    /// A flush failed, and the outcome may be unknown. The store accepts no more commits. Dispose it, open it again, and read what it contains.
    /// </exception>
    /// <exception cref="StorageException">Any other storage error. Nothing was applied.</exception>
    /// <exception cref="InvalidOperationException">The store is read-only.</exception>
    public long Commit(LocalBatch batch) => Submit(RequireUnconditional(batch, nameof(TryCommit))).Revision;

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

#pragma warning disable RS0030 // The tasks only report an outcome. See LocalAsyncCommit.
    /// <summary>Like <see cref="Commit"/>, but blocks neither the caller nor a thread of the pool.</summary>
    /// <param name="batch">The changes. They are copied, so you can reuse the batch immediately.</param>
    /// <param name="cancellationToken">Cancels the commit only while it waits to be written. A canceled commit was not applied.</param>
    /// <returns>The revision of the commit, or the newest revision if no key changed.</returns>
    /// <remarks>While 65,536 commits or 256 MiB are waiting, further commits fail with <see cref="StorageBusyException"/>.</remarks>
    /// <inheritdoc cref="Commit" path="/exception"/>
    public Task<long> CommitAsync(LocalBatch batch, CancellationToken cancellationToken = default) =>
        LocalAsyncCommit.Start(Queue, RequireUnconditional(batch, nameof(TryCommitAsync)), static request => request.Revision, cancellationToken);

    /// <summary>Like <see cref="TryCommit"/>, but blocks neither the caller nor a thread of the pool.</summary>
    /// <returns>Whether the conditions were met, and the revision of the commit, or the newest revision if no key changed.</returns>
    /// <inheritdoc cref="CommitAsync"/>
    public Task<(bool Succeeded, long Revision)> TryCommitAsync(LocalBatch batch, CancellationToken cancellationToken = default) =>
        LocalAsyncCommit.Start(Queue, batch, static request => (request.AreConditionsMet, request.Revision), cancellationToken);
#pragma warning restore RS0030

    /// <summary>Writes a verified, durable copy of the store, which <see cref="Open"/> accepts. Reads and commits continue meanwhile.</summary>
    /// <param name="path">A new or empty directory, or one in which a backup did not finish. An unfinished backup cannot be opened.</param>
    /// <param name="cancellationToken">Stops the copying.</param>
    /// <returns>The revision of the copy. It includes every commit that was acknowledged before the call.</returns>
    /// <exception cref="StorageIoException">The directory is inaccessible or not empty.</exception>
    /// <exception cref="StorageCorruptException">The copy is damaged. <see cref="Check"/> shows whether the store is damaged too.</exception>
    /// <exception cref="StorageFullException">A disk has no space for the copy, or for the checkpoint that is copied.</exception>
    public long Backup(string path, CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        cancellationToken.ThrowIfCancellationRequested();
        using IStorageDirectory target = OsDirectory.OpenForCopy(path);
        return BackupTo(target, cancellationToken);
    }

    /// <summary>Verifies the store's files, without changing them. Commits wait while the log is read, but not while the pages are read.</summary>
    /// <returns>The report. If there are defects, the last one ends with the remedy.</returns>
    public CheckReport Check()
    {
        using (Uninterruptible.Enter(_disposeLock))
        {
            CheckReport pages = OpenEngine.Check();
            using (Uninterruptible.Enter(_maintenance?.LogLock ?? _disposeLock))
                return Engine.TreeStore.RunSuspended(() => LocalCheck.OfFiles(_directory)).ToReport(pages);
        }
    }

    /// <summary>
    /// Waits for running commits, backups and checks, disposes all snapshots, and unlocks the directory. Commits that are still waiting throw
    /// <see cref="ObjectDisposedException"/>, and are not applied. No commit depends on this call to be durable.
    /// </summary>
    public void Dispose()
    {
        using (Uninterruptible.Enter(_disposeLock))
        {
            if (_isDisposed)
                return;
            SnapshotReader[] snapshots;
            using (Uninterruptible.Enter(_snapshots))
            {
                _isDisposed = true;
                snapshots = [.. _snapshots];
            }
            _queue?.Close();
            Array.ForEach(snapshots, static snapshot => snapshot.Dispose());
            using (_directory)
            using (_directoryLock)
            using (_log)
            using (Engine)
                _maintenance?.Dispose();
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
            if ((options.ReadOnly || !options.CreateIfMissing) && !LocalDirectory.HasStore(directory))
                throw LocalDirectory.NoStore(directory.Path);
            if (options.ReadOnly)
            {
                directoryLock = LocalDirectory.LockForReading(directory);
                LocalDirectory.VerifyFiles(directory);
            }
            else
            {
                directoryLock = directory.Lock();
                LocalDirectory.VerifyOrCreate(directory, options);
                log = LocalRecovery.OpenLog(directory, options);
            }
            return new LocalStore(directory, directoryLock, log, options);
        }
        catch (Exception error)
        {
            log?.Dispose();
            directoryLock?.Dispose();
            directory.Dispose();
            if (error is StorageCorruptException damage)
                throw LocalDirectory.WithAdvice(directory.Path, damage);
            throw;
        }
    }

    /// <summary>Lets a simulation do what the thread of an idle store does.</summary>
    internal void ShrinkLog() => Queue.TryRunWhenIdle(_maintenance!.TryShrinkLog);

    internal long BackupTo(IStorageDirectory target, CancellationToken cancellationToken)
    {
        using (Uninterruptible.Enter(_disposeLock))
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            return LocalCopyWriter.Backup(Engine, target, _options, cancellationToken);
        }
    }

    private static LocalBatch RequireUnconditional(LocalBatch batch, string alternative)
    {
        ArgumentNullException.ThrowIfNull(batch);
        return batch.HasConditions
            ? throw new ArgumentException($"The batch has conditions. Use {alternative}, which reports whether they were met.", nameof(batch))
            : batch;
    }

    private long CountKeys(KeyInterval interval)
    {
        using LocalSnapshot snapshot = OpenSnapshot();
        return snapshot.CountKeys(interval);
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
        using (Uninterruptible.Enter(_snapshots))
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
        using (Uninterruptible.Enter(_snapshots))
            _snapshots.Remove(reader);
    }
}
