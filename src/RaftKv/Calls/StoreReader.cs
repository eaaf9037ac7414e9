using System.Runtime.CompilerServices;
using RaftKv.Commands;
using RaftKv.Images;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Mvcc;
using RaftKv.Transactions;

namespace RaftKv.Calls;

/// <summary>
/// Reads this member's local state. Each read runs on a consistent snapshot and is rejected once the node has stopped. Storage errors are reported as
/// <see cref="RaftKvException"/>.
/// </summary>
internal sealed class StoreReader(KeyValueStateMachine machine, IRaftNode node)
{
    // A page is cut short at this size, so that large values do not make it huge.
    private const long RangePageBytesMax = 1024 * 1024;

    private static readonly TimeSpan SweepPollInterval = TimeSpan.FromMilliseconds(10);

    // One index per store instance, so that the index is discarded when a state transfer replaces the store.
    private readonly ConditionalWeakTable<MvccStore, KeyCreationOrderIndex> _creationOrderIndexes = [];

    /// <summary>The index of the current store. Use it only inside <see cref="Read"/>.</summary>
    public KeyCreationOrderIndex CreationOrderIndex => _creationOrderIndexes.GetOrCreateValue(machine.Store);

    /// <summary>Limits linearizable reads. A serializable read runs on its caller's thread, so the caller's threads limit those.</summary>
    public LargeReadLimiter LargeReads { get; } = new(node);

    public long RecordChangeGeneration => machine.Metadata.RecordChangeGeneration;

    public long CompactedRevision => machine.Store.CompactedRevision;

    /// <summary>Whether the member is a witness, whose store stays empty.</summary>
    public bool IsWitness => node.Status.IsWitness;

    /// <summary>Waits until the store has every acknowledged write, and continues on a thread that is safe for long reads.</summary>
    public ValueTask ReadBarrierAsync(CancellationToken cancellationToken) =>
        ReadThreadAwaitable.SwitchAfterBarrierAsync(node.ReadBarrierAsync(cancellationToken), node, cancellationToken);

    /// <summary>Runs a read on a new snapshot. The result must not refer to the snapshot, which is disposed on return.</summary>
    public T Read<T>(Func<MvccReadTransaction, T> read) => WithPinnedStore(store =>
    {
        using MvccReadTransaction snapshot = store.BeginRead();
        return read(snapshot);
    });

    /// <summary>Runs a function while the store is protected from being replaced or closed.</summary>
    public T WithPinnedStore<T>(Func<MvccStore, T> useStore)
    {
        EnterRead();
        try
        {
            EnsureReadable(node.Status);
            bool hadGateClosed = machine.RestoreGate.BeginRead();
            return machine.RestoreGate.EndRead(hadGateClosed, useStore(machine.Store));
        }
        catch (StorageException storageError)
        {
            throw CreateReadError(storageError);
        }
        finally
        {
            machine.StoreFile.ReaderGate.Leave();
        }
    }

    /// <summary>
    /// Whether data read earlier from the given store may still be served: the store was not replaced, and the member still serves reads.
    /// </summary>
    public bool CanStillServeFrom(MvccStore? store) =>
        store == machine.Store && !machine.RestoreGate.IsClosed && node.Status is { StopReason: null, IsRebuilding: false, IsWitness: false };

    /// <summary>Waits until this member has freed the space of the compacted history, or no longer serves its store.</summary>
    /// <exception cref="RaftKvException">Damage has paused the sweep, and the member cannot be rebuilt.</exception>
    public async Task WaitForCompactionSweepAsync(CancellationToken cancellationToken)
    {
        while (machine.Store is { CompactionPending: true } store && CanStillServeFrom(store))
        {
            if (store.IsSweepPaused && UnrepairableDamage.Describe(node, store) is { } damage)
            {
                throw new RaftKvException($"The compacted history cannot be removed. {damage}", WriteOutcome.Applied, null, store.CorruptionError)
                {
                    Error = RaftKvError.Storage,
                };
            }
            await InPlaceTask.DelayCanceledOnPool(SweepPollInterval, Scheduler.FromTimeProvider(node.Time), cancellationToken).InPlace();
        }
    }

    /// <summary>Opens an image of the store's current state.</summary>
    public StoreImage OpenImage()
    {
        EnterRead();
        try
        {
            EnsureReadable(node.Status);
            bool hadGateClosed = machine.RestoreGate.BeginRead();
            return new StoreImage(machine.StoreFile.ReaderGate, machine.RestoreGate.EndRead(hadGateClosed, machine.Store.BeginRead()));
        }
        catch
        {
            machine.StoreFile.ReaderGate.Leave();
            throw;
        }
    }

    /// <summary>Returns the latest version of a key, or null. Unlike <see cref="Read"/>, it allocates no snapshot or closure.</summary>
    public KeyValue? Get(ReadOnlySpan<byte> key)
    {
        EnterRead();
        try
        {
            EnsureReadable(node.Status);
            bool hadGateClosed = machine.RestoreGate.BeginRead();
            KeyValue? pair = machine.Store.TryGet(key, out KeyValueEntry entry) ? MvccQueryAdapter.ToPair(entry) : null;
            return machine.RestoreGate.EndRead(hadGateClosed, pair);
        }
        catch (StorageException storageError)
        {
            throw CreateReadError(storageError);
        }
        finally
        {
            machine.StoreFile.ReaderGate.Leave();
        }
    }

