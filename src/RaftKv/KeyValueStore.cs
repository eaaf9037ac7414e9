using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
using RaftKv.Backups;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Diagnostics;
using RaftKv.Housekeeping;
using RaftKv.Images;
using RaftKv.Leases;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Objects;
using RaftKv.Operations;
using RaftKv.Raft;
using RaftKv.Records;
using RaftKv.Storage.Mvcc;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv;

/// <summary>
/// One member of a replicated, linearizable key-value store, inside this process. Every member takes every request. All members
/// of the class may be called from any thread.
/// </summary>
/// <remarks>
/// A write returns once it is on the disks of a majority and applied here. What fails in passing is tried again until
/// <see cref="KeyValueStoreOptions.RequestTimeout"/>, and a write is applied once all the same. What the calls throw:
/// <see cref="InvalidRequestException"/> for a request that can never succeed, <see cref="RaftKvException"/> when it failed, with the answer to
/// whether a write happened, <see cref="CompactedException"/> and <see cref="FutureRevisionException"/> for revisions that are not there.
/// Cancelling a write ends the wait; the write may still happen.
/// </remarks>
public sealed class KeyValueStore : IKeyValueStore, IAsyncDisposable
{
    private readonly IRaftNode _node;
    private readonly KeyValueStateMachine _machine;
    private readonly RequestRules _rules;
    private readonly StoreReader _reader;
    private readonly TimeProvider _time;
    private readonly TimeSpan _stopTimeout;
    private long _closingSince;
    private readonly StoreProposer _proposer;
    private readonly CacheDeclarations _caches = new(TimeProvider.System);
    private readonly StoreLeases _leases;
    private readonly ExpiringWrites _expiring;
    private readonly StoreKeeper _keeper;
    private readonly BackupKeeper? _backups;
    private readonly LeaderEvents _leaderEvents;
    private readonly ObjectHub _objects;

