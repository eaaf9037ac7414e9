using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>
/// A durable log for several groups of entries, in one set of files or in an <see cref="ILogStore"/>. What <see cref="Append"/> returned for is
/// there after any crash; what was not yet returned for is there whole or not at all, batch by batch.
/// </summary>
/// <remarks>
/// All members may be called from any thread. Appending blocks until the data is durable; callers that come meanwhile share the
/// next write and the next flush. The log locks no directory: whoever owns the directory does (<see cref="IStorageDirectory.Lock"/>).
/// A group that was never written is empty, with first index 1 and last index 0.
/// </remarks>
public sealed class WriteAheadLog : IDisposable
{
    /// <summary>The tag of an entry whose record was lost in damage; see <see cref="WalOptions.KeepWhatFollowsDamage"/>.</summary>
    public const long UnknownTag = long.MinValue;

    private readonly ILogBackend _backend;

    private WriteAheadLog(ILogBackend backend) => _backend = backend;

    /// <summary>What opening found besides a clean end.</summary>
    public WalRecoveryReport Recovery => _backend.Recovery;

    /// <summary>Drawn when the log was created, the same in all its segments: a log that was lost and made anew has another.</summary>
    public long Identity => _backend.Identity;

    /// <summary>The groups that have a state or entries, or had, in ascending order.</summary>
    public IReadOnlyList<long> Groups => _backend.Groups;

    /// <summary>
    /// Whether there is room for the segment that comes next. When not, the present one still has room, half of it when this turns false: the time to
    /// take less, and to release what is not needed.
    /// </summary>
    public bool HasRoom => _backend.HasRoom;

    /// <summary>Whether entries that damage took can be put back (<see cref="WalBatch.AddRepair"/>); not in an <see cref="ILogStore"/>.</summary>
    public bool CanRepair => _backend is SegmentLog;

    /// <summary>Opens the log in a directory, or creates it there; removes what a crash left unfinished.</summary>
    /// <param name="directory">Holds the segment files; must outlive the log. Files of other names are left alone.</param>
    /// <param name="options">Settings; they may differ from those of earlier openings.</param>
    /// <exception cref="StorageCorruptException">
    /// Something that was durable is damaged or missing; nothing was changed. <see cref="WalInspector.Verify"/> tells what is lost.
    /// </exception>
    /// <exception cref="WalFormatException">A file belongs to another log or a later version; nothing was changed.</exception>
    public static WriteAheadLog Open(IStorageDirectory directory, WalOptions options)
    {
        ArgumentNullException.ThrowIfNull(directory);
        ArgumentNullException.ThrowIfNull(options);
        return new WriteAheadLog(SegmentLog.Open(directory, options));
    }

    /// <summary>Opens the log in a store with whatever is sound in it; <see cref="Recovery"/> tells what is not. Every entry is read.</summary>
    /// <param name="store">Must outlive the log, and is used by nothing else meanwhile.</param>
    /// <returns>Null when the store holds no log.</returns>
    /// <exception cref="StorageException">The store threw, or not even the list of groups can be read; nothing was changed.</exception>
    public static WriteAheadLog? OpenExisting(ILogStore store)
    {
        ArgumentNullException.ThrowIfNull(store);
        return StoredLog.OpenExisting(store, markDirectory: null) is { } log ? new WriteAheadLog(log) : null;
    }

