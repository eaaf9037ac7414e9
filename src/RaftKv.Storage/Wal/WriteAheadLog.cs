using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>
/// A durable log for several groups of entries, stored in one set of files or in an <see cref="ILogStore"/>. A batch survives any crash after
/// <see cref="Append"/> returns. A batch that a crash interrupts is either complete or absent.
/// </summary>
/// <remarks>
/// The class is thread-safe. An append blocks until the data is durable, and concurrent appends share one write and one flush (group commit). A group
/// that was never written is empty, with first index 1 and last index 0.
/// </remarks>
public sealed class WriteAheadLog : IDisposable
{
    /// <summary>The tag of an entry whose record was lost in damage; see <see cref="WalOptions.KeepWhatFollowsDamage"/>.</summary>
    public const long UnknownTag = long.MinValue;

    private readonly ILogBackend _backend;
    private readonly DirectoryLock? _directoryLock;

    private WriteAheadLog(ILogBackend backend, DirectoryLock? directoryLock = null) => (_backend, _directoryLock) = (backend, directoryLock);

    /// <summary>The torn writes and the damage that were found when the log was opened.</summary>
    public WalRecoveryReport Recovery => _backend.RecoveryReport;

    /// <summary>A number that is generated when the log is created. A log that is deleted and created again has a different identity.</summary>
    public long Identity => _backend.LogIdentity;

    /// <summary>The groups that have ever had a state or entries, in ascending order.</summary>
    public IReadOnlyList<long> Groups => _backend.GroupIds;

    /// <summary>
    /// Whether the disk has space for the next segment. When it becomes false, half of the current segment is still free. Append less from then on,
    /// and release the entries that you do not need.
    /// </summary>
    public bool HasRoom => _backend.HasDiskSpace;

    /// <summary>
    /// Whether the disk had space for fewer than two more segments when the newest one was prepared. It is an early warning, before
    /// <see cref="HasRoom"/> becomes false.
    /// </summary>
    internal bool IsNearlyOutOfRoom => _backend.IsNearlyOutOfRoom;

    /// <summary>Whether lost entries can be restored with <see cref="WalBatch.AddRepair"/>. It is false for an <see cref="ILogStore"/>.</summary>
    public bool CanRepair => _backend is SegmentFileLogBackend;

    /// <summary>The built-in log, whose groups share files. Null for an <see cref="ILogStore"/>, which frees each group's space separately.</summary>
    internal SegmentFileLogBackend? BuiltInLog => _backend as SegmentFileLogBackend;

    /// <summary>Opens the log in a directory, or creates it. An incomplete write from a crash is truncated.</summary>
    /// <param name="directory">The directory for the segment files. It must outlive the log. Other files in it are ignored.</param>
    /// <param name="options">The settings, which can differ each time the log is opened.</param>
    /// <exception cref="StorageCorruptException">Durable data is damaged or missing. Nothing was changed.</exception>
    /// <exception cref="WalFormatException">A file belongs to another log or a later version; nothing was changed.</exception>
    /// <exception cref="StorageLockedException">The log is already open, or another process has locked the directory.</exception>
    /// <remarks>An <see cref="OsDirectory"/> is locked against other processes until the log is disposed.</remarks>
    public static WriteAheadLog Open(IStorageDirectory directory, WalOptions options)
    {
        ArgumentNullException.ThrowIfNull(directory);
        ArgumentNullException.ThrowIfNull(options);
        return DirectoryLock.OpenLocked(
            directory, DirectoryUse.Log, directoryLock => new WriteAheadLog(SegmentFileLogBackend.Open(directory, options), directoryLock));
    }

    /// <summary>As <see cref="Open"/>, for a caller that keeps other processes out itself.</summary>
    internal static WriteAheadLog OpenUnguarded(IStorageDirectory directory, WalOptions options) =>
        new(SegmentFileLogBackend.Open(directory, options));

    /// <summary>Opens a log unless a function, which sees its records before any file is changed, throws.</summary>
    internal static WriteAheadLog OpenVerified(IStorageDirectory directory, WalOptions options, Action<LogRecoveryReader> verifyRecords) =>
        new(SegmentFileLogBackend.Open(directory, options, verifyRecords));

    /// <summary>Opens the log in a custom store, and reads every entry. <see cref="Recovery"/> reports any damage.</summary>
    /// <param name="store">The store. It must outlive the log, and must not be used by anything else.</param>
    /// <param name="markDirectory">
    /// Where the file <c>log.mark</c> counts the store's flushes, to detect that the store has lost its last ones. It must outlive the log. May be
    /// null.
    /// </param>
    /// <returns>Null when the store holds no log.</returns>
    /// <exception cref="StorageException">The store threw, or not even the list of groups can be read; nothing was changed.</exception>
    public static WriteAheadLog? OpenExisting(ILogStore store, IStorageDirectory? markDirectory = null)
    {
        ArgumentNullException.ThrowIfNull(store);
        return CustomLogStoreBackend.OpenExisting(store, markDirectory) is { } log ? new WriteAheadLog(log) : null;
    }

    /// <summary>Durably creates an empty log in a custom store.</summary>
    /// <param name="store">The store, which must have no entries.</param>
    /// <param name="identity">Becomes its <see cref="Identity"/>.</param>
    /// <exception cref="StorageException">The store threw.</exception>
    public static void Create(ILogStore store, long identity)
    {
        ArgumentNullException.ThrowIfNull(store);
        CustomLogStoreBackend.Create(store, identity, source: null);
    }

