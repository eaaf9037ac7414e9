using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
using Microsoft.Extensions.Logging;
using RaftKv.Audit;
using RaftKv.Backups;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Diagnostics;
using RaftKv.Housekeeping;
using RaftKv.Images;
using RaftKv.Leases;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Limits;
using RaftKv.Objects;
using RaftKv.Operations;
using RaftKv.Raft;
using RaftKv.Records;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv;

/// <summary>
/// A replicated, linearizable key-value store that runs as a cluster member inside this process. Every member accepts every request. The class is
/// thread-safe.
/// </summary>
/// <remarks>
/// A write returns after a quorum has it on disk and this member has applied it. Transient failures are retried until
/// <see cref="MemberOptionsBase.RequestTimeout"/>, and a retried write is never applied twice. <see cref="IKeyValueStore"/> lists the exceptions.
/// Canceling a write only cancels the wait, so the write may still be applied.
/// </remarks>
public sealed class KeyValueStore : IKeyValueStore, IAsyncDisposable, IStoreContextSource
{
    private readonly StoreComponents _components;
    private readonly StoreContext _context;
    private readonly LazyRaftNode _node;
    private readonly KeyValueStateMachine _machine;
    private readonly StoreRequestValidator _validator;
    private readonly StoreReader _reader;
    private readonly StoreProposer _proposer;
    private readonly DeclaredCachePrefixTracker _cachePrefixes = new(TimeProvider.System);
    private readonly LeaderChangedDispatcher _leaderChangedDispatcher;
    private readonly Func<StoreSnapshotCopy> _beginSnapshotCopy;
    private readonly Task _completion;
    private readonly ClosingSignal _closingSignal;

    private KeyValueStore(StoreComponents components, KeyValueStoreOptions options)
    {
        (_components, _node, _machine, _validator, _reader, _proposer) =
            (components, components.Node, components.Machine, components.Validator, components.Reader, components.Proposer);
        _context = new EmbeddedStoreContext(this, components);
        _completion = components.Completion.ToApplication();
        _completion.MarkFailureAsObserved();
        _closingSignal = new ClosingSignal(_completion, () => _node.Stopped.IsCompleted);
        _leaderChangedDispatcher = new LeaderChangedDispatcher(this);
        LeaderLossMonitor = new LeaderLossMonitor(_node.CallTimeout, (key, readOptions) => RangeAsync(key, readOptions));
        HistoryIdReader = new HistoryIdReader(_node, _reader);
        _beginSnapshotCopy = () =>
            StoreSnapshotCopy.CheckpointAndOpen(_machine, _reader, _node.Status.ActiveFormat.Machine, options.RequireKeyForNewBackup());
        if (options.ServesOperators)
            _node.ServeOperators(new OperatorRequestHandler(this, _beginSnapshotCopy, options).Serve);
    }

    /// <summary>Creates the audit trail of this member for an application's loggers.</summary>
    internal AuditTrail CreateAuditTrail(ILoggerFactory? loggerFactory) =>
        new(loggerFactory, () => $"{Diagnostics.ClusterId}/{Diagnostics.NameOf(Status.NodeId)}");

    /// <summary>Completes when the store is closed. If a fatal error stops the member, the task fails with that error.</summary>
    public Task Completion => _completion.WithCurrentStatus();

    /// <summary>The maximum key size, in bytes.</summary>
    /// <value><see cref="StoreOptionsBase.KeyBytesMax"/>.</value>
    public int KeyBytesMax => _validator.KeyBytesMax;

    /// <summary>How this member divides its memory budget.</summary>
    public StoreMemory Memory => _components.Memory;

    /// <inheritdoc/>
    public ILeases Leases => _components.Leases;

    /// <summary>The cluster's alarms. An active alarm blocks puts.</summary>
    public StoreAlarms Alarms => _components.Alarms;

    /// <summary>Small named values that are stored outside the key space, for libraries that build on the store.</summary>
    public StoreRecords Records => _components.Records;

    /// <summary>The status of the cluster's backups, as known on this member.</summary>
    /// <value>Null if backups are off. If the store has saved backups, a missing <see cref="StoreOptionsBase.Backup"/> is a failure instead.</value>
    public BackupStatus? BackupStatus => _components.BackupStatus;

    /// <summary>The administrative operations that <c>raftkv</c> and the console use.</summary>
    public StoreOperations Operations => _components.Operations;

    /// <summary>Lets operators read the state and the log of a replicated object, and skip a command that blocks it.</summary>
    public ObjectOperations ReplicatedObjects => _components.ObjectOperations;

    /// <summary>Collects diagnostic data from all members, for <c>raftkv doctor</c> and the console.</summary>
    internal StoreDiagnostics Diagnostics => _components.Diagnostics;

    /// <summary>The current leader, or null if this member knows of none.</summary>
    public NodeId? Leader => _node.Leader;

    /// <summary>Lists and changes the members of the cluster.</summary>
    public ClusterMembers Members => _node.Members;

    /// <summary>This member's view of itself and of its cluster. It is at most one tick old.</summary>
    public KeyValueStoreStatus Status => _components.Status;

    StoreContext IStoreContextSource.Context => _context;

    internal WatchHub Watches => _components.Watches;

    internal LeaderLossMonitor LeaderLossMonitor { get; }

    internal HistoryIdReader HistoryIdReader { get; }

    internal HistorySizeMonitor HistoryMonitor => _components.HistoryMonitor;

    internal ILogger Logger => _components.Logger;

    internal BackupScheduler? Backups => _components.Backups;