    private KeyValueStore(IRaftNode node, KeyValueStateMachine machine, KeyValueStoreOptions options)
    {
        _node = node;
        _machine = machine;
        _rules = new RequestRules(options.KeyBytesMax, options.RequestBytesMax, options.TransactionOperationsMax);
        _reader = new StoreReader(machine, node);
        (_time, _stopTimeout) = (options.MemberTime, options.StopTimeout);
        machine.IsGivenUp = IsClosingTooLong;
        Memory = options.DivideMemory();
        // An answer is there twice: as pairs, and encoded.
        machine.AnswerBytesMax = Memory.AnswerBytes / 2;
        StoreGuard guard = new(machine, options.StoreBytesMax);
        _proposer = new StoreProposer(node, _rules, guard, options.RequestTimeout, Memory.RequestBytes);
        Alarms = new StoreAlarms(node, machine, _proposer);
        History = new HistorySize(node, _reader, options);
        Records = new StoreRecords(_reader, _proposer);
        if (options.Backup is { } backup)
            _backups = new BackupKeeper(node, machine, _reader, Records, new BackupSettings(options, backup));
        _keeper = new StoreKeeper(node, machine, guard, _proposer, History, options)
        {
            AllowCompaction = _backups is null ? null : _backups.AllowCompaction,
        };
        GivenLeaseTime = options.LeaseTimeProvider ?? (options.TimeProvider == TimeProvider.System || HasOneThread ? null : options.TimeProvider);
        _leases = new StoreLeases(node, machine, _reader, _proposer, options.RequestTimeout, GivenLeaseTime);
        _expiring = new ExpiringWrites(_rules, _proposer, new SharedLeases(_leases, GivenLeaseTime ?? node.Time));
        Watches = new WatchHub(_reader, machine.Signal, Memory, node.Time, machine.Waiting);
        (machine.Signal.Restarted, machine.Signal.Closed) = (Watches.Restart, Watches.End);
        (machine.Compacting, _keeper.FoundWitness) = (Watches.ReadBeforeCompaction, Watches.Interrupt);
        MemberInspector inspector = new(node, machine, _reader, options, AddFacts, () => BackupStatus);
        Diagnostics = new StoreDiagnostics(node, options.ClusterId, inspector);
        _objects = new ObjectHub(HostObjects(options));
        ReplicatedObjects = new ObjectOperations(_objects);
        node.ReceiveDatagrams(Hear);
        _leaderEvents = new LeaderEvents(this);
        Operations = new StoreOperations(options.ClusterId, () => Status, () => Members, Alarms);
        if (options.ServesOperators)
            node.ServeOperators(new OperatorService(this, () => StoreCopy.Begin(machine, _reader), StoreLog.Of(options)).Serve);
        Completion = FollowNodeAsync();
        // Observed here, so that a failure that nobody awaits raises no UnobservedTaskException.
        _ = Completion.ContinueWith(
            static ended => ended.Exception, default, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
    }

    /// <summary>Completes when the store has been closed; fails with the reason when the member could not go on.</summary>
    public Task Completion { get; }

    // A simulated member is closed as well when its process is killed.
    private bool KeepsStateAtEnd { get; init; }

    private StoreMetrics? Metrics { get; set; }

    internal WatchHub Watches { get; }

    internal HistorySize History { get; }

    internal BackupKeeper? Backups => _backups;

    internal ObjectHost Objects => _objects.Host;

    /// <summary>The clock that the member goes by.</summary>
    internal TimeProvider Time => _node.Time;

    /// <summary>The application's clock for leases, which a test may advance; null when they go by <see cref="Time"/>.</summary>
    internal TimeProvider? GivenLeaseTime { get; }

    /// <summary>Whether all runs on one thread, as in a simulation.</summary>
    internal bool HasOneThread => _machine.Waiting == TaskCreationOptions.None;

    /// <summary>Lists up to so many leases of this process's locks and their like; null before the first.</summary>
    internal Func<int, long[]>? HeldLeases { get; set; }

    /// <summary>Draws a number that nobody else has drawn or will.</summary>
    internal long DrawNumber() => _node.DrawNumber();

    /// <summary>The longest key that this store takes, in bytes.</summary>
    /// <value><see cref="KeyValueStoreOptions.KeyBytesMax"/>.</value>
    public int KeyBytesMax => _rules.KeyBytesMax;

    /// <summary>How this member divides its memory.</summary>
    public StoreMemory Memory { get; }

    /// <summary>Leases, with which keys end.</summary>
    public ILeases Leases => _leases;

    /// <summary>The cluster's alarms, which forbid puts while they are on.</summary>
    public StoreAlarms Alarms { get; }

    /// <summary>Small named values beside the keys, for layers above the store.</summary>
    public StoreRecords Records { get; }

    /// <summary>How the cluster's backups are, from this member's own state; null without <see cref="KeyValueStoreOptions.Backup"/>.</summary>
    public BackupStatus? BackupStatus => _backups?.Status;

    /// <summary>What operators ask of this member, by whichever tool.</summary>
    public StoreOperations Operations { get; }

    /// <summary>Shows the state and the log of replicated objects to operators, and skips a command that stops one.</summary>
    public ObjectOperations ReplicatedObjects { get; }

    /// <summary>Facts about all members, for <c>raftkv doctor</c> and the console.</summary>
    public StoreDiagnostics Diagnostics { get; }

    /// <summary>The leader known here, or null.</summary>
    public NodeId? Leader => _node.Leader;

    /// <summary>Who belongs to the cluster, and changing that.</summary>
    public ClusterMembers Members => _node.Members;

    /// <summary>This member's view of itself and of its cluster, at most a tick old.</summary>
    public KeyValueStoreStatus Status
    {
        get
        {
            RaftNodeStatus status = _node.Status;
            MvccStore? store = _machine.Store;
            return new KeyValueStoreStatus
            {
                NodeId = status.NodeId,
                Role = status.Raft.Role,
                Term = status.Raft.Term,
                Leader = _node.Leader,
                Committed = status.Raft.Commit,
                Applied = status.Applied,
                Revision = _machine.Signal.Revision,
                CompactedRevision = store?.CompactedRevision ?? 0,
                StoreBytes = store?.FileBytes ?? 0,
                StoreBytesUsed = store?.UsedBytes ?? 0,
                HistoryWarning = History.Warning,
                IsRebuilding = status.IsRebuilding,
                NotReadyReason = status.NotReadyReason,
                Health = status.Health,
                Conflict = (_node as OpeningNode)?.Conflict ?? (_node as RaftNode)?.Conflict,
                Fault = status.StopReason,
            };
        }
    }

    /// <summary>Opens a member's directory and starts it. A directory alone makes a store of one member.</summary>
    /// <param name="options">How the store is set up.</param>
    /// <param name="cancellationToken">Gives up opening.</param>
    /// <remarks>
    /// The store then holds what this member had when it was closed, whether or not others run: reads that are
    /// <see cref="ReadOptions.Serializable"/> find it, and a watch without a revision begins after it. After a crash the last writes may be
    /// missing there until a leader is heard of; a sole member has them all.
    /// </remarks>
    /// <exception cref="RaftKvException">The store cannot be opened; the message says why, one sentence for each mistake.</exception>
    public static async Task<KeyValueStore> OpenAsync(KeyValueStoreOptions options, CancellationToken cancellationToken = default)
    {
        Require(options);
        // A store that is only prepared does nothing of its own, such as ending leases, while it is being restored.
        KeyValueStore store = options.Restore is null ? await StartAsync(options, cancellationToken).InPlace() : Prepare(options);
        try
        {
            await (store._node is RaftNode node
                ? Recovery.CompleteAsync(node, store._machine, options, cancellationToken)
                : store.StartAsync(cancellationToken)).InPlace();
            return store;
        }
        catch
        {
            await store.DisposeAsync().InPlace();
            throw;
        }
    }

    /// <summary>
    /// Makes a store that is yet to be opened, by <see cref="StartAsync(CancellationToken)"/>, and can be handed out before. What is asked of it
    /// meanwhile waits until it is open.
    /// </summary>
    /// <param name="options">How the store is set up.</param>
    /// <remarks>
    /// A request waits for <see cref="KeyValueStoreOptions.RequestTimeout"/> at most and then fails with <see cref="RaftKvError.NotOpen"/> and the
    /// reason; a watch waits for as long as it takes. <see cref="Status"/> shows the reason as <see cref="KeyValueStoreStatus.Fault"/>.
    /// </remarks>
    /// <exception cref="RaftKvException">The options are wrong; the message has one sentence for each mistake.</exception>
    public static KeyValueStore Prepare(KeyValueStoreOptions options) => Prepare(options, opensOnDemand: false);

    /// <inheritdoc cref="Prepare(KeyValueStoreOptions)"/>
    /// <param name="options">How the store is set up.</param>
    /// <param name="opensOnDemand">Whether the first request begins to open it, if nobody has before.</param>
    public static KeyValueStore Prepare(KeyValueStoreOptions options, bool opensOnDemand)
    {
        Require(options);
        KeyValueStateMachine machine = new(KeyValueStateMachine.StoreOptions(options));
        OpeningNode node = new(options, machine, opensOnDemand);
        KeyValueStore store = new(node, machine, options) { KeepsStateAtEnd = true };
        node.Opened = () => store.Measure(options, node.Status.NodeId);
        return store;
    }

    /// <summary>Opens a store that was prepared, as <see cref="OpenAsync"/> does. On one that is open it does nothing.</summary>
    /// <param name="cancellationToken">Gives up opening.</param>
    /// <exception cref="RaftKvException">The store cannot be opened; the message says why. It may be tried again.</exception>
    public async Task StartAsync(CancellationToken cancellationToken = default)
    {
        if (_node is OpeningNode opening)
            await opening.OpenAsync(cancellationToken).InPlace();
    }

    private void Measure(KeyValueStoreOptions options, NodeId self) =>
        Metrics = new StoreMetrics(_machine, Watches, () => _leases.Expired, () => BackupStatus, options, self);

    private ObjectHost HostObjects(KeyValueStoreOptions options) => new()
    {
        Node = _node,
        Reader = _reader,
        Proposer = _proposer,
        Signal = _machine.Signal,
        Waiting = _machine.Waiting,
        RequestTimeout = options.RequestTimeout,
        Logger = StoreLog.Of(options),
        KeepsOldValues = options.Backup is not null,
        UntilOpenAsync = () => (_node as OpeningNode)?.DemandAsync() ?? Task.CompletedTask,
        StoreBytesUsed = () => _machine.Store.UsedBytes,
        QuotaBytes = StoreGuard.QuotaOf(options.StoreBytesMax),
        LimitHistoryAsync = LimitHistoryOfObjectsAsync,
    };

    private async ValueTask<PutResult> DeclareCacheAndPutAsync(
        ReadOnlyMemory<byte> prefix, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options, CancellationToken token)
    {
        try
        {
            await DropOldValuesAsync(prefix, CacheDeclarations.Mark, token).InPlace();
            _caches.Declared(prefix);
        }
        catch (RaftKvException upgrading) when (upgrading.Error == RaftKvError.FormatNotActive)
        {
            // The next entry tries again.
        }
        return await ProposePutAsync(key, value, options, token).InPlace();
    }

    private ValueTask<PutResult> ProposePutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options, CancellationToken token) => options?.TimeToLive is null
        ? _proposer.RunAsync(PutCommand.Of(key, value, options), token)
        : _expiring.RunAsync<PutResult>(Operation.Put(key, value, options), token);

