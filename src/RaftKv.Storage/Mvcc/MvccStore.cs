using System.Diagnostics.CodeAnalysis;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// A multi-version key-value store with etcd's data model, in one file. A batch is visible when it is committed, and durable after the next
/// checkpoint or <see cref="Dispose"/>. To make each batch durable, keep a log, and replay the entries after <see cref="Durable"/> at startup.
/// </summary>
public sealed class MvccStore : IDisposable
{
    /// <summary>Longest key in bytes: 32 KiB.</summary>
    public const int KeyBytesMax = 32 << 10;

    /// <summary>Longest value in bytes: 1 GiB.</summary>
    public const long ValueBytesMax = 1L << 30;

    /// <summary>Format version 4. Programs have this constant compiled in, so it no longer grows; use <see cref="NewestFormat"/>.</summary>
    public const int FormatMax = StoreFormatVersion.BufferedVersions;

    /// <summary>Name of the file in its directory.</summary>
    public const string FileName = "store.db";

    internal const int BlobNameBytesMax = 128;

    private readonly MvccOptions _options;

    // SwitchToFile replaces the trees while readers run, so a reader must read this field only once.
    private volatile TreeStore _treeStore;
    private StoreMaintenanceRunner _maintenance;

    private MvccStore(TreeStore store, MvccOptions options)
    {
        _options = options;
        AttachTreeStore(store);
    }

    /// <summary>The newest format version of the file that this release knows; see <see cref="MvccWriteTransaction.RaiseFormat"/>.</summary>
    public static int NewestFormat => StoreFormatVersion.PackedValues;

    /// <summary>The newest revision; 1 in a fresh store.</summary>
    public long Revision => _treeStore.CurrentState.MetaFields[MvccMetaFieldIndex.RevisionMinusOne] + 1;

    /// <summary>The oldest revision that can be read, or 0 if the store was never compacted.</summary>
    public long CompactedRevision => _treeStore.CurrentState.MetaFields[MvccMetaFieldIndex.CompactedRevision];

    /// <summary>Format version of the file as of the newest batch: 2 for a new store, until it is raised.</summary>
    public int Format => MetaPage.FormatVersionOf(_treeStore.CurrentState.MetaFields);

    /// <summary>The log position of the last committed batch.</summary>
    public StorePosition Applied => AppliedPositionOf(_treeStore.CurrentState.MetaFields);

    /// <summary>The log position of the last checkpoint. Later batches are lost in a crash, and must be replayed.</summary>
    public StorePosition Durable => AppliedPositionOf(_treeStore.LastCheckpoint.MetaFields);

    /// <summary>
    /// Whether you should call <see cref="Checkpoint"/>. It becomes true when a replay would take too long, when changed pages use too much memory,
    /// or when <see cref="Tidy"/> has freed space that only a checkpoint can release.
    /// </summary>
    public bool CheckpointDue => _treeStore.PendingReplayCost.ToEquivalentPutBytes(_treeStore.PageSizeBytes) >= _options.CheckpointBytes
        || _treeStore.Cache.DirtyPages.DirtyBytes > _options.CheckpointDirtyBytesThreshold
        || _treeStore.Cache.PendingChecksums.CountSinceCheckpoint > _options.CheckpointWrittenPagesThreshold || _maintenance.AwaitsCheckpoint;

    /// <summary>Whether compacted versions wait to be removed by <see cref="Tidy"/>.</summary>
    public bool CompactionPending
        =>
            _treeStore.CurrentState.MetaFields[MvccMetaFieldIndex.PhysicallyCompactedRevision]
                < _treeStore.CurrentState.MetaFields[MvccMetaFieldIndex.CompactedRevision];

    /// <summary>
    /// The first damaged page that any read, write, check or compaction has found since the store was opened; null if none has. The undamaged parts
    /// stay readable.
    /// </summary>
    internal StorageCorruptException? CorruptionError => _treeStore.File.CorruptionError;