    internal ObjectHostServices ObjectHostServices => _components.ObjectScheduler.HostServices;

    /// <summary>The member's clock.</summary>
    internal TimeProvider TimeProvider => _node.Time;

    /// <inheritdoc cref="StoreComponents.CustomLeaseClock"/>
    internal TimeProvider? CustomLeaseClock => _components.CustomLeaseClock;

    /// <summary>The record of a restore in this member's copy of the store.</summary>
    internal RestoreRecord LocalRestoreRecord => _reader.Read(StoredRecordTable.ReadRestoreRecord);

    internal StoreLeaseService LeaseService => _components.Leases;

    internal StoreReader Reader => _reader;

    internal WriteQueues WriteQueues => _proposer.Queues;

    internal bool IsClosed => _machine.RevisionSignal.CloseReason is not null || ((IRaftNode)_node).HasStopped;

    /// <summary>Whether the store holds only a part of a backup, and therefore refuses requests.</summary>
    internal bool IsPartiallyRestored => _machine.RestoreGate.IsClosed;

    /// <inheritdoc cref="DiskStatus.IsLogFull"/>
    internal bool IsLogFull => _node.ConcreteNode?.GetDiskStatus().IsLogFull == true;

    /// <summary>Opens a data directory and starts its member. If only the directory is set, the store is a cluster with one member.</summary>
    /// <param name="options">The settings of the store.</param>
    /// <param name="cancellationToken">Cancels opening.</param>
    /// <remarks>
    /// When the call returns, the store contains what this member had when it was closed, even if no other member is running.
    /// <see cref="ReadOptions.Serializable"/> reads see that data, and a watch without a start revision begins after it. After a crash, a member of
    /// a multi-member cluster may lack the last writes until it is in contact with a leader.
    /// </remarks>
    /// <exception cref="RaftKvException">The options are invalid, or the store cannot be opened. The message gives the reason.</exception>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder<>))]
    public static async Task<KeyValueStore> OpenAsync(KeyValueStoreOptions options, CancellationToken cancellationToken = default)
    {
        KeyValueStore store = Prepare(options);
        try
        {
            await store.StartAsync(cancellationToken).InPlace();
            return store;
        }
        catch
        {
            await store.DisposeAsync().InPlace();
            throw;
        }
    }

    /// <summary>
    /// Creates a store without opening it, for example to register it with dependency injection. Call <see cref="StartAsync"/> to open it.
    /// </summary>
    /// <param name="options">The settings of the store.</param>
    /// <param name="opensOnDemand">Whether the first request opens the store if <see cref="StartAsync"/> has not been called.</param>
    /// <remarks>
    /// A request waits for the store to open. After <see cref="MemberOptionsBase.RequestTimeout"/>, it fails with
    /// <see cref="RaftKvError.NotOpen"/> and the reason, which is also in <see cref="KeyValueStoreStatus.Fault"/>. A watch waits without a timeout.
    /// </remarks>
    /// <exception cref="RaftKvException">The options are invalid. The message lists each error.</exception>
    public static KeyValueStore Prepare(KeyValueStoreOptions options, bool opensOnDemand = false)
    {
        ArgumentNullException.ThrowIfNull(options);
        options = options.Copy();
        string errors = string.Join(' ', options.Validate());
        if (errors.Length > 0)
            throw new RaftKvException(errors, WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
        KeyValueStateMachine machine = new(KeyValueStateMachine.CreateMvccOptions(options));
        LazyRaftNode node = new(options, machine, opensOnDemand);
        return new KeyValueStore(new StoreComponents(node, machine, options) { WritesCheckpointOnClose = true }, options);
    }

    /// <summary>Opens a store that <see cref="Prepare"/> created. Does nothing if the store is already open.</summary>
    /// <param name="cancellationToken">Cancels opening.</param>
    /// <exception cref="RaftKvException">The store cannot be opened. The message gives the reason, and you can call the method again.</exception>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder))]
    public async Task StartAsync(CancellationToken cancellationToken = default) => await _node.OpenAsync(cancellationToken).InPlace();

    /// <summary>Creates a store on a node that is already running, such as a simulated node.</summary>
    /// <param name="node">The node. Disposing the store stops it.</param>
    /// <param name="machine">The node's state machine. Disposing the store closes it.</param>
    /// <param name="options">The store's limits, timeouts and history retention. The settings that configure a node are ignored.</param>
    internal static KeyValueStore Over(IRaftNode node, KeyValueStateMachine machine, KeyValueStoreOptions options)
    {
        ArgumentNullException.ThrowIfNull(node);
        ArgumentNullException.ThrowIfNull(machine);
        ArgumentNullException.ThrowIfNull(options);
        return new KeyValueStore(new StoreComponents(new LazyRaftNode(options, machine, node), machine, options), options);
    }

    /// <summary>Stores a value under a key.</summary>
    public ValueTask<PutResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options = null, CancellationToken cancellationToken = default) =>
        _cachePrefixes.FindUndeclaredPrefix(key, value, options) is not null
            ? DeclareCacheAndPutAsync(key.ToArray(), value.ToArray(), options, cancellationToken)
            : ProposePutAsync(key, value, options, cancellationToken);

    /// <summary>Stores a value under a key, both in UTF-8.</summary>
    public ValueTask<PutResult> PutAsync(
        string key, string value, PutOptions? options = null, CancellationToken cancellationToken = default) =>
        PutAsync(KeyRange.EncodeKey(key), KeyRange.ToUtf8(value), options, cancellationToken);