    private async Task LimitHistoryOfObjectsAsync(long usedBytes)
    {
        await DropOldValuesAsync(KeyRange.Bytes(ObjectKeys.Root), ObjectValue.Transient).InPlace();
        if (History.BoundForObjects(usedBytes) is { } bound)
            await Records.ChangeAsync([bound]).InPlace();
    }

    private static void Require(KeyValueStoreOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        string mistakes = string.Join(' ', options.Mistakes());
        if (mistakes.Length > 0)
            throw new RaftKvException(mistakes, WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
    }

    private static async Task<KeyValueStore> StartAsync(KeyValueStoreOptions options, CancellationToken cancellationToken)
    {
        KeyValueStateMachine? machine = null;
        MvccOptions storeOptions = KeyValueStateMachine.StoreOptions(options);
        try
        {
            RaftNode node = await RaftNode.StartAsync(
                options.ForNode(),
                directory => machine = new KeyValueStateMachine(directory, storeOptions),
                cancellationToken).InPlace();
            KeyValueStore store = new(node, machine!, options) { KeepsStateAtEnd = true };
            store.Measure(options, node.NodeId);
            return store;
        }
        catch
        {
            machine?.Dispose();
            throw;
        }
    }

    /// <summary>Makes a store of a node that runs already, a simulated one for example, and of the machine that the node feeds.</summary>
    /// <param name="node">The node; disposing of the store stops it.</param>
    /// <param name="machine">The machine; closed with the store.</param>
    /// <param name="options">Only the limits of requests, their time and what bounds the store and its history count; the rest is the node's.</param>
    public static KeyValueStore Over(IRaftNode node, KeyValueStateMachine machine, KeyValueStoreOptions options)
    {
        ArgumentNullException.ThrowIfNull(node);
        ArgumentNullException.ThrowIfNull(machine);
        ArgumentNullException.ThrowIfNull(options);
        return new KeyValueStore(node, machine, options);
    }

    /// <summary>Stores a value under a key.</summary>
    public ValueTask<PutResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options = null, CancellationToken cancellationToken = default) =>
        _caches.Due(key, value, options) is { } prefix
            ? DeclareCacheAndPutAsync(prefix, key, value, options, cancellationToken)
            : ProposePutAsync(key, value, options, cancellationToken);

