using System.Buffers;
using RaftKv.Commands;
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
/// returns an error; it never stops the member. A batch becomes visible in this order:
/// <list type="number">
/// <item>
/// Apply. The commands run in one write transaction, and readers still see the previous batch. If the batch leaves a backup partially restored, the
/// restore gate closes now, so that reads fail instead of seeing that state.
/// </item>
/// <item>
/// Commit. Reads that begin from now on see the whole batch, and open reads keep their view. The metadata in memory (the generation of records, the
/// clock, alarms and the state of an erasure) follows, so it can briefly be older than a read. Until a checkpoint, only the log is durable.
/// </item>
/// <item>
/// Publish. The lease events are raised. The new revision is then announced, which wakes watches and other waiters, so an announced revision is
/// always in the store. After that, the restore gate opens if the restore is complete, and the workers of an erasure are woken.
/// </item>
/// </list>
/// The node hands results to callers only after <see cref="Apply"/> returns, so a caller that has its result sees all of this on that member.
/// </remarks>
internal sealed class KeyValueStateMachine
    : ISnapshotMachine, IAttestedMachine, ISpaceAwareMachine, IRevisionedMachine, IApplyHints, IStoreStateMachine, IDisposable
{
    private readonly MvccOptions _options;
    private readonly SmallResponseBufferAllocator _responseAllocator = new();
    private bool _isClosed;

    // These cache the state of the store in _storeOfCachedState. They are used only while commands are applied.
    private SessionTable _sessions = new();
    private MvccStore? _storeOfCachedState;
    private TransientValues[]? _transientValueRules;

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
        StoreFile = new StoreFileOwner(options, LoadCachedState);
        Integrity = new StoreIntegrity(StoreFile);
        Snapshots = new StoreSnapshotTransfers(StoreFile, restore => ReplaceStore(restore.Complete));
        Erasure = new ErasureHooks(Integrity.AttestationCursor, DiscardState);
        RevisionSignal = new RevisionSignal(wakesWatchesInline);
        WaiterTaskOptions = wakesWatchesInline ? TaskCreationOptions.None : TaskCreationOptions.RunContinuationsAsynchronously;
    }

    /// <summary>Raised when a batch that changed leases or the clock is published.</summary>
    internal event Action<IReadOnlyList<LeaseChange>>? LeasesChanged;

    /// <summary>Raised when a batch is published, with the leases that have lost a key in it.</summary>
    internal event Action<IReadOnlyCollection<long>>? KeysDetachedFromLeases;

    /// <summary>Raised on the applying thread before each compaction, once all earlier commands can be read.</summary>
    internal event Action<MvccStore>? Compacting;

    /// <summary>The MVCC store. You can read it at any time, but must not write it. The instance is replaced when a snapshot is installed.</summary>
    public MvccStore Store => StoreFile.Store;

    /// <inheritdoc/>
    public LogPosition Applied => ToLogPosition(Store.Applied);

    /// <inheritdoc/>
    public LogPosition Durable => ToLogPosition(Store.Durable);

    /// <inheritdoc/>
    /// <remarks>
    /// It is also true after many commands that changed little, such as failed transactions, because the log keeps them until a checkpoint.
    /// </remarks>
    public bool CheckpointDue => StoreFile.CheckpointDue;

    /// <inheritdoc/>
    public bool CheckpointsBesideApply => true;

    // A checkpoint writes only the changed pages.
    long? IStateMachine.LastCheckpointBytes => 0;

    /// <inheritdoc/>
    public bool OpensBesideApply => true;

    /// <inheritdoc/>
    /// <remarks>Always false: keys and values are copied into pages, and results have their own memory.</remarks>
    public bool KeepsCommands => false;

    internal StoreFileOwner StoreFile { get; }

    internal AppliedMetadata Metadata { get; } = new();

    internal StoreIntegrity Integrity { get; }

    internal StoreSnapshotTransfers Snapshots { get; }

    internal RestoreGate RestoreGate { get; } = new();

    internal ErasureHooks Erasure { get; }

    internal RevisionSignal RevisionSignal { get; }

    IStoreIntegrity IStoreStateMachine.Integrity => Integrity;

    IStoreSnapshots IStoreStateMachine.Snapshots => Snapshots;

    IStoreRestoreGate IStoreStateMachine.RestoreGate => RestoreGate;

    IStoreErasure IStoreStateMachine.Erasure => Erasure;

    long IRevisionedMachine.Revision => RevisionSignal.Revision;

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

    /// <summary>Rewrites the store's file for an erasure. Null until the store is opened.</summary>
    internal StoreFileRewriter? Rewriter { get; private set; }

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
        _isClosed = false;
        StoreFile.Open(directory, prepare: Integrity.AttestationCursor.LoadAndDelete);
        Rewriter = new StoreFileRewriter(this, _options);
        RevisionSignal.Publish(Store.Revision);
    }

    /// <summary>Opens a state machine on a copy of this one's store. Disposing it closes only that copy.</summary>
    internal KeyValueStateMachine OpenCopy(string fileName, MvccOptions options)
    {
        KeyValueStateMachine copy = new(options) { SessionsMax = SessionsMax };
        copy.StoreFile.OpenCopy(StoreFile.Directory, fileName);
        return copy;
    }

    /// <inheritdoc/>
    public void Apply(ReadOnlySpan<Command> commands, ICommandResults results)
    {
        ArgumentNullException.ThrowIfNull(results);
        using Lock.Scope writeScope = StoreFile.EnterWriteScope();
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

    // Applies the commands from an index on as one batch. The class's remarks say what readers see at each step.
    private void ApplyInOneTransaction(ReadOnlySpan<Command> commands, int startIndex, ICommandResults results)
    {
        AppliedBatch batch;
        using (MvccWriteTransaction transaction = Store.BeginWrite())
        {
            batch = ApplyCommands(transaction, commands, startIndex, results);
            Commit(transaction, batch, commands[^1].Position);
        }
        Publish(batch, commands[startIndex..]);
    }

    private AppliedBatch ApplyCommands(MvccWriteTransaction transaction, ReadOnlySpan<Command> commands, int startIndex, ICommandResults results)
    {
        transaction.RaiseFormat(MachineFormat.StoreFileFormatFor(commands[^1].Format));
        // An uncommitted batch leaves the cached sessions ahead of the store, so they are then reloaded.
        SessionTable sessions = _storeOfCachedState == Store ? _sessions : SessionTable.Load(transaction, SessionsMax);
        MetadataChangeJournal? journal = ApplyOptions.Journal;
        journal?.BeginBatch(Store);
        CommandRunner runner = new(transaction, sessions, Metadata.Alarms, ThrowIfAborted, ApplyOptions.ResponseBytesMax, journal)
        {
            TransientValueRules = _storeOfCachedState == Store ? _transientValueRules : null,
        };
        _storeOfCachedState = null;
        long commandBytes = 0;
        for (int i = startIndex; i < commands.Length; i++)
        {
            ThrowIfAborted();
            // The changes that precede the activation are stored in their own format, as if the batch had ended there.
            if (i > startIndex && MachineFormat.PadsSessionBlocks(commands[i - 1].Format) && !MachineFormat.PadsSessionBlocks(commands[i].Format))
                sessions.Save(transaction, commands[i - 1].Format);
            results.Begin(i);
            commandBytes += commands[i].Payload.Length;
            bool isAwaited = results.IsAwaited(i);
            StoreResult result = runner.Run(commands[i], isAwaited);
            if (isAwaited)
                results.Set(i, ResultCodec.Encode(result, _responseAllocator));
        }
        results.Begin(commands.Length);
        sessions.Save(transaction, commands[^1].Format);
        IReadOnlyCollection<long>? leasesWithDetachedKeys = transaction.LeasesWithDetachedKeys;
        bool opensRestoreGate = (runner.HasRestorePiece || RestoreGate.IsClosed)
            && !RestoreGate.CloseIfPartial(transaction.GetBlob(BlobNames.RestoreProgress.Span), transaction.Revision);
        return new AppliedBatch
        {
            Runner = runner,
            Sessions = sessions,
            CommandBytes = commandBytes,
            PutCount = transaction.PutCount,
            LeasesWithDetachedKeys = leasesWithDetachedKeys,
            ChangesClock = runner.Leases.ClockRecord is { } clock && clock.ReadingLogIndex != Metadata.ClockRecord.ReadingLogIndex,
            OpensRestoreGate = opensRestoreGate,
        };
    }

    private void Commit(MvccWriteTransaction transaction, in AppliedBatch batch, LogPosition lastPosition)
    {
        transaction.Commit(new StorePosition(lastPosition.Term.Value, lastPosition.Index.Value));
        Metadata.Update(batch.Runner);
        _sessions = batch.Sessions;
        _transientValueRules = batch.Runner.TransientValueRules;
        _storeOfCachedState = Store;
    }

    private void Publish(in AppliedBatch batch, ReadOnlySpan<Command> commands)
    {
        Rewriter?.RecordCommands(commands);
        StoreFile.AddCommandBytes(batch.CommandBytes);
        if (batch.Runner.Leases.Changes.Count > 0 || batch.ChangesClock)
            LeasesChanged?.Invoke(batch.Runner.Leases.Changes);
        if (batch.LeasesWithDetachedKeys is { } leaseIds)
            KeysDetachedFromLeases?.Invoke(leaseIds);
        StoreFile.CleanUpAfterBatch(commands.Length, batch.PutCount, stepsMin: CleanupStepsPerRound / 4);
        RevisionSignal.Publish(Store.Revision);
        if (batch.OpensRestoreGate)
            RestoreGate.Open();
        Erasure.PublishBatch(batch.Runner);
    }

    bool IApplyHints.TakeObserved() => StoreFile.ReaderGate.TakeReaderEnteredFlag() | RevisionSignal.HasListeners;

    // Other commands can touch any number of keys. During a checkpoint or a rewrite, a writer may have to wait.
    bool IApplyHints.IsQuick(ReadOnlyMemory<byte> command) => Rewriter is not { IsActive: true }
        && !StoreFile.IsCheckpointing && StoreFile.FitsInCache && !Store.TidyDue
        && CommandCodec.TryDecodePlainPut(command, MachineFormat.Newest, out _, out _, out _);

    /// <inheritdoc/>
    public void Checkpoint() => StoreFile.Checkpoint();

    /// <inheritdoc/>
    /// <remarks>The snapshot is the store as of the last checkpoint. Writes and later checkpoints continue while it is read.</remarks>
    public IMachineSnapshot OpenSnapshot() => StoreFile.OpenPageSnapshot();

    /// <inheritdoc/>
    public IMachineReceiver BeginReceive() => Snapshots.BeginReceive();

    /// <inheritdoc/>
    public IMachineSlice OpenSlice(ReadOnlyMemory<byte> from, int format) => StoreSliceHasher.Open(this, from, format);

    /// <inheritdoc/>
    public bool Idle() => StoreFile.RunCleanupSteps(CleanupStepsPerRound);

    /// <inheritdoc/>
    public bool KeepHeadroom() => StoreFile.KeepHeadroom();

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
            if (writesCheckpoint && !_isClosed && StoreFile.IsOpen && Store.Applied != Store.Durable)
                Checkpoint();
            if (writesCheckpoint && !_isClosed && StoreFile.IsOpen)
                Integrity.AttestationCursor.Save(StoreFile.Directory, Store.UsedBytes);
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
        StoreFile.Dispose();
    }

    private void DiscardState()
    {
        Snapshots.Receiver?.Discard();
        Integrity.AttestationCursor.NextSliceStart = [];
        ReplaceStore(() => StoreFile.Directory.DeleteMatchingDurably(static name => name.StartsWith(MvccStore.FileName, StringComparison.Ordinal)));
    }

    private void ReplaceStore(Action replaceFile)
    {
        StoreFile.ReplaceStore(replaceFile, beforeReadersResume: Metadata.MarkRecordsChanged);
        RevisionSignal.PublishStoreReplaced(Store.Revision);
        Erasure.PublishStoreReplaced();
    }

    private void LoadCachedState(MvccStore store)
    {
        Metadata.LoadAlarms(store);
        using MvccReadTransaction view = store.BeginRead();
        Metadata.LoadErasureAndClock(view);
        if (!RestoreGate.CloseIfPartial(view.GetBlob(BlobNames.RestoreProgress.Span), view.Revision))
            RestoreGate.Open();
    }

    private void ThrowIfAborted()
    {
        if (ApplyOptions.HasCloseTimedOut?.Invoke() == true)
            throw new OperationCanceledException("The store was closed before all commands were applied.");
    }

    private static LogPosition ToLogPosition(StorePosition position) => new(new Term(position.Term), new LogIndex(position.Index));
}