    /// <summary>
    /// Waits until this member has applied every write that was acknowledged before the call. Later serializable reads see those writes.
    /// </summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The revision that this member has reached.</returns>
    /// <exception cref="RaftKvException">No leader responded in time, or the member has stopped.</exception>
    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    public async ValueTask<long> ReadBarrierAsync(CancellationToken cancellationToken = default)
    {
        await PrepareReadAsync(ReadOptions.Default, cancellationToken).InPlace();
        bool hadGateClosed = _machine.RestoreGate.BeginRead();
        return _machine.RestoreGate.EndRead(hadGateClosed, _machine.RevisionSignal.Revision);
    }

    /// <summary>Reads one key. Returns null if the key does not exist.</summary>
    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    public async ValueTask<KeyValue?> GetAsync(
        ReadOnlyMemory<byte> key, ReadOptions? options = null, CancellationToken cancellationToken = default)
    {
        ReadOptions readOptions = options ?? ReadOptions.Default;
        if (readOptions.Revision != 0)
        {
            RangeOptions rangeOptions = new() { Serializable = readOptions.Serializable, Revision = readOptions.Revision };
            RangeResult rangeResult = await RangeAsync(KeyRange.Single(key), rangeOptions, cancellationToken).InPlace();
            return rangeResult.Items.Count == 0 ? null : rangeResult.Items[0];
        }
        _validator.CheckKey(key);
        ValueTask readBarrierTask = PrepareReadAsync(readOptions, key, static key => [KeyRange.Single(key)], cancellationToken);
        bool isBarrierPending = !readBarrierTask.IsCompleted;
        // The caller may reuse the key's buffer after the call returns, so copy it. A short key is copied inline, which avoids an allocation.
        InlineKeyBuffer keyCopy = default;
        int keyLength = key.Length;
        if (isBarrierPending && keyLength > InlineKeyBuffer.BytesMax)
            key = key.ToArray();
        else
            keyCopy.CopyFrom(key.Span);
        await readBarrierTask.InPlace();
        if (isBarrierPending && !_machine.StoreFile.FitsInCache)
            await new ReadThreadAwaitable(_node, cancellationToken);
        return keyLength > InlineKeyBuffer.BytesMax ? _reader.Get(key.Span) : _reader.Get(keyCopy[..keyLength]);
    }

    /// <summary>Reads one key, in UTF-8. Returns null if the key does not exist.</summary>
    public ValueTask<KeyValue?> GetAsync(string key, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        GetAsync(KeyRange.EncodeKey(key), options, cancellationToken);

    /// <summary>Reads a range in one response, up to the limit in the options. For large ranges, use <see cref="EnumerateAsync"/>.</summary>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<RangeResult> RangeAsync(
        KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default)
    {
        RangeOptions readOptions = options ?? RangeOptions.Default;
        _validator.CheckRange(range);
        StoreRequestValidator.CheckRangeOptions(readOptions);
        ValueTask readBarrierTask = PrepareReadAsync(readOptions, range, cancellationToken);
        bool canReadInline = range.IsSingle && readOptions.Revision == 0 && _machine.StoreFile is { IsOpen: true, FitsInCache: true };
        await (canReadInline ? readBarrierTask : ReadThreadAwaitable.SwitchAfterBarrierAsync(readBarrierTask, _node, cancellationToken)).InPlace();
        if (range.IsSingle || readOptions.Serializable)
            return _reader.TryRange(range, readOptions, long.MaxValue)!;
        return (await _reader.LargeReads.RunAsync(
            (Reader: _reader, Range: range, Options: readOptions), static (read, limit) => read.Reader.TryRange(read.Range, read.Options, limit),
            long.MaxValue, cancellationToken).InPlace())!;
    }

    /// <summary>Opens a snapshot of a range, to read in parts of a given size. Later writes and compactions do not affect it.</summary>
    /// <param name="range">The keys.</param>
    /// <param name="options">The filters and the limit. The order must be ascending by key.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="InvalidRequestException">The options request a different order.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<RangeReader> OpenRangeAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default)
    {
        RangeOptions readOptions = options ?? RangeOptions.Default;
        _validator.CheckRange(range);
        StoreRequestValidator.CheckRangeOptions(readOptions);
        if (readOptions.HasNonDefaultOrder)
        {
            throw new InvalidRequestException(RequestError.Contradiction,
                "OpenRangeAsync reads only in ascending key order. Use RangeAsync for other orders.");
        }
        await PrepareReadAsync(readOptions, range, cancellationToken).InPlace();
        return _reader.WithPinnedStore(store => new RangeReader(_reader, store, range, readOptions));
    }

    /// <summary>Reads a range page by page. All pages are read at the same revision as the first.</summary>
    /// <exception cref="CompactedException">That revision was compacted while pages were being read.</exception>
    public async IAsyncEnumerable<KeyValue> EnumerateAsync(
        KeyRange range, RangeOptions? options = null, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        RangeOptions readOptions = options ?? RangeOptions.Default;
        _validator.CheckRange(range);
        StoreRequestValidator.CheckPagingOptions(readOptions);
        // Do not use InPlace here: the caller's code runs after an await in an iterator, and must not run on the library's threads.
        await PrepareReadAsync(readOptions, range, cancellationToken).ConfigureAwait(false);
        long remainingCount = readOptions.Limit == 0 ? long.MaxValue : readOptions.Limit;
        long revision = readOptions.Revision;
        for (KeyRange? unreadRange = range; unreadRange is not null && remainingCount > 0;)
        {
            int pageSize = readOptions.HasRevisionFilter ? readOptions.PageSize : (int)Math.Min(remainingCount, readOptions.PageSize);
            RangeResult page = _reader.ReadPage(unreadRange, revision, pageSize, readOptions.KeysOnly);
            revision = revision <= 0 ? page.Revision : revision;
            foreach (KeyValue pair in page.Items)
            {
                if (!readOptions.PassesRevisionFilter(pair))
                    continue;
                yield return pair;
                if (--remainingCount == 0)
                    yield break;
            }
            unreadRange = page.More ? unreadRange.RemainderAfter(page.Items[^1].Key) : null;
            cancellationToken.ThrowIfCancellationRequested();
        }
    }