    /// <summary>Stores a value under a key, both in UTF-8.</summary>
    public ValueTask<PutResult> PutAsync(
        string key, string value, PutOptions? options = null, CancellationToken cancellationToken = default) =>
        PutAsync(KeyRange.Bytes(key), KeyRange.Bytes(value), options, cancellationToken);

    /// <summary>Waits until this member has every write that was acknowledged before the call. Serializable reads after it see them all.</summary>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>The revision that this member has reached.</returns>
    /// <exception cref="RaftKvException">No leader confirmed it in time, or the member has stopped.</exception>
    [AsyncMethodBuilder(typeof(ReplyBuilder<>))]
    public async ValueTask<long> ReadBarrierAsync(CancellationToken cancellationToken = default)
    {
        await FreshenAsync(ReadOptions.Default, cancellationToken).InPlace();
        return _machine.Signal.Revision;
    }

    /// <summary>Reads one key; null when it is not there.</summary>
    [AsyncMethodBuilder(typeof(ReplyBuilder<>))]
    public async ValueTask<KeyValue?> GetAsync(
        ReadOnlyMemory<byte> key, ReadOptions? options = null, CancellationToken cancellationToken = default)
    {
        ReadOptions read = options ?? ReadOptions.Default;
        if (read.Revision != 0)
        {
            RangeOptions one = new() { Serializable = read.Serializable, Revision = read.Revision };
            RangeResult found = await RangeAsync(KeyRange.Single(key), one, cancellationToken).InPlace();
            return found.Items.Count == 0 ? null : found.Items[0];
        }
        _rules.CheckKey(key);
        ValueTask fresh = FreshenAsync(read, cancellationToken);
        bool waits = !fresh.IsCompleted;
        // The caller may use its memory again once the call has returned. A short key is kept with the method's own state.
        ShortKey kept = default;
        int length = key.Length;
        if (waits && length > ShortKey.BytesMax)
            key = key.ToArray();
        else
            kept.Take(key.Span);
        await fresh.InPlace();
        if (waits && !_machine.FitsCache)
            await new ReadThread(_node, cancellationToken);
        return length > ShortKey.BytesMax ? _reader.Get(key.Span) : _reader.Get(kept[..length]);
    }

    /// <summary>Reads one key, in UTF-8; null when it is not there.</summary>
    public ValueTask<KeyValue?> GetAsync(string key, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        GetAsync(KeyRange.Bytes(key), options, cancellationToken);

    /// <summary>Reads a range at once, up to the limit. For ranges that may be large see <see cref="EnumerateAsync"/>.</summary>
    public async ValueTask<RangeResult> RangeAsync(
        KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default)
    {
        RangeOptions read = options ?? RangeOptions.Default;
        _rules.CheckRange(range);
        RequestRules.CheckOptions(read);
        ValueTask fresh = FreshenAsync(read, cancellationToken);
        bool isShort = range.IsSingle && read.Revision == 0 && _machine is { IsOpen: true, FitsCache: true };
        await (isShort ? fresh : ReadThread.AfterAsync(fresh, _node, cancellationToken)).InPlace();
        return _reader.Range(range, read);
    }

    /// <summary>Opens a range for reading in parts of a given size, all of one moment, whatever is written or compacted meanwhile.</summary>
    /// <param name="range">The keys.</param>
    /// <param name="options">What of them; in the order of keys.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="InvalidRequestException">Another order was asked for.</exception>
    public async ValueTask<RangeReader> OpenRangeAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default)
    {
        RangeOptions read = options ?? RangeOptions.Default;
        _rules.CheckRange(range);
        RequestRules.CheckOptions(read);
        if (read.IsSorted)
            throw new InvalidRequestException(RequestError.Contradiction, "A range is read in parts in the order of its keys only.");
        await FreshenAsync(read, cancellationToken).InPlace();
        return _reader.Use(store => new RangeReader(_reader, store, range, read));
    }

    /// <summary>Reads a range page by page. All pages show one revision, the one that was newest at the first.</summary>
    /// <exception cref="CompactedException">That revision was compacted while pages were being read.</exception>
    public async IAsyncEnumerable<KeyValue> EnumerateAsync(
        KeyRange range, RangeOptions? options = null, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        RangeOptions read = options ?? RangeOptions.Default;
        _rules.CheckRange(range);
        RequestRules.CheckPages(read);
        // Not in place: what follows in an iterator is the caller's code.
        await FreshenAsync(read, cancellationToken).ConfigureAwait(false);
        long left = read.Limit == 0 ? long.MaxValue : read.Limit;
        long revision = read.Revision;
        for (KeyRange? rest = range; rest is not null && left > 0;)
        {
            int size = read.IsBounded ? read.PageSize : (int)Math.Min(left, read.PageSize);
            RangeResult page = _reader.Page(rest, revision, size, read.KeysOnly);
            revision = revision <= 0 ? page.Revision : revision;
            foreach (KeyValue pair in page.Items)
            {
                if (!read.Keeps(pair))
                    continue;
                yield return pair;
                if (--left == 0)
                    yield break;
            }
            rest = page.More ? rest.After(page.Items[^1].Key) : null;
            cancellationToken.ThrowIfCancellationRequested();
        }
    }