    /// <summary>
    /// Whether a maintenance task that meets a damaged page pauses until the file is reopened or replaced, instead of throwing. The other tasks
    /// continue, and writes bypass a damaged last leaf of the revisions tree. An owner that sets this must report <see cref="CorruptionError"/>.
    /// </summary>
    internal bool PausesMaintenanceOnDamage { get; set; }

    /// <summary>Whether compacted versions remain, and no damage keeps <see cref="Tidy"/> from removing them.</summary>
    internal bool IsSweeping => _maintenance.IsSweeping;

    /// <summary>Whether damage has paused the removal of compacted versions. <see cref="CompactionPending"/> then stays true.</summary>
    internal bool IsSweepPaused => _maintenance.IsPaused(MaintenanceTasks.Sweep);

    /// <summary>Bytes of the file up to its last used page.</summary>
    public long FileBytes => _treeStore.File.OffsetOf(_treeStore.FreeList.PageCount);

    /// <summary>The bytes of the file that hold data. The rest is free for new pages.</summary>
    public long UsedBytes
    {
        get
        {
            TreeStore store = _treeStore;
            return store.File.OffsetOf(store.FreeList.PageCount) - (store.FreeList.FreeCount + store.FreeList.PendingFreeCount) * store.PageSizeBytes;
        }
    }

    /// <summary>Native memory that pages take now, in bytes; <see cref="MvccOptions.CacheBytes"/> is the budget.</summary>
    public long MemoryBytes => _treeStore.Cache.AllocatedBytes;

    /// <summary>Whether the last checkpoint still has history that was compacted since.</summary>
    internal bool CheckpointPrecedesCompaction => _treeStore.LastCheckpoint.MetaFields[MvccMetaFieldIndex.CompactedRevision] < CompactedRevision;

    /// <inheritdoc cref="MvccMetaFieldIndex.ErasedRevision"/>
    internal long ErasedRevision => _treeStore.CurrentState.MetaFields[MvccMetaFieldIndex.ErasedRevision];

    /// <inheritdoc cref="MvccOptions.SweepsCompactedRevision"/>
    internal bool SweepsCompactedRevision => _options.SweepsCompactedRevision;

    internal VersionWriter VersionWriter { get; private set; }

    internal BufferedVersionWriter BufferedVersionWriter { get; private set; }

    internal KeyRangeDeleter KeyDeleter { get; private set; }

    internal BlobWriter BlobWriter { get; private set; }

    internal IdleFileShrinker IdleShrinker { get; private set; }

    internal TreeStore TreeStore => _treeStore;

    /// <summary>Opens the store in a directory (file <c>store.db</c>), and creates an empty store if there is none.</summary>
    /// <exception cref="StorageCorruptException">The file is not a store, or its last checkpoint is damaged. Nothing was changed.</exception>
    /// <exception cref="StorageLockedException">The store is already open, or another process has locked the directory.</exception>
    /// <remarks>An <see cref="OsDirectory"/> is locked against other processes until the store is disposed.</remarks>
    public static MvccStore Open(IStorageDirectory directory, MvccOptions options)
    {
        ArgumentNullException.ThrowIfNull(directory);
        ArgumentNullException.ThrowIfNull(options);
        return DirectoryLock.OpenLocked(directory, DirectoryUse.Store, directoryLock =>
        {
            MvccStore store = OpenUnguarded(directory, options);
            store._treeStore.Guard(directoryLock);
            return store;
        });
    }

    /// <summary>
    /// Begins a write transaction (a batch), after the previous one has ended. If a running checkpoint has fallen far behind, the call also waits for
    /// up to 20 ms.
    /// </summary>
    /// <exception cref="StorageFailedException">An earlier checkpoint failed; reopen the store.</exception>
    public MvccWriteTransaction BeginWrite()
    {
        _treeStore.ThrottleWriter(_options.CheckpointBytes);
        return _treeStore.HandToApplication(BeginUnthrottledWrite());
    }