    /// <summary>Opens the log in a store, and also detects whether the store has lost its last flushes.</summary>
    /// <param name="store">Must outlive the log, and is used by nothing else meanwhile.</param>
    /// <param name="markDirectory">Where the file <c>log.mark</c> counts the store's flushes. It must outlive the log.</param>
    /// <inheritdoc cref="OpenExisting(ILogStore)"/>
    public static WriteAheadLog? OpenExisting(ILogStore store, IStorageDirectory markDirectory)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentNullException.ThrowIfNull(markDirectory);
        return StoredLog.OpenExisting(store, markDirectory) is { } log ? new WriteAheadLog(log) : null;
    }

    /// <summary>Begins an empty log in a store, durably.</summary>
    /// <param name="store">Holds no entries.</param>
    /// <param name="identity">Becomes its <see cref="Identity"/>.</param>
    /// <exception cref="StorageException">The store threw.</exception>
    public static void Create(ILogStore store, long identity)
    {
        ArgumentNullException.ThrowIfNull(store);
        StoredLog.Create(store, identity, source: null);
    }

    /// <summary>Puts all of this log, with its identity, into a store by one flush. Nothing may be appended or released meanwhile.</summary>
    /// <param name="store">Holds no entries.</param>
    /// <exception cref="StorageException">An entry is damaged, or the store threw. The store was not flushed, and must be closed.</exception>
    public void CopyTo(ILogStore store)
    {
        ArgumentNullException.ThrowIfNull(store);
        StoredLog.Create(store, Identity, _backend);
    }

    /// <summary>Makes a batch durable. Returns when it is; an empty batch returns at once.</summary>
    /// <param name="batch">The entries and states; the caller may clear and reuse it after the call.</param>
    /// <exception cref="ArgumentException">An entry leaves a gap after its group's last one, or is released; nothing changed.</exception>
    /// <exception cref="StorageFullException">No room; the log is as before and the call may be made again.</exception>
    /// <exception cref="StorageIoException">
    /// The device refused; the log is as before, but should the process die before the next append, the batch may be there.
    /// </exception>
    /// <exception cref="StorageFailedException">
    /// A flush failed, now or before: whether the batch is there shows when the log is reopened.
    /// </exception>
    public void Append(WalBatch batch)
    {
        ArgumentNullException.ThrowIfNull(batch);
        _backend.Append(batch);
    }

    /// <summary>The first index a group still has; one past the last index when it has none.</summary>
    public long FirstIndex(long group) => _backend.FirstIndex(group);

    /// <summary>The last index of a group; one before the first when it has no entries.</summary>
    public long LastIndex(long group) => _backend.LastIndex(group);

    /// <summary>The tag an entry was added with, from memory.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The group has no such entry.</exception>
    public long Tag(long group, long index) => _backend.Tag(group, index);

    /// <summary>The runs of equal tags of a group's entries, from memory, in order.</summary>
    public IReadOnlyList<(long FirstIndex, long Tag)> TagRuns(long group) => _backend.TagRuns(group);

    /// <summary>The state blob last set for a group; empty when none was.</summary>
    public ReadOnlyMemory<byte> State(long group) => _backend.State(group);

    /// <summary>Reads entries by index, wherever they lie, as long as they fit; at least one.</summary>
    /// <param name="group">The group.</param>
    /// <param name="first">The first index wanted.</param>
    /// <param name="last">The last index wanted.</param>
    /// <param name="maxBytes">Payload bytes after which to stop; the first entry is read whatever its size.</param>
    /// <param name="into">Receives the entries, after what it holds.</param>
    /// <returns>How many entries were read.</returns>
    /// <exception cref="ArgumentOutOfRangeException">The group does not have the whole range.</exception>
    /// <exception cref="StorageCorruptException">An entry is damaged; the ones before it were added.</exception>
    public int Read(long group, long first, long last, long maxBytes, List<WalEntry> into)
    {
        ArgumentNullException.ThrowIfNull(into);
        return _backend.Read(group, first, last, maxBytes, into);
    }

    /// <summary>
    /// Says that a group's entries up to an index are no longer needed. Past the last index it empties the group, whose next
    /// entry then has any later index.
    /// </summary>
    /// <param name="group">The group.</param>
    /// <param name="throughIndex">The last index to release, with one after it; one released before changes nothing.</param>
    /// <remarks>
    /// Writes nothing itself: the next <see cref="Append"/> carries it, and only then are segments that no group needs given
    /// back. A crash before may bring the entries back. In an <see cref="ILogStore"/> it is written at once.
    /// </remarks>
    public void Release(long group, long throughIndex)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(group);
        ArgumentOutOfRangeException.ThrowIfEqual(throughIndex, long.MaxValue);
        _backend.Release(group, throughIndex);
    }

    /// <summary>
    /// Looks for room when there was none (<see cref="HasRoom"/>): makes what was released durable, which may free segments, and prepares the next
    /// one. Whether there is room shows a while later.
    /// </summary>
    /// <exception cref="StorageException">The log cannot be written; see <see cref="Append"/>.</exception>
    public void LookForRoom() => _backend.LookForRoom();

    /// <summary>
    /// Copies the segments in which opening found damage, beside them and with <c>.damaged</c> after their names, so that what they hold
    /// outlives the log's use of it. What was copied before is not copied again. Used by one thread at a time.
    /// </summary>
    /// <returns>The copies' names.</returns>
    /// <exception cref="StorageException">A segment could not be copied; the log is as before.</exception>
    public IReadOnlyList<string> CopyDamaged() => _backend.CopyDamaged();

    /// <summary>
    /// Waits for appends under way, marks the end of the log, so that damage to its last records can be told from a crash, and
    /// closes the files.
    /// </summary>
    public void Dispose() => _backend.Dispose();
}