    /// <summary>Counts the keys of a range.</summary>
    public async ValueTask<long> CountAsync(KeyRange range, ReadOptions? options = null, CancellationToken cancellationToken = default)
    {
        ReadOptions read = options ?? ReadOptions.Default;
        _rules.CheckRange(range);
        await ReadThread.AfterAsync(FreshenAsync(read, cancellationToken), _node, cancellationToken).InPlace();
        return _reader.Count(range, read.Revision);
    }

    /// <summary>Deletes every key of a range, at one revision.</summary>
    /// <remarks>
    /// Nobody ever sees a part of it. Writes that come later, and reads that ask the leader, wait until it is applied, which takes time for each
    /// key: where they should not, delete hundreds of thousands of keys in several ranges.
    /// </remarks>
    public async ValueTask<DeleteResult> DeleteAsync(
        KeyRange range, DeleteOptions? options = null, CancellationToken cancellationToken = default)
    {
        _rules.CheckRange(range);
        OperationCommand command = new(Operation.Delete(range, options));
        return (DeleteResult)(await _proposer.RunAsync(command, cancellationToken).InPlace()).Operation!;
    }

    /// <summary>Deletes one key, in UTF-8.</summary>
    public ValueTask<DeleteResult> DeleteAsync(string key, DeleteOptions? options = null, CancellationToken cancellationToken = default) =>
        DeleteAsync(KeyRange.Single(key), options, cancellationToken);

    /// <summary>Runs a transaction: conditions and the operations of one branch, atomically. One that only reads is not logged.</summary>
    public ValueTask<TransactionResult> TransactAsync(Transaction transaction, CancellationToken cancellationToken = default) =>
        transaction is null or { IsReadOnly: true }
            ? ReadAsync(transaction!, serializable: false, cancellationToken)
            : transaction.HasTimeToLive ? _expiring.RunAsync<TransactionResult>(Operation.Nested(transaction), cancellationToken)
            : _proposer.RunAsync<TransactionResult>(Operation.Nested(transaction), cancellationToken);

    /// <summary>For servers in front of the store: opens a session for a remote caller, for <see cref="WriteOnceAsync"/> at any member.</summary>
    /// <returns>Its number, which nobody can guess. There is no closing: the session that has not written for longest is forgotten.</returns>
    /// <exception cref="RaftKvException">It was not opened in time.</exception>
    [EditorBrowsable(EditorBrowsableState.Advanced)]
    public ValueTask<long> OpenWriteSessionAsync(CancellationToken cancellationToken = default) => _proposer.OpenSessionAsync(cancellationToken);

    /// <summary>For servers in front of the store: runs a remote caller's write once, however often and at whichever members it is given.</summary>
    /// <param name="operation">A put, a deletion or a transaction; the same each time.</param>
    /// <param name="id">Tells it from all other writes.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>
    /// What it did when it ran. Null when it was not run now, because the session was forgotten or the write is so large that it has no room for
    /// its id. Whether it ran earlier is then unknown.
    /// </returns>
    /// <exception cref="InvalidRequestException">It breaks a limit; nothing was done.</exception>
    /// <exception cref="RaftKvException">As for any write, of this attempt; or a later write has had its slot.</exception>
    [EditorBrowsable(EditorBrowsableState.Advanced)]
    public ValueTask<OperationResult?> WriteOnceAsync(Operation operation, WriteId id, CancellationToken cancellationToken = default) =>
        _proposer.RunOnceAsync(operation, id, cancellationToken);

    /// <summary>For servers in front of the store: revokes a lease as <see cref="ILeases.RevokeAsync"/> does.</summary>
    /// <param name="id">The lease.</param>
    /// <param name="cancellationToken">Ends the wait; the lease may still be revoked.</param>
    /// <returns>The revision that deleted the lease's keys, or the store's revision at that moment if it had none.</returns>
    [EditorBrowsable(EditorBrowsableState.Advanced)]
    public async ValueTask<long> RevokeLeaseAsync(long id, CancellationToken cancellationToken = default) =>
        (await _proposer.RunAsync(new RevokeLeaseCommand(id), cancellationToken).InPlace()).Revision;

    /// <summary>Runs a transaction that only reads, all of it at one revision.</summary>
    /// <param name="transaction">The transaction.</param>
    /// <param name="serializable">Whether this member answers from what it has, possibly stale, and also without a leader.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="InvalidRequestException">It could write, or breaks a limit; nothing was done.</exception>
    public async ValueTask<TransactionResult> ReadAsync(Transaction transaction, bool serializable, CancellationToken cancellationToken = default) =>
        (await TryReadAsync(transaction, serializable, long.MaxValue, cancellationToken).InPlace())!;