    /// <summary>Reads a range. Returns null if the result would exceed a size.</summary>
    public RangeResult? TryRange(KeyRange keyRange, RangeOptions options, long bytesMax) =>
        ReadRange(MvccQueryAdapter.CreateRangeQuery(keyRange, options, bytesMax)) is (var result, IsCut: false) ? result : null;

    /// <summary>Runs a read-only transaction. Returns null if the result would exceed a size.</summary>
    public TransactionResult? TryRead(Transaction transaction, long bytesMax)
    {
        StoreResult result = Read(snapshot => OperationRunner.RunReadOnly(snapshot, transaction, bytesMax, CreationOrderIndex));
        return result.Status == StoreCommandStatus.AnswerTooLarge ? null : (TransactionResult)StoreProposer.EnsureApplied(result).Operation!;
    }

    /// <summary>
    /// Reads the first page of a range. The remaining keys are not counted, because each page would then scan the whole rest of the range.
    /// </summary>
    public RangeResult ReadPage(KeyRange keyRange, long revision, int limit, bool keysOnly) =>
        ReadRange(MvccQueryAdapter.CreatePageQuery(keyRange, revision, limit, keysOnly, RangePageBytesMax)).Range;

    public long Count(KeyRange keyRange, long revision) => ReadRange(MvccQueryAdapter.CreateCountQuery(keyRange, revision)).Range.Count;

    /// <summary>Waits for a write, and checks that its response contains no dropped value.</summary>
    /// <remarks>The state machine cannot reject such a write, because members of earlier releases would apply it.</remarks>
    public ValueTask<T> ThrowIfValueDropped<T>(Operation operation, ValueTask<T> pendingWrite)
        where T : OperationResult? => operation.ReadsHistory ? ThrowIfValueDroppedAsync(operation, pendingWrite) : pendingWrite;

    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    private async ValueTask<T> ThrowIfValueDroppedAsync<T>(Operation operation, ValueTask<T> pendingWrite)
        where T : OperationResult?
    {
        T result = await pendingWrite.InPlace();
        try
        {
            if (result is null || Read(snapshot => DroppedValueDetector.FindError(snapshot, operation, result)) is not { } droppedValueError)
                return result;
            throw droppedValueError;
        }
        catch (Exception error) when (error is CompactedException or RaftKvException && DroppedValueDetector.HasChangedKeys(result!))
        {
            throw new RaftKvException($"The write was applied, but its response was lost. {error.Message}", WriteOutcome.Applied, inner: error)
            {
                Error = RaftKvError.AnswerTooLarge,
            };
        }
    }

    public uint Hash(long revision, long memoryBytesMax) => Read(snapshot =>
    {
        RevisionStatus status = snapshot.TryHash(revision, TransientValueRuleRecords.ReadAll(snapshot), memoryBytesMax, out uint hash);
        EnsureReadable(status, revision, snapshot);
        return hash;
    });

    private (RangeResult Range, bool IsCut) ReadRange(RangeQuery query) => Read(snapshot =>
    {
        Storage.Mvcc.RangeResult rangeResult = new SnapshotView(
            snapshot, query.Target == RangeTarget.CreateRevision ? CreationOrderIndex : null).Range(query);
        EnsureReadable(rangeResult.Status, query.Revision, snapshot);
        return (MvccQueryAdapter.ToResult(rangeResult, snapshot.Revision), rangeResult.IsCut);
    });

    private void EnterRead()
    {
        try
        {
            machine.StoreFile.ReaderGate.Enter();
        }
        catch (ObjectDisposedException disposedError)
        {
            // Throw the same error that a linearizable request gets after the store is closed.
            throw new RaftKvException("The store was closed.", WriteOutcome.NotApplied, null, disposedError) { Error = RaftKvError.Stopped };
        }
    }

    private RaftKvException CreateReadError(StorageException storageError) =>
        new($"The store could not be read: {storageError.Message}", WriteOutcome.NotApplied, node.Leader, storageError)
        {
            Error = RaftKvError.Storage,
        };

    // Throws unless the member can serve reads. During a rebuild, its local data may be wrong.
    private void EnsureReadable(RaftNodeStatus status)
    {
        if (status.StopReason is { } reason)
            throw new RaftKvException(reason.Message, WriteOutcome.NotApplied, null, reason) { Error = reason.Error };
        if (status.IsWitness)
            throw new RaftKvException(WitnessErrorText.Message, WriteOutcome.NotApplied, node.Leader) { Error = RaftKvError.Witness };
        if (status.IsRebuilding)
        {
            throw new RaftKvException("The member's state is being rebuilt from another member.", WriteOutcome.NotApplied, node.Leader)
            {
                Error = RaftKvError.Repairing,
            };
        }
    }

    /// <summary>Throws unless a revision can be read.</summary>
    public static void EnsureReadable(RevisionStatus status, long requestedRevision, MvccReadTransaction snapshot)
    {
        if (status == RevisionStatus.Compacted)
            throw new CompactedException(requestedRevision, snapshot.CompactedRevision);
        if (status == RevisionStatus.Future)
            throw new FutureRevisionException(requestedRevision, snapshot.Revision);
    }
}