    /// <summary>Begins a read transaction, which is a snapshot of the last committed batch.</summary>
    public MvccReadTransaction BeginRead() => new(_treeStore);

    /// <summary>Reads the current version of a key, without a transaction. It allocates only the copy of the key and value.</summary>
    /// <param name="key">The key.</param>
    /// <param name="found">The version, if the key exists.</param>
    /// <returns>Whether the key exists.</returns>
    /// <exception cref="StorageCorruptException">A page is damaged.</exception>
    public bool TryGet(ReadOnlySpan<byte> key, out KeyValueEntry found)
    {
        TreeStore store = _treeStore;
        PageReader reader = store.BeginSingleLookup(out CommittedTreeState state);
        try
        {
            reader.Pin();
            bool isOverflow = false;
            bool exists = BufferedVersionLookup.TryGet(reader, state.Trees, key, out ReadOnlySpan<byte> versionBytes)
                || TreePointReader.TryGet(reader, state.Trees[MvccTreeId.Keys].Root, key, out versionBytes, out isOverflow);
            found = exists ? KeyValueEntry.CopyFromRecord(reader, state.Trees, key, VersionRecord.Parse(versionBytes, isOverflow)) : default;
            return exists;
        }
        finally
        {
            store.EndRead(reader);
        }
    }

    /// <summary>
    /// Makes all committed batches durable, together with their log position. It can run on any thread, concurrently with readers and the writer, and
    /// pauses the writer only briefly between two batches. Do not call it on a thread that has an open write transaction.
    /// </summary>
    /// <exception cref="StorageFullException">The disk is full. The previous checkpoint is intact, and you can retry.</exception>
    /// <exception cref="StorageFailedException">A flush failed; the store must be reopened.</exception>
    public void Checkpoint() => _treeStore.Checkpoint();

    /// <summary>
    /// Extends the file in advance for puts that are already accepted but not yet applied. It adds half of the store's size, up to 32 MiB, on top of
    /// <see cref="MvccOptions.ReserveBytes"/>. Call it between batches if you cannot reject a put when you apply it.
    /// </summary>
    /// <returns>
    /// False if the disk has no space for the headroom. Stop accepting puts in that case. The existing space serves the puts in flight, and
    /// deletions, compaction and checkpoints keep working.
    /// </returns>
    public bool KeepHeadroom() => _treeStore.TryPreallocateHeadroom();

    /// <inheritdoc cref="Pages.FileSpaceAllocator.HeadroomFractionAfterWrite"/>
    internal double HeadroomFractionAfterWrite(long bytes) => _treeStore.SpaceAllocator.HeadroomFractionAfterWrite(bytes);

    /// <summary>
    /// Lets <see cref="Tidy"/> try again to shrink the file, after a reader prevented it. Call it periodically while the disk is full.
    /// </summary>
    public void ShrinkAgain() => _maintenance.ResetIneffectiveShrinkRounds();

    /// <summary>Whether <see cref="Tidy"/> has something to do.</summary>
    public bool TidyDue => _maintenance.IsDue;