    /// <summary>Runs a transaction that only reads, unless its answer would take more than some memory.</summary>
    /// <param name="transaction">The transaction.</param>
    /// <param name="serializable">Whether this member answers from what it has, possibly stale, and also without a leader.</param>
    /// <param name="answerBytesMax">The most for keys and values, and 64 bytes for each pair.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>The answer; null when it is larger.</returns>
    /// <exception cref="InvalidRequestException">It could write, or breaks a limit; nothing was done.</exception>
    public async ValueTask<TransactionResult?> TryReadAsync(
        Transaction transaction, bool serializable, long answerBytesMax, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(answerBytesMax);
        _rules.CheckTransaction(transaction);
        if (!transaction.IsReadOnly)
            throw new InvalidRequestException(RequestError.Contradiction, "The transaction could write: run it with TransactAsync.");
        if (serializable)
            await FreshenAsync(new ReadOptions { Serializable = true }, cancellationToken).InPlace();
        else
            await _reader.BarrierAsync(cancellationToken).InPlace();
        StoreResult result = _reader.Read(snapshot => OperationRunner.Read(snapshot, transaction, answerBytesMax));
        return result.Status == StoreStatus.AnswerTooLarge ? null : (TransactionResult)StoreProposer.Accept(result).Operation!;
    }

    /// <inheritdoc cref="StoreProposer.CommitAsync"/>
    internal ValueTask CommitAsync(Transaction transaction) => _proposer.CommitAsync(new OperationCommand(Operation.Nested(transaction)));

    /// <summary>
    /// Delivers every change of a range from a revision on, in order, each exactly once, for as long as the caller enumerates.
    /// </summary>
    /// <remarks>
    /// The changes are read from this member's own history, which may be behind the leader's, once for all watches that are up to date. A
    /// watch goes on by itself when another member leads, and when this member's state was replaced or rebuilt. After an exception or a restart
    /// it is resumed, here or on any member, from the last <see cref="WatchBatch.Revision"/> plus one.
    /// </remarks>
    /// <exception cref="CompactedException">
    /// The history does not reach back to the next revision: read the range at <see cref="CompactedException.CompactedRevision"/> or newer, and watch
    /// from the revision after that.
    /// </exception>
    public IAsyncEnumerable<WatchBatch> WatchAsync(
        KeyRange range, WatchOptions? options = null, CancellationToken cancellationToken = default)
    {
        WatchOptions watch = options ?? WatchOptions.Default;
        _rules.CheckRange(range);
        RequestRules.CheckBatchBytes(watch.BatchBytesMax);
        return _node is OpeningNode { IsOpen: false } opening
            ? WatchOnceOpenAsync(opening, range, watch, cancellationToken)
            : new ChangeFeed(Watches, _machine.Signal, _node.Time, range, watch).FollowAsync(cancellationToken);
    }

    // What follows an await in an iterator is the caller's code, which must not run on the library's threads.
    private async IAsyncEnumerable<WatchBatch> WatchOnceOpenAsync(
        OpeningNode opening, KeyRange range, WatchOptions watch, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await opening.DemandAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
        // Others who waited may have written meanwhile.
        WatchOptions since = watch.Since(opening.FirstRevision + 1);
        await foreach (WatchBatch batch in WatchAsync(range, since, cancellationToken).ConfigureAwait(false))
            yield return batch;
    }

    /// <summary>Opens a set of watches for a consumer of many, who would need a task for each with <see cref="WatchAsync"/>.</summary>
    /// <exception cref="RaftKvException">The store is not open yet (<see cref="Prepare(KeyValueStoreOptions)"/>).</exception>
    public WatchSet OpenWatches() => _node is OpeningNode { IsOpen: false }
        ? throw _node.Status.StopReason!
        : new WatchSet(Watches, _rules, _machine.Signal, _node.Time, _machine.Waiting);

    /// <summary>Starts this member's replica of an object whose state and commands are JSON. Calls wait until it has loaded the state.</summary>
    /// <typeparam name="TState">The state.</typeparam>
    /// <typeparam name="TContext">
    /// A generated context with the state and all commands. A command is stored under its name there, which
    /// <see cref="JsonSerializableAttribute.TypeInfoPropertyName"/> keeps when its type is renamed.
    /// </typeparam>
    /// <param name="name">What all replicas know the object by: up to 64 letters of ASCII, digits, '-', '_' and '.'.</param>
    /// <exception cref="ArgumentException">The name is none, or JSON would leave out a member of the state or of a command.</exception>
    public ReplicatedObject<TState> OpenObject<TState, [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] TContext>(
        string name)
        where TState : class, new()
        where TContext : JsonSerializerContext => new(_objects, name, new JsonCodec<TState>(JsonContract<TState>.Of(typeof(TContext))));

    /// <summary>Starts this member's replica of an object with a serializer of its own. Calls wait until it has loaded the state.</summary>
    /// <typeparam name="TState">The state.</typeparam>
    /// <param name="name">What all replicas know the object by: up to 64 letters of ASCII, digits, '-', '_' and '.'.</param>
    /// <param name="serializer">Writes and reads the state and the commands.</param>
    /// <exception cref="ArgumentException">The name is none.</exception>
    public ReplicatedObject<TState> OpenObject<TState>(string name, IObjectSerializer<TState> serializer)
        where TState : class, new()
    {
        ArgumentNullException.ThrowIfNull(serializer);
        return new ReplicatedObject<TState>(_objects, name, new CustomCodec<TState>(serializer));
    }

