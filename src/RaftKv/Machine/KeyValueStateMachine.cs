using System.Buffers;
using System.ComponentModel;
using RaftKv.Commands;
using RaftKv.Housekeeping;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv;

/// <summary>
/// The state machine behind <see cref="KeyValueStore"/>. It applies the commands in the log to an MVCC store. It is deterministic, so all members
/// have identical stores and results.
/// </summary>
/// <remarks>
/// Readers see each batch of commands atomically. A compaction begins a new batch. A command that this release cannot decode changes nothing and
/// returns an error; it never stops the member.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class KeyValueStateMachine
    : ISnapshotMachine, IAttestedMachine, ISpaceAwareMachine, IRevisionedMachine, IApplyHints, IStoreStateMachine, IDisposable
{
    private readonly MvccOptions _options;
    private IStorageDirectory? _directory;

    // Held while a snapshot replaces the store, and by operations that use the store without entering the reader gate.
    private readonly Lock _storeReplacementLock = new();

    // Held while the store is written, so that an erasure can replace its file between two batches. Taken after _storeReplacementLock.
    private readonly Lock _writeLock = new();
    private volatile MvccStore? _store;
    private bool _isClosed;
    private volatile bool _isCheckpointing;
    private volatile bool _isWaitingForSnapshotSpace;

    // These cache the state of the store in _storeOfCachedState. They are used only while commands are applied.
    private SessionTable _sessions = new();
    private MvccStore? _storeOfCachedState;
    private TransientValues[]? _transientValueRules;
    private volatile IReadOnlyList<StoreAlarm> _alarms = [];
    private volatile ClusterClockRecord _clockRecord = ClusterClockRecord.None;
    private volatile ErasureRecord _appliedErasureRecord = ErasureRecord.None;
    private readonly SmallResponseBufferAllocator _responseAllocator = new();
    private long _recordChangeGeneration;
    private long _userErasureRequestRevision;
    private long _spaceReserveCreditBytes;

    // The size of the commands that were applied since the last checkpoint.
    private long _commandBytesSinceCheckpoint;

    /// <summary>Opens the state machine in a directory, and creates an empty store if there is none.</summary>
    /// <param name="directory">The store's directory. Disposing the state machine closes it.</param>
    /// <param name="options">The settings of the MVCC store.</param>
    /// <param name="wakesWatchesInline">
    /// Whether watches continue inside <see cref="Apply"/> instead of on another thread. Use it only in single-threaded simulations, because the code
    /// of a watcher then blocks applying. Default false.
    /// </param>
    /// <exception cref="StorageException">The store cannot be opened; see <see cref="MvccStore.Open"/>.</exception>
    public KeyValueStateMachine(IStorageDirectory directory, MvccOptions options, bool wakesWatchesInline = false)
        : this(options, wakesWatchesInline) => Open(directory);

    /// <summary>Creates a state machine that must be opened before any other call.</summary>
    internal KeyValueStateMachine(MvccOptions options, bool wakesWatchesInline = false)
    {
        _options = options;
        RevisionSignal = new RevisionSignal(wakesWatchesInline);
        WaiterTaskOptions = wakesWatchesInline ? TaskCreationOptions.None : TaskCreationOptions.RunContinuationsAsynchronously;
    }

    /// <summary>Raised after each batch that changed leases or the clock, once it can be read and before its results are returned.</summary>
    internal event Action<IReadOnlyList<LeaseChange>>? LeasesChanged;

    /// <summary>Raised with the leases that have lost a key in a batch, once the batch can be read.</summary>
    internal event Action<IReadOnlyCollection<long>>? KeysDetachedFromLeases;

    /// <summary>Raised on the applying thread before each compaction, once all earlier commands can be read.</summary>
    internal event Action<MvccStore>? Compacting;

    /// <summary>Raised after <see cref="AppliedErasureRecord"/> or a member's report may have changed. Handlers must only schedule work.</summary>
    internal event Action? ErasureChanged;

    /// <summary>The MVCC store. You can read it at any time, but must not write it. The instance is replaced when a snapshot is installed.</summary>
    public MvccStore Store => _store!;

    /// <summary>The store's directory.</summary>
    internal IStorageDirectory Directory => _directory!;

    /// <summary>Whether the store has been opened.</summary>
    internal bool IsOpen => _store is not null;

    /// <inheritdoc/>
    public LogPosition Applied => ToLogPosition(Store.Applied);

    /// <inheritdoc/>
    public LogPosition Durable => ToLogPosition(Store.Durable);

    /// <inheritdoc/>
    /// <remarks>
    /// It is also true after many commands that changed little, such as failed transactions, because the log keeps them until a checkpoint.
    /// </remarks>
    public bool CheckpointDue => Store.CheckpointDue || Volatile.Read(ref _commandBytesSinceCheckpoint) / 2 >= _options.CheckpointBytes;

    /// <inheritdoc/>
    public bool CheckpointsBesideApply => true;

    /// <inheritdoc/>
    public bool OpensBesideApply => true;

    /// <inheritdoc/>
    /// <remarks>Always false: keys and values are copied into pages, and results have their own memory.</remarks>
    public bool KeepsCommands => false;

    /// <summary>Whether the store is so small that reading a key seldom waits for the disk.</summary>
    internal bool FitsInCache => Store.UsedBytes <= _options.CacheBytes;

    /// <summary>Counts the store's readers, so that the store is replaced or closed only between reads.</summary>
    internal ReaderGate ReaderGate { get; } = new();

    internal RestoreGate RestoreGate { get; } = new();

    string? IStoreStateMachine.PartialRestoreReason => RestoreGate.ClosedReason;

    internal RevisionSignal RevisionSignal { get; }

    long IRevisionedMachine.Revision => RevisionSignal.Revision;

    StorageCorruptException? IStoreStateMachine.DetectedCorruption => _store?.CorruptionError;

    /// <summary>
    /// The settings of the store. They are no constructor argument, because <see cref="KeyValueStore.Over"/> creates a store on a state machine that
    /// is already running.
    /// </summary>
    internal CommandApplyOptions ApplyOptions { get; set; } = new();

    /// <summary>
    /// Versions removed or pages moved in one round, by default well under a millisecond of work. Simulations lower it, so that checkpoints, dumps
    /// and crashes interrupt the short compactions of their small stores.
    /// </summary>
    internal int CleanupStepsPerRound { get; init; } = 64;

    /// <summary>How many sessions are kept. Simulations lower it, on all members, so that short runs evict some.</summary>
    internal int SessionsMax { get; init; } = SessionTable.SessionsMax;

    /// <summary>Increases after a change of records becomes readable, and before the change is acknowledged.</summary>
    internal long RecordChangeGeneration => Volatile.Read(ref _recordChangeGeneration);

    /// <summary>
    /// By how much the applied commands have extended the reserve (<see cref="ReservedSpaceAccessReason.FreesSpace"/>). The total is not stored.
    /// </summary>
    internal long SpaceReserveCreditBytes => Volatile.Read(ref _spaceReserveCreditBytes);

    /// <summary>The last applied reading of the cluster's clock.</summary>
    internal ClusterClockRecord ClockRecord => _clockRecord;

    /// <summary>The last applied state of the erasure.</summary>
    internal ErasureRecord AppliedErasureRecord => _appliedErasureRecord;

    /// <summary>
    /// The revision of the last request for an erasure that came from a caller. It is not stored, so after a start it is that of any last request.
    /// </summary>
    internal long UserErasureRequestRevision => Volatile.Read(ref _userErasureRequestRevision);

    /// <summary>Notified after each step of an erasure, and after each change of records, such as the state of the backups.</summary>
    internal ProgressSignal ErasureProgressSignal { get; } = new();

    /// <summary>Rewrites the store's file for an erasure. Null until the store is opened.</summary>
    internal StoreFileRewriter? Rewriter { get; private set; }

    /// <summary>The receiver of the last state transfer, if there was one.</summary>
    internal IdleTrackingSnapshotReceiver? SnapshotReceiver { get; private set; }

    /// <summary>
    /// The eraser of the node's log, or null if no node runs this state machine directly. It is not part of <see cref="IRaftNode"/>, because an
    /// application's wrapper of a node could not forward it.
    /// </summary>
    internal ILogEraser? LogEraser { get; private set; }

    /// <summary>Called on the transfer's thread after a snapshot has not fit on the disk.</summary>
    internal Action? OnSnapshotDiskFull { get; set; }

    /// <inheritdoc cref="IStoreStateMachine.IsWaitingForSnapshotSpace"/>
    internal bool IsWaitingForSnapshotSpace { get => _isWaitingForSnapshotSpace; set => _isWaitingForSnapshotSpace = value; }

    bool IStoreStateMachine.IsWaitingForSnapshotSpace => _isWaitingForSnapshotSpace;

    internal AttestationCursor AttestationCursor { get; } = new();

    ReadOnlyMemory<byte> IStoreStateMachine.NextSliceStart => AttestationCursor.NextSliceStart;

    /// <summary>The active alarms.</summary>
    internal IReadOnlyList<StoreAlarm> Alarms => _alarms;

    /// <summary>The task options for waiters on this state machine. They continue inline only in single-threaded simulations.</summary>
    internal TaskCreationOptions WaiterTaskOptions { get; }

    /// <summary>Opens the state machine with a store's options, for a node that you start yourself (<see cref="KeyValueStore.Over"/>).</summary>
    /// <param name="directory">The store's directory. Disposing the state machine closes it.</param>
    /// <param name="options">The store's options. Only the cache and checkpoint sizes are used.</param>
    /// <exception cref="StorageException">The store cannot be opened.</exception>
    public static KeyValueStateMachine Open(IStorageDirectory directory, KeyValueStoreOptions options) => new(directory, CreateMvccOptions(options));

    /// <summary>Derives the MVCC store's options from the member's options.</summary>
    internal static MvccOptions CreateMvccOptions(KeyValueStoreOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        return new MvccOptions
        {
            CacheBytes = options.DivideMemoryBudget().CacheBytes,
            CheckpointBytes = options.CheckpointBytes,
            WritesAhead = true,
        };
    }

    /// <summary>Opens the store. It may be called again after <see cref="Dispose"/>, if the member failed to start.</summary>
    /// <exception cref="StorageException">The store cannot be opened.</exception>
    internal void Open(IStorageDirectory directory)
    {
        ArgumentNullException.ThrowIfNull(directory);
        (_directory, _isClosed) = (directory, false);
        AttestationCursor.LoadAndDelete(directory);
        _store = OpenStore();
        Rewriter = new StoreFileRewriter(this, _options);
        RevisionSignal.Publish(_store.Revision);
    }

    /// <summary>Opens a state machine on a copy of this one's store. Disposing it closes only that copy.</summary>
    internal KeyValueStateMachine OpenCopy(string fileName, MvccOptions options)
    {
        KeyValueStateMachine copy = new(options) { SessionsMax = SessionsMax };
        copy._store = copy.LoadCachedState(MvccStore.OpenExisting(_directory!, fileName, options));
        return copy;
    }

    /// <summary>Runs an action while no batch, checkpoint or installation runs. Readers continue.</summary>
    /// <param name="action">The action.</param>
    /// <param name="prepare">Runs first, after any running checkpoint has ended and while batches still run.</param>
    internal void RunExclusive(Action action, Action? prepare = null)
    {
        lock (_storeReplacementLock)
        {
            prepare?.Invoke();
            lock (_writeLock)
                action();
        }
    }

    /// <inheritdoc/>
    public void Apply(ReadOnlySpan<Command> commands, ICommandResults results)
    {
        ArgumentNullException.ThrowIfNull(results);
        using Lock.Scope writeScope = _writeLock.EnterScope();
        int startIndex = 0;
        for (int i = 0; i < commands.Length; i++)
        {
            if (!CommandCodec.MayCompactHistory(commands[i].Payload, commands[i].Format))
                continue;

            // Watches must get the changes that precede a compaction, even those of the same batch. These may already be committed, because a batch
            // is applied again after it finds the disk full.
            if (i > startIndex && commands[i - 1].Position.Index > Applied.Index)
                ApplyInOneTransaction(commands[..i], startIndex, results);
            startIndex = i;
            Compacting?.Invoke(Store);
        }
        ApplyInOneTransaction(commands, startIndex, results);
    }

    bool IStoreStateMachine.AdmitsForwardedCommand(ReadOnlyMemory<byte> command) => RestoreGate.Admits(command);

    void IStoreStateMachine.AttachLogEraser(ILogEraser logEraser) => LogEraser = logEraser;

    void IStoreStateMachine.PauseMaintenanceOnDamage() => PauseMaintenanceOnDamage();

    /// <inheritdoc cref="IStoreStateMachine.PauseMaintenanceOnDamage"/>
    internal KeyValueStateMachine PauseMaintenanceOnDamage()
    {
        Store.PausesMaintenanceOnDamage = true;
        return this;
    }

    byte[]? IStoreStateMachine.CreateMemberRemovalCommand(NodeId member, string? address, int format) =>
        format < MachineFormat.Second
            ? null
            : CommandCodec.Encode(new UpdateRecordsCommand([FormerMemberRecords.CreateRecordChange(member, address)])).ToArray();

    bool IApplyHints.TakeObserved() => ReaderGate.TakeReaderEnteredFlag() | RevisionSignal.HasListeners;

    // Other commands can touch any number of keys. During a checkpoint or a rewrite, a writer may have to wait.
    bool IApplyHints.IsQuick(ReadOnlyMemory<byte> command) => Rewriter is not { IsActive: true }
        && !_isCheckpointing && FitsInCache && !Store.TidyDue && CommandCodec.TryDecodePlainPut(command, MachineFormat.Newest, out _, out _, out _);

    // Applies the commands from an index on, in one transaction.
    private void ApplyInOneTransaction(ReadOnlySpan<Command> commands, int startIndex, ICommandResults results)
    {
        IReadOnlyList<LeaseChange> leaseChanges;
        IReadOnlyCollection<long>? leasesWithDetachedKeys;
        ClusterClockRecord previousClockRecord = _clockRecord;
        bool hasErasureStep;
        bool hasErasureProgress;
        bool opensRestoreGate;
        (long commandBytes, long putCount) = (0, 0);
        using (MvccWriteTransaction transaction = Store.BeginWrite())
        {
            transaction.RaiseFormat(MachineFormat.StoreFileFormatFor(commands[^1].Format));
            // An uncommitted batch leaves the cached sessions ahead of the store, so they are then reloaded.
            SessionTable sessions = _storeOfCachedState == Store ? _sessions : SessionTable.Load(transaction, SessionsMax);
            MetadataChangeJournal? journal = ApplyOptions.Journal;
            journal?.BeginBatch(Store);
            CommandRunner runner = new(transaction, sessions, _alarms, ThrowIfAborted, ApplyOptions.ResponseBytesMax, journal)
            {
                TransientValueRules = _storeOfCachedState == Store ? _transientValueRules : null,
            };
            _storeOfCachedState = null;
            for (int i = startIndex; i < commands.Length; i++)
            {
                ThrowIfAborted();
                results.Begin(i);
                commandBytes += commands[i].Payload.Length;
                bool isAwaited = results.IsAwaited(i);
                StoreResult result = runner.Run(commands[i], isAwaited);
                if (isAwaited)
                    results.Set(i, ResultCodec.Encode(result, _responseAllocator));
            }
            results.Begin(commands.Length);
            sessions.Save(transaction);
            (leasesWithDetachedKeys, putCount) = (transaction.LeasesWithDetachedKeys, transaction.PutCount);
            LogPosition lastPosition = commands[^1].Position;
            opensRestoreGate = (runner.HasRestorePiece || RestoreGate.IsClosed)
                && !RestoreGate.CloseIfPartial(transaction.GetBlob(BlobNames.RestoreProgress.Span), transaction.Revision);
            transaction.Commit(new StorePosition(lastPosition.Term.Value, lastPosition.Index.Value));
            if (runner.MayHaveChangedRecords)
                Interlocked.Increment(ref _recordChangeGeneration);
            (leaseChanges, _clockRecord) = (runner.Leases.Changes, runner.Leases.ClockRecord ?? previousClockRecord);
            _alarms = runner.Alarms.ActiveAlarms;
            Volatile.Write(ref _spaceReserveCreditBytes, _spaceReserveCreditBytes + runner.SpaceReserveCreditBytes);
            hasErasureProgress = runner.HasErasureStep || runner.MayHaveChangedRecords;
            Volatile.Write(ref _userErasureRequestRevision, runner.UserErasureRequestRevision ?? _userErasureRequestRevision);
            (hasErasureStep, _appliedErasureRecord) = (runner.HasErasureStep, runner.ChangedErasureRecord ?? _appliedErasureRecord);
            (_sessions, _transientValueRules, _storeOfCachedState) = (sessions, runner.TransientValueRules, Store);
        }
        Rewriter?.RecordCommands(commands[startIndex..]);
        Interlocked.Add(ref _commandBytesSinceCheckpoint, commandBytes);
        if (leaseChanges.Count > 0 || _clockRecord.ReadingLogIndex != previousClockRecord.ReadingLogIndex)
            LeasesChanged?.Invoke(leaseChanges);
        if (leasesWithDetachedKeys is not null)
            KeysDetachedFromLeases?.Invoke(leasesWithDetachedKeys);
        CleanUpAfterBatch(commands.Length - startIndex, putCount);
        RevisionSignal.Publish(Store.Revision);
        if (opensRestoreGate)
            RestoreGate.Open();
        if (hasErasureStep)
        {
            // The position may contain an erased key.
            AttestationCursor.NextSliceStart = [];
            ErasureChanged?.Invoke();
        }
        if (hasErasureProgress)
            ErasureProgressSignal.Notify();
    }

    /// <inheritdoc/>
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

    /// <inheritdoc/>
    /// <remarks>The snapshot is the store as of the last checkpoint. Writes and later checkpoints continue while it is read.</remarks>
    public IMachineSnapshot OpenSnapshot()
    {
        lock (_storeReplacementLock)
            return new StoreSnapshot(new StoreExporter(Store.BeginBackup(), exportsDump: false));
    }

    IMachineSnapshot IStoreStateMachine.OpenSnapshot(int activeFormat)
    {
        if (!MachineFormat.CompressesSnapshots(activeFormat))
            return OpenSnapshot();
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

    /// <inheritdoc/>
    public IMachineReceiver BeginReceive() => SnapshotReceiver = new IdleTrackingSnapshotReceiver(new StoreSnapshotReceiver(this, _directory!));

    /// <inheritdoc/>
    public IMachineSlice OpenSlice(ReadOnlyMemory<byte> from, int format) => StoreSliceHasher.Open(this, from, format);

    /// <inheritdoc/>
    public bool Idle() => RunCleanupSteps(CleanupStepsPerRound);

    /// <inheritdoc/>
    public bool KeepHeadroom()
    {
        lock (_writeLock)
            return Store.KeepHeadroom();
    }

    /// <inheritdoc/>
    public void MakeRoom() => Store.ShrinkAgain();

    /// <inheritdoc/>
    public bool MakesRoom(ReadOnlyMemory<byte> command) =>
        CommandCodec.TryDecode(command, MachineFormat.Newest, out StoreCommand? decodedCommand) != OperationStatus.Done
        || decodedCommand is not OperationCommand operationCommand || !operationCommand.Operation.HasPut
        || Store.HeadroomFractionAfterWrite(command.Length) >= StoreSpaceMonitor.HeadroomFractionMin(operationCommand.ReservedSpaceReason);

    /// <summary>Closes the store. A final checkpoint saves the next start from replaying the log; durability does not depend on it.</summary>
    /// <param name="writesCheckpoint">Whether to write that checkpoint.</param>
    internal void Close(bool writesCheckpoint)
    {
        try
        {
            if (writesCheckpoint && !_isClosed && IsOpen && Store.Applied != Store.Durable)
                Checkpoint();
            if (writesCheckpoint && !_isClosed && IsOpen)
                AttestationCursor.Save(_directory!, Store.UsedBytes);
        }
        catch (StorageException)
        {
            // The next start replays the log, and reports the disk error if it persists.
        }
        finally
        {
            Dispose();
        }
    }

    /// <summary>Closes the store.</summary>
    public void Dispose()
    {
        _isClosed = true;
        Rewriter?.Dispose();
        _store?.Dispose();
        _directory?.Dispose();
    }

    /// <summary>Replaces the store with a verified copy of another member's store, while no read is running.</summary>
    internal void ReplaceStore(StoreRestore restore)
    {
        // Wait for the readers before taking the lock, because one of them may be about to write a checkpoint.
        ReaderGate.PauseAndDrain();
        try
        {
            lock (_storeReplacementLock)
            {
                Store.Dispose();
                restore.Complete();
                MvccStore received = OpenStore();
                received.PausesMaintenanceOnDamage = Store.PausesMaintenanceOnDamage;
                _store = received;
                Interlocked.Increment(ref _recordChangeGeneration);
            }
        }
        finally
        {
            ReaderGate.Resume();
        }
        RevisionSignal.PublishStoreReplaced(Store.Revision);
        ErasureChanged?.Invoke();
        ErasureProgressSignal.Notify();
    }

    private MvccStore OpenStore() => LoadCachedState(MvccStore.Open(_directory!, _options));

    private MvccStore LoadCachedState(MvccStore store)
    {
        try
        {
            _alarms = StoredAlarmTable.ReadAll(store);
            using MvccReadTransaction view = store.BeginRead();
            ErasureRecord erasure = ErasureRecord.Read(view);
            Volatile.Write(ref _userErasureRequestRevision, erasure.RequestedRevision);
            (_clockRecord, _appliedErasureRecord) = (ClusterClockRecord.Read(view), erasure);
            if (!RestoreGate.CloseIfPartial(view.GetBlob(BlobNames.RestoreProgress.Span), view.Revision))
                RestoreGate.Open();
            return store;
        }
        catch
        {
            store.Dispose();
            throw;
        }
    }

    // Cleanup keeps pace with the writes that make it necessary, because a busy member is never idle. A put beyond one for each command counts twice,
    // for itself and for its deletion. Counting the deletions instead would double the time that a large one blocks the writer.
    private void CleanUpAfterBatch(int commandCount, long putCount)
    {
        const int stepsPerCallMax = 4096;
        long stepsLeft = Math.Max(CleanupStepsPerRound / 4, commandCount + (2 * Math.Max(0, putCount - commandCount)));
        while (RunCleanupSteps((int)Math.Min(stepsLeft, stepsPerCallMax)) && stepsLeft > stepsPerCallMax)
            stepsLeft -= stepsPerCallMax;
    }

    // A full disk postpones the cleanup. It must not fail the preceding batch, which is already committed.
    private bool RunCleanupSteps(int stepsMax)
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

    private void ThrowIfAborted()
    {
        if (ApplyOptions.HasCloseTimedOut?.Invoke() == true)
            throw new OperationCanceledException("The store was closed before all commands were applied.");
    }

    private static LogPosition ToLogPosition(StorePosition position) => new(new Term(position.Term), new LogIndex(position.Index));
}