    /// <summary>
    /// Copies the whole log and its identity into a custom store, with one flush. Do not append or release entries during the call.
    /// </summary>
    /// <param name="store">The store, which must have no entries.</param>
    /// <exception cref="StorageException">An entry is damaged, or the store threw. The store was not flushed, and must be closed.</exception>
    public void CopyTo(ILogStore store)
    {
        ArgumentNullException.ThrowIfNull(store);
        CustomLogStoreBackend.Create(store, Identity, _backend);
    }

    /// <summary>Appends a batch, and returns when it is durable. An empty batch returns immediately.</summary>
    /// <param name="batch">The entries and states; the caller may clear and reuse it after the call.</param>
    /// <exception cref="ArgumentException">An entry would leave a gap in its group's log, or its index was released. Nothing was changed.</exception>
    /// <exception cref="StorageFullException">The disk is full. The log is unchanged, and you can retry.</exception>
    /// <exception cref="StorageIoException">
    /// The device rejected the write. The log is unchanged, but the batch may reappear if the process crashes before the next append.
    /// </exception>
    /// <exception cref="StorageFailedException">
    /// This or an earlier flush failed. Reopen the log to find out whether the batch was written.
    /// </exception>
    public void Append(WalBatch batch)
    {
        ArgumentNullException.ThrowIfNull(batch);
        _backend.Append(batch);
        batch.IsDurable = true;
    }

    /// <summary>The first index a group still has; one past the last index when it has none.</summary>
    public long FirstIndex(long group) => _backend.FirstIndex(group);

    /// <summary>The last index of a group; one before the first when it has no entries.</summary>
    public long LastIndex(long group) => _backend.LastIndex(group);

    /// <summary>The tag an entry was added with, from memory.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The group has no such entry.</exception>
    public long Tag(long group, long index) => _backend.TagAt(group, index);

    /// <summary>The runs of equal tags of a group's entries, from memory, in order.</summary>
    public IReadOnlyList<(long FirstIndex, long Tag)> TagRuns(long group) => _backend.TagRuns(group);

    /// <summary>The state blob last set for a group; empty when none was.</summary>
    public ReadOnlyMemory<byte> State(long group) => _backend.GetState(group);

    /// <summary>Reads consecutive entries, up to a size limit. It reads at least one entry.</summary>
    /// <param name="group">The group.</param>
    /// <param name="first">The first index wanted.</param>
    /// <param name="last">The last index wanted.</param>
    /// <param name="maxBytes">Payload bytes after which to stop; the first entry is read whatever its size.</param>
    /// <param name="into">The list to add the entries to.</param>
    /// <returns>How many entries were read.</returns>
    /// <exception cref="ArgumentOutOfRangeException">The group does not have the whole range.</exception>
    /// <exception cref="StorageCorruptException">An entry is damaged; the ones before it were added.</exception>
    public int Read(long group, long first, long last, long maxBytes, List<WalEntry> into)
    {
        ArgumentNullException.ThrowIfNull(into);
        return _backend.Read(group, first, last, maxBytes, into);
    }

    /// <summary>
    /// Releases a group's entries up to an index. An index past the last entry empties the group, and its next entry can then have any greater index.
    /// </summary>
    /// <param name="group">The group.</param>
    /// <param name="throughIndex">The last index to release. Releasing an index again does nothing.</param>
    /// <remarks>
    /// The release is written with the next <see cref="Append"/>, which then frees the segments that no group needs. A crash before that can bring
    /// the entries back. In an <see cref="ILogStore"/>, it is written immediately.
    /// </remarks>
    public void Release(long group, long throughIndex)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(group);
        ArgumentOutOfRangeException.ThrowIfEqual(throughIndex, long.MaxValue);
        _backend.Release(group, throughIndex);
    }

    /// <summary>
    /// Tries to find space when <see cref="HasRoom"/> is false. It makes pending releases durable, which may free segments, and prepares the next
    /// segment. <see cref="HasRoom"/> shows the result shortly afterward.
    /// </summary>
    /// <exception cref="StorageException">The log cannot be written; see <see cref="Append"/>.</exception>
    public void LookForRoom() => _backend.RetryReserveSpace();

    /// <summary>
    /// Saves a copy of each damaged segment for later analysis, with the suffix <c>.damaged</c>. Existing copies are kept. It is not thread-safe.
    /// </summary>
    /// <returns>The copies' names.</returns>
    /// <exception cref="StorageException">A segment could not be copied; the log is as before.</exception>
    public IReadOnlyList<string> CopyDamaged() => _backend.CopyDamagedSegments();

    /// <summary>Durably deletes the damaged segments that were copied or set aside, and returns their paths.</summary>
    internal IReadOnlyList<string> DeleteDamagedSegments() => _backend.DeleteDamagedSegments();

    /// <summary>Whether <see cref="TryFinishErasure"/> removes any bytes. A custom store must be an <see cref="IErasableLogStore"/>.</summary>
    internal bool CanErase => _backend.CanErase;

    /// <summary>Continues the log in a new file, so that the bytes written so far can be deleted once their entries are released.</summary>
    /// <exception cref="StorageException">See <see cref="Append"/>.</exception>
    internal void BeginErasure() => _backend.BeginErasure();

    /// <summary>Durably removes the bytes written before <see cref="BeginErasure"/>. Call it after releasing the entries among them.</summary>
    /// <returns>False if a reader or another group still needs some of those bytes.</returns>
    /// <exception cref="StorageException">See <see cref="Append"/>.</exception>
    internal bool TryFinishErasure() => _backend.TryFinishErasure();

    /// <summary>
    /// Waits for the appends in flight, marks the end of the log, and closes the files. The mark distinguishes later damage to the last records from
    /// a torn write.
    /// </summary>
    public void Dispose()
    {
        using (_directoryLock)
            _backend.Dispose();
    }
}