    /// <summary>Gives up the history before a revision, on all members. The revision itself stays readable.</summary>
    /// <exception cref="CompactedException">That much was compacted before.</exception>
    public async ValueTask CompactAsync(long revision, CancellationToken cancellationToken = default) =>
        await _proposer.RunAsync(new CompactCommand(revision), cancellationToken).InPlace();

    /// <summary>
    /// Declares for the whole cluster, and for good, that some values are of no use once they were replaced or deleted, as in a cache. They take no
    /// space in the history then. All other values stay there.
    /// </summary>
    /// <param name="keyPrefix">What their keys begin with; not empty.</param>
    /// <param name="valuePrefix">What they begin with themselves; default empty, for all values of those keys.</param>
    /// <param name="cancellationToken">Ends the wait; it may still happen.</param>
    /// <remarks>
    /// Revisions, leases and transactions work as for any key, and each change leaves its key and some thirty bytes in the history. But such a
    /// version is empty once it was replaced or deleted: in reads of the past, and for watches that come to it after that. It takes effect once all
    /// members run a version that knows it.
    /// </remarks>
    public async ValueTask DropOldValuesAsync(
        ReadOnlyMemory<byte> keyPrefix, ReadOnlyMemory<byte> valuePrefix = default, CancellationToken cancellationToken = default)
    {
        _rules.CheckKey(keyPrefix);
        RecordChange declaration = TransientRecords.Add(keyPrefix, valuePrefix);
        if (await Records.GetAsync(declaration.Name, serializable: false, cancellationToken).InPlace() is null)
            await Records.ChangeAsync([declaration], cancellationToken).InPlace();
    }

    /// <summary>Hands leadership to another member; see <see cref="RaftNode.TransferLeadershipAsync"/>. Only the leader can.</summary>
    /// <param name="target">The member that is to lead; null, the default, for the one that holds most of the log.</param>
    /// <param name="cancellationToken">Ends the wait with <see cref="OperationCanceledException"/>; it may still happen.</param>
    /// <returns>The member that leads now.</returns>
    public Task<NodeId> TransferLeadershipAsync(NodeId? target = null, CancellationToken cancellationToken = default) =>
        _node.TransferLeadershipAsync(target, cancellationToken);

    /// <summary>A fingerprint of the history up to a revision; equal on all members that have reached it.</summary>
    /// <param name="revision">The revision; 0 for the newest one here.</param>
    public uint Hash(long revision = 0) => _reader.Hash(revision, Memory.AnswerBytes);

    /// <summary>
    /// Writes a backup of the whole store, history included, beside reads and writes; <see cref="StoreRecovery.Restore"/> makes a
    /// cluster of it.
    /// </summary>
    /// <param name="destination">Receives the backup; written forward only. What was written before an exception is no backup.</param>
    /// <param name="serializable">
    /// Whether the backup is of what this member has, possibly stale, even without a leader; default false: it includes everything that was
    /// acknowledged anywhere before the call.
    /// </param>
    /// <param name="cancellationToken">Gives up.</param>
    /// <returns>What the backup holds.</returns>
    /// <remarks>It begins with a checkpoint of the member's store; space that is freed meanwhile is given back after the backup.</remarks>
    /// <exception cref="RaftKvException">
    /// <see cref="RaftKvError.Busy"/>: the store was replaced by another member's meanwhile; take the backup anew.
    /// </exception>
    public async Task<BackupResult> BackupAsync(
        Stream destination, bool serializable = false, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(destination);
        await FreshenAsync(new ReadOptions { Serializable = serializable }, cancellationToken).InPlace();
        using StoreCopy copy = await Task.Run(() => StoreCopy.Begin(_machine, _reader), cancellationToken).ConfigureAwait(false);
        await copy.WriteAsync(destination, cancellationToken).ConfigureAwait(false);
        return new BackupResult { Revision = copy.Revision, Bytes = copy.Length };
    }

    /// <summary>Opens all that the store holds, for writing it in another system's form.</summary>
    /// <param name="serializable">Whether it is what this member has, possibly stale, even without a leader; default false.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async ValueTask<StoreImage> OpenImageAsync(bool serializable = false, CancellationToken cancellationToken = default)
    {
        await FreshenAsync(new ReadOptions { Serializable = serializable }, cancellationToken).InPlace();
        return _reader.OpenImage();
    }

    /// <summary>Completes with the leader once one is known here.</summary>
    /// <param name="cancellationToken">Ends the wait with <see cref="OperationCanceledException"/>.</param>
    /// <exception cref="RaftKvException">
    /// <see cref="RaftKvError.NoLeader"/>: none was known within <see cref="KeyValueStoreOptions.RequestTimeout"/>; or the member stopped.
    /// </exception>
    public Task<NodeId> WaitForLeaderAsync(CancellationToken cancellationToken = default) => _node.WaitForLeaderAsync(cancellationToken);