    /// <summary>Counts the keys of a range.</summary>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<long> CountAsync(KeyRange range, ReadOptions? options = null, CancellationToken cancellationToken = default)
    {
        if (StoreRoute.TryRecord(this, range))
            return 0;
        ReadOptions readOptions = options ?? ReadOptions.Default;
        _validator.CheckRange(range);
        await ReadThreadAwaitable.SwitchAfterBarrierAsync(
            PrepareReadAsync(readOptions, range, cancellationToken), _node, cancellationToken).InPlace();
        return _reader.Count(range, readOptions.Revision);
    }

    /// <summary>Deletes all keys in a range, at one revision.</summary>
    /// <remarks>
    /// The delete is atomic. Later writes and linearizable reads wait for it, and its duration grows with the number of keys. To avoid a long pause,
    /// delete hundreds of thousands of keys in several ranges.
    /// </remarks>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<DeleteResult> DeleteAsync(
        KeyRange range, DeleteOptions? options = null, CancellationToken cancellationToken = default)
    {
        _validator.CheckRange(range);
        return await _proposer.RunAsync<DeleteResult>(new OperationCommand(Operation.Delete(range, options)), cancellationToken).InPlace();
    }

    /// <summary>Deletes one key, in UTF-8.</summary>
    public ValueTask<DeleteResult> DeleteAsync(string key, DeleteOptions? options = null, CancellationToken cancellationToken = default) =>
        DeleteAsync(KeyRange.Single(key), options, cancellationToken);

    /// <summary>
    /// Atomically evaluates a transaction's conditions and runs one of its two branches. A read-only transaction is not written to the log.
    /// </summary>
    public ValueTask<TransactionResult> TransactAsync(Transaction transaction, CancellationToken cancellationToken = default) =>
        transaction is null or { IsReadOnly: true }
            ? ReadAsync(transaction!, serializable: false, cancellationToken)
            : SpecialTransactionSender.Applies(transaction) ? SpecialTransactionSender.SendAsync(this, transaction, cancellationToken)
            : ProposeTransactionAsync(Operation.Nested(transaction), cancellationToken);

    /// <summary>
    /// Opens a session for a remote client, to use with <see cref="WriteOnceAsync"/> on any member. This is for servers that expose the store.
    /// </summary>
    /// <returns>The session ID, which cannot be guessed. Sessions are not closed; the least recently used session is evicted.</returns>
    /// <exception cref="RaftKvException">The session was not opened in time.</exception>
    [EditorBrowsable(EditorBrowsableState.Advanced)]
    public ValueTask<long> OpenWriteSessionAsync(CancellationToken cancellationToken = default) =>
        _proposer.OpenSessionAsync(cancellationToken).ToApplication();

    /// <summary>
    /// Runs a remote client's write exactly once, even if it is sent repeatedly or to different members. This is for servers that expose the store.
    /// </summary>
    /// <param name="operation">A put, a delete or a transaction. It must be the same in every attempt.</param>
    /// <param name="id">The unique ID of the write.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>
    /// The result of the write. Null if this attempt did not run it, because the session was evicted or the write is too large to carry an ID. In
    /// that case, it is unknown whether an earlier attempt ran it.
    /// </returns>
    /// <exception cref="InvalidRequestException">The write exceeds a limit. Nothing was changed.</exception>
    /// <exception cref="RaftKvException">This attempt failed, or a later write has reused the slot.</exception>
    [EditorBrowsable(EditorBrowsableState.Advanced)]
    public ValueTask<OperationResult?> WriteOnceAsync(Operation operation, WriteId id, CancellationToken cancellationToken = default) =>
        _reader.ThrowIfValueDropped(operation, _proposer.RunDeduplicatedAsync(operation, id, cancellationToken));

    /// <summary>
    /// Revokes any lease, even one that expiring keys share, and returns the revision. This is for servers that expose the store.
    /// </summary>
    /// <param name="id">The lease.</param>
    /// <param name="cancellationToken">Cancels the wait. The lease may still be revoked.</param>
    /// <returns>The revision that deleted the lease's keys, or the store's current revision if the lease had no keys.</returns>
    [EditorBrowsable(EditorBrowsableState.Advanced)]
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<long> RevokeLeaseAsync(long id, CancellationToken cancellationToken = default) =>
        (await _proposer.RunAsync(new RevokeLeaseCommand(id), cancellationToken).InPlace()).Revision;

    /// <summary>Runs a read-only transaction at one revision.</summary>
    /// <param name="transaction">The transaction.</param>
    /// <param name="serializable">
    /// Whether to read the local copy without contacting the leader. This works without a quorum, but may return stale data.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="InvalidRequestException">The transaction contains a write, or exceeds a limit. Nothing was changed.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<TransactionResult> ReadAsync(Transaction transaction, bool serializable, CancellationToken cancellationToken = default) =>
        (await TryReadAsync(transaction, serializable, long.MaxValue, cancellationToken).InPlace())!;

    /// <summary>Runs a read-only transaction, unless its response would exceed a given size.</summary>
    /// <param name="transaction">The transaction.</param>
    /// <param name="serializable">
    /// Whether to read the local copy without contacting the leader. This works without a quorum, but may return stale data.
    /// </param>
    /// <param name="answerBytesMax">The maximum size of the response, counting keys, values and 64 bytes per pair.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The result, or null if it is too large.</returns>
    /// <exception cref="InvalidRequestException">The transaction contains a write, or exceeds a limit. Nothing was changed.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<TransactionResult?> TryReadAsync(
        Transaction transaction, bool serializable, long answerBytesMax, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(answerBytesMax);
        _validator.CheckTransaction(transaction);
        if (!transaction.IsReadOnly)
            throw new InvalidRequestException(RequestError.Contradiction, "The transaction contains a write. Run it with TransactAsync.");
        if (serializable)
            await PrepareReadAsync(new ReadOptions { Serializable = true }, transaction, ListObservedKeys, cancellationToken).InPlace();
        else
            await ReadThreadAwaitable.SwitchAfterBarrierAsync(
                PrepareReadAsync(ReadOptions.Default, transaction, ListObservedKeys, cancellationToken), _node, cancellationToken).InPlace();
        return serializable ? _reader.TryRead(transaction, answerBytesMax) : await _reader.LargeReads.RunAsync(
            (Reader: _reader, Transaction: transaction), static (read, limit) => read.Reader.TryRead(read.Transaction, limit), answerBytesMax,
            cancellationToken).InPlace();
    }

    /// <summary>Yields every change to a range, in order and exactly once, until the caller stops enumerating.</summary>
    /// <remarks>
    /// The watch reads this member's own history, which may lag behind the leader's. It continues automatically after a failover, and after this
    /// member's store is rebuilt. To resume after an exception or a restart, watch from the last <see cref="WatchBatch.Revision"/> plus one, on any
    /// member.
    /// </remarks>
    /// <exception cref="CompactedException">
    /// The next revision to deliver has been compacted. Read the range at <see cref="CompactedException.CompactedRevision"/> or later, and watch from
    /// the revision after that.
    /// </exception>
    public IAsyncEnumerable<WatchBatch> WatchAsync(
        KeyRange range, WatchOptions? options = null, CancellationToken cancellationToken = default)
    {
        WatchOptions watchOptions = options ?? WatchOptions.Default;
        _validator.CheckRange(range);
        StoreRequestValidator.CheckBatchBytes(watchOptions.BatchBytesMax);
        IAsyncEnumerable<WatchBatch> batches = _node.IsOpen
            ? WatchOpenStoreAsync(range, watchOptions, cancellationToken)
            : WatchAfterOpenAsync(range, watchOptions, cancellationToken);
        return watchOptions.RequiresLeader ? LeaderLossMonitor.GuardAsync(batches, range, cancellationToken) : batches;
    }

    /// <summary>Opens a set of watches that one task can follow together. With <see cref="WatchAsync"/>, each watch needs its own task.</summary>
    /// <exception cref="RaftKvException">The store is not open yet (<see cref="Prepare"/>).</exception>
    public WatchSet OpenWatches() => _node.IsOpen
        ? new WatchSet(Watches, _validator, _machine.RevisionSignal, _node.Time, _machine.WaiterTaskOptions)
        : throw _node.Status.StopReason!;

    /// <summary>
    /// Starts this member's replica of an object whose state and commands are stored as JSON. Calls wait until the state is loaded.
    /// </summary>
    /// <typeparam name="TState">The type of the object's state.</typeparam>
    /// <typeparam name="TContext">
    /// A source-generated JSON context that lists the state and all commands. A command is stored under its name in the context. If you rename its
    /// type, keep the old name with <see cref="JsonSerializableAttribute.TypeInfoPropertyName"/>.
    /// </typeparam>
    /// <param name="name">The object's name, the same on all replicas: up to 64 ASCII letters, digits, '-', '_' and '.'.</param>
    /// <exception cref="ArgumentException">
    /// <paramref name="name"/> is empty, longer than 64 characters, or contains an invalid character. Or the state or a command has a member that
    /// JSON would not store.
    /// </exception>
    public ReplicatedObject<TState> OpenObject<TState, [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] TContext>(
        string name)
        where TState : class, new()
        where TContext : JsonSerializerContext =>
            new(_components.ObjectScheduler, name, new JsonCodec<TState>(ObjectJsonContract<TState>.Of(typeof(TContext))));

    /// <summary>Starts this member's replica of an object that has a custom serializer. Calls wait until the state is loaded.</summary>
    /// <typeparam name="TState">The type of the object's state.</typeparam>
    /// <param name="name">The object's name, the same on all replicas: up to 64 ASCII letters, digits, '-', '_' and '.'.</param>
    /// <param name="serializer">Writes and reads the state and the commands.</param>
    /// <exception cref="ArgumentException"><paramref name="name"/> is empty, longer than 64 characters, or contains an invalid character.</exception>
    public ReplicatedObject<TState> OpenObject<TState>(string name, IObjectSerializer<TState> serializer)
        where TState : class, new()
    {
        ArgumentNullException.ThrowIfNull(serializer);
        return new ReplicatedObject<TState>(_components.ObjectScheduler, name, new CustomSerializerCodec<TState>(serializer));
    }

    /// <summary>Discards the history before a revision, on all members. The revision itself stays readable.</summary>
    /// <remarks>The call also succeeds if that history is already gone, for example because of a history limit.</remarks>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
    public async ValueTask CompactAsync(long revision, CancellationToken cancellationToken = default)
    {
        try
        {
            await CompactOrThrowAsync(revision, cancellationToken).InPlace();
        }
        catch (CompactedException)
        {
            // A store that lacks space compacts itself, usually before the application does.
        }
    }

    /// <summary>Like <see cref="CompactAsync"/>, for the etcd API.</summary>
    /// <exception cref="CompactedException">The history is already compacted up to this revision.</exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
    internal async ValueTask CompactOrThrowAsync(long revision, CancellationToken cancellationToken) =>
        await _proposer.RunAsync(new CompactCommand(revision), cancellationToken).InPlace();

    /// <inheritdoc cref="StoreReader.WaitForCompactionSweepAsync"/>
    internal Task WaitForCompactionSweepAsync(CancellationToken cancellationToken) => _reader.WaitForCompactionSweepAsync(cancellationToken);

    /// <summary>
    /// Removes everything that was deleted or overwritten before the call from the files of every member, while the cluster keeps serving. This
    /// discards the whole history, as <see cref="CompactAsync"/> does, and deletes the files that were set aside as damaged. With automatic
    /// backups, the erasure starts only when the latest changes are saved.
    /// </summary>
    /// <param name="timeout">How long to wait for the members and the backups. The erasure continues afterward. Default 10 minutes.</param>
    /// <param name="cancellationToken">Cancels the wait. The erasure may still happen.</param>
    /// <returns>The progress, when only absent or failing members are left or the timeout has passed.</returns>
    /// <remarks>Each member needs free disk space for a copy of its store. Existing backups are not changed or deleted.</remarks>
    /// <exception cref="RaftKvException">The erasure may not have started, or this member has stopped. It is safe to call again.</exception>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder<>))]
    public async Task<ErasureStatus> EraseAsync(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        await _components.Erasure.EraseAsync(timeout, isForced: false, cancellationToken).InPlace();

    /// <summary>
    /// Erases like <see cref="EraseAsync"/>, but does not wait for the backups. Revisions that are not saved yet can then never be restored.
    /// </summary>
    /// <inheritdoc cref="EraseAsync"/>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder<>))]
    public async Task<ErasureStatus> ForceErasureAsync(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        await _components.Erasure.EraseAsync(timeout, isForced: true, cancellationToken).InPlace();

    /// <summary>Confirms that the files of some <see cref="ErasureStatus.FormerMembers"/> are destroyed, so that no erasure lists them.</summary>
    /// <param name="members">The IDs of the former members. Other IDs are ignored.</param>
    /// <param name="cancellationToken">Cancels the wait. The members may still be dismissed.</param>
    /// <returns>The progress of the last erasure.</returns>
    /// <exception cref="RaftKvException">Some members may not have been dismissed. It is safe to call again.</exception>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder<>))]
    public async Task<ErasureStatus> DismissFormerMembersAsync(IEnumerable<NodeId> members, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(members);
        await _components.FormerMemberCleaner.DismissAsync(members, cancellationToken).InPlace();
        return await _components.Erasure.GetStatusAsync(cancellationToken).InPlace();
    }

    /// <summary>Returns the progress of the cluster's last erasure, which any member may have started.</summary>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder<>))]
    public async Task<ErasureStatus> GetErasureStatusAsync(CancellationToken cancellationToken = default) =>
        await _components.Erasure.GetStatusAsync(cancellationToken).InPlace();

    /// <summary>
    /// Stops keeping the old values of certain keys in the history, which saves space for data such as a cache. The declaration is permanent, and
    /// applies to the whole cluster.
    /// </summary>
    /// <param name="keyPrefix">The prefix of the keys. It must not be empty.</param>
    /// <param name="valuePrefix">Limits the declaration to values with this prefix. Default empty, for all values of those keys.</param>
    /// <param name="cancellationToken">Cancels the wait. The declaration may still take effect.</param>
    /// <remarks>
    /// Revisions, leases and transactions work as for any key, and each change leaves its key and about 30 bytes in the history. After a value is
    /// replaced or deleted, a read of it at a past revision throws <see cref="CompactedException"/>, and a lagging watch sees it as empty. The
    /// declaration takes effect when all members run a release that supports it.
    /// </remarks>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
    public async ValueTask DropOldValuesAsync(
        ReadOnlyMemory<byte> keyPrefix, ReadOnlyMemory<byte> valuePrefix = default, CancellationToken cancellationToken = default) =>
        await _components.DropOldValuesAsync(keyPrefix, valuePrefix, cancellationToken).InPlace();

    /// <summary>Transfers leadership to another member. Call it on the leader. See <see cref="RaftNode.TransferLeadershipAsync"/>.</summary>
    /// <param name="target">The new leader. Default null, for the voter with the most up-to-date log.</param>
    /// <param name="cancellationToken">Cancels the wait. Leadership may still be transferred.</param>
    /// <returns>The new leader.</returns>
    public Task<NodeId> TransferLeadershipAsync(NodeId? target = null, CancellationToken cancellationToken = default) =>
        _node.TransferLeadershipAsync(target, cancellationToken).ToApplication();

    /// <summary>Computes a hash of the history up to a revision. It is identical on all members that have reached that revision.</summary>
    /// <param name="revision">The revision. Default 0, for this member's latest revision.</param>
    public uint Hash(long revision = 0) => _reader.Hash(revision, Memory.AnswerBytes);

    /// <summary>
    /// Writes a backup of the whole store, including its history, while reads and writes continue. To restore it, call
    /// <see cref="StoreRecovery.Restore"/>.
    /// </summary>
    /// <param name="destination">
    /// The stream to write to. It need not be seekable. If the call throws, the stream's content is not a valid backup.
    /// </param>
    /// <param name="serializable">
    /// Whether to back up the local copy without contacting the leader. This works without a quorum, but the backup may be stale. Default false: the
    /// backup includes every write that was acknowledged before the call.
    /// </param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The revision and the size of the backup.</returns>
    /// <remarks>
    /// The backup begins with a checkpoint. Space that is freed during the backup is reclaimed after it. Once machine format 7 is active, the backup
    /// is compressed and holds only reachable data. You can still open it as a store's file: <see cref="Storage.Mvcc.MvccStore.Open"/> converts it.
    /// The backup is encrypted if <see cref="StoreOptionsBase.BackupEncryptionKey"/> is set.
    /// </remarks>
    /// <exception cref="RaftKvException">
    /// With <see cref="RaftKvError.Busy"/>, the store was replaced by another member's snapshot during the backup. Take the backup again.
    /// With <see cref="RaftKvError.InvalidOptions"/>, the encryption key is blank or a placeholder, and nothing was written.
    /// </exception>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder<>))]
    public async Task<BackupResult> BackupAsync(
        Stream destination, bool serializable = false, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(destination);
        await PrepareReadAsync(new ReadOptions { Serializable = serializable }, cancellationToken).InPlace();
        using StoreSnapshotCopy copy = await Task.Run(_beginSnapshotCopy, cancellationToken).ConfigureAwait(false);
        long writtenBytes = await copy.WriteAsync(destination, cancellationToken).ConfigureAwait(false);
        return new BackupResult { Revision = copy.Revision, Bytes = writtenBytes };
    }

    /// <summary>Opens a snapshot of the whole store, for export to another system.</summary>
    /// <param name="serializable">
    /// Whether to read the local copy without contacting the leader. This works without a quorum, but may return stale data.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    internal async ValueTask<StoreImage> OpenImageAsync(bool serializable = false, CancellationToken cancellationToken = default)
    {
        await PrepareReadAsync(new ReadOptions { Serializable = serializable }, cancellationToken).InPlace();
        return _reader.OpenImage();
    }

    /// <summary>Waits until this member knows the leader, and returns it.</summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="RaftKvException">
    /// No leader was known within <see cref="MemberOptionsBase.RequestTimeout"/> (<see cref="RaftKvError.NoLeader"/>), or the member has stopped.
    /// </exception>
    public Task<NodeId> WaitForLeaderAsync(CancellationToken cancellationToken = default) =>
        _node.WaitForLeaderAsync(cancellationToken).ToApplication();

    /// <summary>Yields the current leader, and then each leader change with its reason. Changes in quick succession may be combined.</summary>
    /// <param name="cancellationToken">Ends the enumeration with <see cref="OperationCanceledException"/>.</param>
    /// <remarks>The enumeration ends after <see cref="LeaderChangeReason.MemberStopped"/>.</remarks>
    public async IAsyncEnumerable<LeaderChange> WatchLeaderAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        LeaderChange? lastChange = null;
        while (lastChange is not { Reason: LeaderChangeReason.MemberStopped })
        {
            lastChange = await _node.WaitForLeaderChangeAsync(lastChange, cancellationToken).ConfigureAwait(false);
            yield return lastChange;
        }
    }

    /// <summary>
    /// Raised when the leader changes or is lost, and once with the current leader when the first handler is added. Handlers run one at a time, on
    /// the thread pool. A slow handler may miss intermediate changes. If a handler throws, the event is not raised again.
    /// </summary>
    public event EventHandler<LeaderChange> LeaderChanged
    {
        add => _leaderChangedDispatcher.Add(value);
        remove => _leaderChangedDispatcher.Remove(value);
    }

    /// <inheritdoc cref="RaftNode.PrepareStopAsync"/>
    /// <remarks>A store that was added with <c>AddRaftKv</c> calls this automatically. It does nothing while the store is not open.</remarks>
    public Task PrepareStopAsync(TimeSpan gracePeriod) => _components.PrepareStopAsync(gracePeriod).ToApplication();

    /// <summary>
    /// Stops the member. It rejects new requests, drains those in flight, transfers leadership, flushes and closes its files. The directory can then
    /// be opened again.
    /// </summary>
    /// <remarks>
    /// A leader with <see cref="StoreOptionsBase.Backup"/> first saves a last backup, for at most half of the stop timeout. Afterwards every
    /// request fails with <see cref="RaftKvError.Stopped"/>, including serializable reads. Watches end with <see cref="ObjectDisposedException"/>.
    /// </remarks>
    public ValueTask DisposeAsync() => _closingSignal.WaitAfterAsync(new ValueTask(_components.CloseAsync())).ToApplication();

    /// <inheritdoc cref="ILocalRaftNode.EndShutdownGracePeriod"/>
    internal void EndShutdownGracePeriod() => _node.ConcreteNode?.EndShutdownGracePeriod();

    /// <inheritdoc cref="StoreComponents.SnapshotObjectsAsync"/>
    internal Task SnapshotObjectsAsync() => _components.SnapshotObjectsAsync();

    /// <summary>Makes a store that was created with <see cref="Over"/> close like one that has opened its own directory.</summary>
    internal void WriteCheckpointOnClose() => _components.WritesCheckpointOnClose = true;

    /// <summary>Like <see cref="ReadBarrierAsync(CancellationToken)"/>, but after an outage it waits only for the expiry of the given keys.</summary>
    /// <param name="request">What will be read.</param>
    /// <param name="listKeys">Returns the request's keys. It is seldom called.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    internal ValueTask ReadBarrierForKeysAsync<T>(T request, Func<T, IReadOnlyList<KeyRange>> listKeys, CancellationToken cancellationToken) =>
        PrepareReadAsync(ReadOptions.Default, request, listKeys, cancellationToken);

    /// <summary>Lists a lease's keys in order, from this member's state. The list may be stale unless a read barrier precedes the call.</summary>
    internal IReadOnlyList<ReadOnlyMemory<byte>> ListLocalKeysOfLease(long id) => _reader.Read(snapshot => snapshot.KeysOfLease(id));

    /// <summary>Runs <see cref="WaitQueueScanner"/> on this member's state, which may be stale unless a read barrier precedes the call.</summary>
    internal List<ScannedWaitQueue> ScanLocalWaitQueues(
        byte[] afterName, byte[] searchText, int namesMax, Func<ReadOnlyMemory<byte>, bool> isListed) =>
        _reader.Read(snapshot => WaitQueueScanner.ReadPage(snapshot, afterName, searchText, namesMax, isListed));

    private static List<KeyRange> ListObservedKeys(Transaction transaction) => ObservedKeyRanges.Of(Operation.Nested(transaction));

    private ValueTask PrepareReadAsync(ReadOptions readOptions, CancellationToken cancellationToken) =>
        PrepareReadAsync(readOptions, 0, static _ => null, cancellationToken);

    private ValueTask PrepareReadAsync(ReadOptions readOptions, KeyRange range, CancellationToken cancellationToken) =>
        PrepareReadAsync(readOptions, range, static range => [range], cancellationToken);

    // The keys are listed only while the gate is closed, so that other reads allocate nothing. Null means all keys.
    private ValueTask PrepareReadAsync<T>(
        ReadOptions readOptions, T request, Func<T, IReadOnlyList<KeyRange>?> listKeys, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        ExpiredKeySweepGate sweepGate = _components.Leases.SweepGate;
        if (!readOptions.Serializable)
            return sweepGate.IsOpen ? _node.ReadBarrierAsync(cancellationToken) : sweepGate.ReadBarrierAsync(listKeys(request), cancellationToken);
        return sweepGate.MustDelayLocalRead() ? sweepGate.WaitIfSoleVoterAsync(listKeys(request), cancellationToken) : ValueTask.CompletedTask;
    }

    private IAsyncEnumerable<WatchBatch> WatchOpenStoreAsync(KeyRange range, WatchOptions watchOptions, CancellationToken cancellationToken) =>
        new ChangeFeed(Watches, _machine.RevisionSignal, _node.Time, range, watchOptions).FollowAsync(cancellationToken);

    // Does not use InPlace: the caller's code runs after an await in an iterator, and must not run on the library's threads.
    private async IAsyncEnumerable<WatchBatch> WatchAfterOpenAsync(
        KeyRange range, WatchOptions watchOptions, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await _node.OpenOnDemandAsync().OrCanceled(cancellationToken).ConfigureAwait(false);
        // Start at the revision at which the store opened, because other callers that waited for it may have written already.
        WatchOptions optionsWithStartRevision = watchOptions.WithStartRevisionIfUnset(_node.RevisionAtOpen + 1);
        await foreach (WatchBatch batch in WatchOpenStoreAsync(range, optionsWithStartRevision, cancellationToken).ConfigureAwait(false))
            yield return batch;
    }

    private ValueTask<TransactionResult> ProposeTransactionAsync(Operation transaction, CancellationToken cancellationToken) =>
        _reader.ThrowIfValueDropped(
        transaction,
        transaction.HasTimeToLive
            ? _components.ExpiringWrites.RunAsync<TransactionResult>(transaction, cancellationToken)
            : _proposer.RunAsync<TransactionResult>(new OperationCommand(transaction), cancellationToken));

    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    private async ValueTask<PutResult> DeclareCacheAndPutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options, CancellationToken token)
    {
        LazyWriteKeys keys = options is { Lease: not 0 } ? default : CommandKeyLister.OfRange(KeyRange.SingleWithoutCopy(key));
        using AdmissionTicket ticket = await WriteQueues.AdmitAsync(key.Length + value.Length, keys, token).InPlace();
        ticket.ShareWithLaterSteps();
        try
        {
            // An earlier put may have declared the prefix during the wait.
            if (_cachePrefixes.FindUndeclaredPrefix(key, value, options) is { } prefix)
            {
                await WriteQueues.Timeout.DeadlineOf(ticket)
                    .WithDeadline(DropOldValuesAsync(prefix, DeclaredCachePrefixTracker.CacheEntryFirstByte, token)).InPlace();
                _cachePrefixes.MarkDeclared(prefix);
            }
        }
        catch (RaftKvException formatError) when (formatError.Error == RaftKvError.FormatNotActive)
        {
            // The next cache put retries the declaration.
        }
        return await ProposePutAsync(key, value, options, token).InPlace();
    }

    private ValueTask<PutResult> ProposePutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options, CancellationToken token) => options?.TimeToLive is null
        ? _proposer.RunAsync<PutResult>(PutCommand.Rent(key, value, options), token)
        : _components.ExpiringWrites.RunAsync<PutResult>(Operation.Put(key, value, options), token);
}