    /// <summary>
    /// Does one step of deferred maintenance, in its own batches: merges buffered versions into their leaves, removes dead and compacted versions,
    /// converts values of an earlier format, and releases space. Call it between batches while <see cref="TidyDue"/> is true. It blocks the writer.
    /// </summary>
    /// <param name="stepsMax">The maximum number of versions or pages to process. The default of 64 takes well under a millisecond.</param>
    /// <returns>Whether more work can be done now. If not, <see cref="CheckpointDue"/> reports whether a checkpoint would free more space.</returns>
    /// <exception cref="StorageFullException">The disk has no space for this step. The step had no effect, and a later call repeats it.</exception>
    public bool Tidy(int stepsMax = 64)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(stepsMax);
        if (_maintenance.IsSweepDue)
            CompactStep(stepsMax);
        else if (_maintenance.IsShrinkDue)
            ShrinkStep(stepsMax);
        _maintenance.RunSlice(MaintenanceTasks.Clean, stepsMax);
        // Do these last, because they fail on a full disk, and the other steps free space.
        MergeBufferedVersionsStep(stepsMax);
        UpgradeValueFormatStep(stepsMax);
        if (_options.WritesAhead)
            IdleShrinker.StartIfNeeded();
        return TidyDue;
    }

    /// <summary>Begins a backup of the last checkpoint. Reads, writes and later checkpoints continue meanwhile.</summary>
    public StoreBackup BeginBackup() => new(_treeStore);

    /// <summary>Verifies the whole file while the store is in use: checksums, key order, and that each page is either used once or free.</summary>
    /// <param name="progress">Called periodically and at the end. May be null.</param>
    public CheckReport Check(Action<StoreProgress>? progress = null) => new StoreIntegrityChecker(_treeStore, progress).Run();

    /// <summary>Makes all committed batches durable, and closes the store. If a flush has failed earlier, it only closes the store.</summary>
    /// <exception cref="StorageException">
    /// The checkpoint failed, so the batches after <see cref="Durable"/> may be lost. The store is closed all the same.
    /// </exception>
    /// <exception cref="InvalidOperationException">A write transaction did not end within 3 seconds. The store stays open.</exception>
    public void Dispose()
    {
        // This comes first, because the shrinker's thread may be waiting for the same transaction.
        _treeStore.WriteLock.WaitForApplication(ofAnyThread: true);
        IdleShrinker.Dispose();
        _treeStore.Dispose();
    }

    /// <summary>As <see cref="Open"/>, for a caller that keeps other processes out and takes all checkpoints itself, also the last one.</summary>
    internal static MvccStore OpenUnguarded(IStorageDirectory directory, MvccOptions options)
    {
        options.Validate();
        DumpFileConverter.ConvertToStoreInPlace(directory, FileName);
        FlushIfExists(directory);
        TreeStore store = TreeStore.Open(
            directory, FileName, options.PageSizeBytes, options.CacheBytes, options.ReserveBytes, options.WritesAhead);
        return new MvccStore(store, options);
    }

    /// <summary>As <see cref="OpenUnguarded"/>, for an existing file with any name.</summary>
    internal static MvccStore OpenExisting(IStorageDirectory directory, string name, MvccOptions options) =>
        new(TreeStore.OpenExisting(directory, name, options.CacheBytes, options.ReserveBytes, options.WritesAhead), options);

    /// <summary>
    /// A killed process may have left a checkpoint that is readable but not flushed. The caller will release its log up to that checkpoint.
    /// </summary>
    internal static void FlushIfExists(IStorageDirectory directory)
    {
        if (!directory.Exists(FileName))
            return;
        using IStorageFile file = directory.Open(FileName);
        file.Flush();
    }

    /// <summary>Sets <see cref="ErasedRevision"/> in a batch of its own.</summary>
    internal void CommitErasedRevision(long revision)
    {
        using MvccWriteTransaction batch = BeginUnthrottledWrite();
        batch.TreeTransaction.MetaFields[MvccMetaFieldIndex.ErasedRevision] = revision;
        batch.Commit(Applied);
    }

    /// <summary>
    /// Durably replaces the store's file with a closed file that has the same content. Readers continue, but no batch or checkpoint may run.
    /// </summary>
    /// <returns>The old file. Dispose it when the reads that were beginning have their transactions, which keep it open until they end.</returns>
    /// <exception cref="StorageFailedException">The store accepts no more writes, and must be reopened.</exception>
    internal IDisposable SwitchToFile(IStorageDirectory directory, string name)
    {
        TreeStore oldStore = _treeStore;
        IdleShrinker.Dispose();
        try
        {
            AtomicFileWriter.RenameDurably(directory, name, FileName, overwrite: true);
            AttachTreeStore(TreeStore.OpenExisting(directory, FileName, _options.CacheBytes, _options.ReserveBytes, _options.WritesAhead));
            return oldStore;
        }
        catch (Exception failure)
        {
            // The old file may have lost its name. A checkpoint there would let the log release entries that no file has.
            MarkFailed(failure.Message);
            throw new StorageFailedException($"{FileName} could not be replaced with {name}: {failure.Message}", failure);
        }
    }

    /// <summary>Makes all later batches and checkpoints throw <see cref="StorageFailedException"/>.</summary>
    internal void MarkFailed(string reason) => _treeStore.PageManager.FailureReason ??= reason;

    /// <summary>Begins a batch without throttling, for maintenance or as part of another operation.</summary>
    internal MvccWriteTransaction BeginUnthrottledWrite() => new(this, _treeStore);

    /// <summary>Removes about the given number of compacted versions in a separate batch. Returns true if more remain.</summary>
    internal bool CompactStep(int changesMax = 1000) => _maintenance.RunSlice(MaintenanceTasks.Sweep, changesMax);

    /// <summary>Merges buffered versions into their leaves in a separate batch. Returns true if it ran a batch.</summary>
    internal bool MergeBufferedVersionsStep(int versionsMax = 64) => _maintenance.RunSlice(MaintenanceTasks.Merge, versionsMax);

    /// <summary>Converts values of an earlier format in a separate batch. Returns true if more may remain.</summary>
    internal bool UpgradeValueFormatStep(int pagesMax = 64) => _maintenance.RunSlice(MaintenanceTasks.UpgradeValues, pagesMax);

    /// <summary>Moves pages from the end of the file into gaps, in a separate batch. Returns true if the round is unfinished.</summary>
    internal bool ShrinkStep(int pagesMax = 256) => _maintenance.RunSlice(MaintenanceTasks.Shrink, pagesMax);

    internal static void ValidateKeyAndValueSize(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        if (key.Length == 0 || key.Length > KeyBytesMax)
            throw new ArgumentException($"The key has {key.Length} bytes, but must be 1 to {KeyBytesMax} bytes long.", nameof(key));
        if (value.Length > ValueBytesMax)
            throw new ArgumentException($"The value has {value.Length} bytes, but the limit is {ValueBytesMax} bytes.", nameof(value));
    }

    [MemberNotNull(
        nameof(_treeStore), nameof(_maintenance), nameof(BufferedVersionWriter), nameof(VersionWriter), nameof(KeyDeleter), nameof(BlobWriter),
        nameof(IdleShrinker))]
    private void AttachTreeStore(TreeStore store)
    {
        BufferedVersionWriter = new BufferedVersionWriter(store, _options);
        VersionWriter = new VersionWriter(store, BufferedVersionWriter);
        KeyDeleter = new KeyRangeDeleter(store, VersionWriter, BufferedVersionWriter);
        BlobWriter = new BlobWriter(store);
        _maintenance = new StoreMaintenanceRunner(this, store, shrinksWhenIdle: _options.WritesAhead);
        IdleShrinker = new IdleFileShrinker(this, _options.IdleBeforeShrinkMilliseconds);
        store.Writer.MayBypassDamagedLeaf = (treeId, key) => PausesMaintenanceOnDamage && IsNewChange(treeId, key);
        _treeStore = store;
    }

    private bool IsNewChange(int treeId, ReadOnlySpan<byte> key) =>
        treeId == MvccTreeId.Revisions && HistoryKeyCodec.ReadRevisionSuffix(key).Revision > Revision;

    private static StorePosition AppliedPositionOf(long[] metaFields) =>
        new(metaFields[MvccMetaFieldIndex.AppliedTerm], metaFields[MvccMetaFieldIndex.AppliedIndex]);
}