    /// <summary>Who leads, then each change of that with its reason; the newest one if several followed each other quickly.</summary>
    /// <param name="cancellationToken">Ends it with <see cref="OperationCanceledException"/>.</param>
    /// <remarks>It ends after <see cref="LeaderChangeReason.MemberStopped"/>.</remarks>
    public async IAsyncEnumerable<LeaderChange> WatchLeaderAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        LeaderChange? last = null;
        while (last is not { Reason: LeaderChangeReason.MemberStopped })
        {
            last = await _node.WaitForLeaderChangeAsync(last, cancellationToken).ConfigureAwait(false);
            yield return last;
        }
    }

    /// <summary>
    /// Raised when another member leads, or none, with the reason, and once for what is so when the first handler is added; one after the other, in
    /// the process's thread pool. Handlers that take long miss what is outdated meanwhile. An exception of a handler ends it for all.
    /// </summary>
    public event EventHandler<LeaderChange> LeaderChanged
    {
        add => _leaderEvents.Add(value);
        remove => _leaderEvents.Remove(value);
    }

    /// <inheritdoc cref="RaftNode.PrepareStopAsync"/>
    /// <remarks>A store that was added with <c>AddRaftKv</c> calls this automatically. It does nothing while the store is not open.</remarks>
    public Task PrepareStopAsync(TimeSpan gracePeriod) =>
        ((_node as OpeningNode)?.Member ?? _node as RaftNode)?.PrepareStopAsync(gracePeriod) ?? Task.CompletedTask;

    /// <summary>
    /// Stops the member: new requests are refused, those under way end, a leader hands over to another member, watches end, what is
    /// queued for the disk is written, files are closed. Then the directory can be opened again.
    /// </summary>
    /// <remarks>
    /// A leader with <see cref="KeyValueStoreOptions.Backup"/> first saves a last backup, for at most half of the stop timeout.
    /// Every request, whether or not it asks the leader, then fails with <see cref="RaftKvError.Stopped"/>. Watches end with
    /// <see cref="ObjectDisposedException"/>.
    /// </remarks>
    public ValueTask DisposeAsync()
    {
        Interlocked.CompareExchange(ref _closingSince, Math.Max(1, _time.GetTimestamp()), 0);
        return new ValueTask(_backups is null || HasOneThread ? _node.StopAsync(CloseMachineAsync) : SaveAndStopAsync(_backups));
    }

    private async Task SaveAndStopAsync(BackupKeeper backups)
    {
        try
        {
            await backups.SaveLastAsync(_stopTimeout / 2).InPlace();
        }
        finally
        {
            await _node.StopAsync(CloseMachineAsync).InPlace();
        }
    }

    // Only once the node has stopped: until then somebody may wait for an answer.
    private bool IsClosingTooLong() => Volatile.Read(ref _closingSince) is not 0 and var since
        && _time.GetElapsedTime(since) >= _stopTimeout && _node.Status.StopReason is not null;

    private async ValueTask CloseMachineAsync()
    {
        _machine.Signal.Close(new ObjectDisposedException(nameof(KeyValueStore)));
        _leases.Dispose();
        _keeper.Dispose();
        _backups?.Dispose();
        Metrics?.Dispose();
        await _machine.Readers.CloseAsync().InPlace();
        _machine.Close(writesState: KeepsStateAtEnd && _node.Status.StopReason is not { Error: not RaftKvError.Stopped });
    }

    private ValueTask FreshenAsync(ReadOptions read, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (!read.Serializable)
            return _node.ReadBarrierAsync(cancellationToken);
        return _node is OpeningNode { IsOpen: false } opening ? opening.UntilOpenAsync(cancellationToken) : ValueTask.CompletedTask;
    }

    private void Hear(NodeId from, ReadOnlyMemory<byte> datagram)
    {
        if (FactsMessage.Is(datagram.Span))
            Diagnostics.Exchange.Hear(from, datagram);
        else if (MemberProbe.Is(datagram.Span))
            _objects.Probe.Hear(from, datagram);
        else
            _leases.Hear(from, datagram);
    }

    private void AddFacts(MemberFacts facts)
    {
        KeyValueStoreStatus status = Status;
        (facts.Revision, facts.CompactedRevision) = (status.Revision, status.CompactedRevision);
        (facts.StoreBytes, facts.StoreBytesUsed) = (status.StoreBytes, status.StoreBytesUsed);
        (facts.HistoryWarning, facts.Conflict) = (status.HistoryWarning, status.Conflict);
        (facts.Objects, facts.ObjectCount) = ReplicatedObjects.Describe();
        facts.Leases = HeldLeases?.Invoke(MemberInspector.ItemsMax) ?? [];
        if (((_node as OpeningNode)?.Member ?? _node as RaftNode)?.GetDiskStatus() is { } disk)
        {
            (facts.Flushes, facts.FlushMilliseconds) = (disk.Flushes, disk.MedianFlushTime.TotalMilliseconds);
            facts.IsShortOfSpace = disk.IsShortOfSpace;
        }
    }

    private async Task FollowNodeAsync()
    {
        if (await _node.Stopped.InPlace() is not { } fault)
            return;
        _machine.Signal.Close(fault);
        _leases.Close(fault);
        throw fault;
    }
}
