using Microsoft.Extensions.Logging;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Transactions;

namespace RaftKv.Objects;

/// <summary>The parts of a store that replicated objects use.</summary>
internal sealed class ObjectHostServices
{
    public required IRaftNode Node { get; init; }

    public required StoreReader Reader { get; init; }

    public required StoreProposer Proposer { get; init; }

    public required RevisionSignal RevisionSignal { get; init; }

    /// <inheritdoc cref="KeyValueStateMachine.WaiterTaskOptions"/>
    public required TaskCreationOptions WaiterTaskOptions { get; init; }

    public required TimeSpan RequestTimeout { get; init; }

    public required ILogger Logger { get; init; }

    /// <summary>Whether commands and snapshots stay in the history when they are deleted.</summary>
    public required bool KeepsOldValues { get; init; }

    /// <summary>Completes when the store is open; fails if it was closed before.</summary>
    public required Func<Task> WaitUntilOpenAsync { get; init; }

    public required Func<long> GetStoreBytesUsed { get; init; }

    /// <summary>The revision before which an erasure waits for snapshots to replace all commands, or 0.</summary>
    public required Func<long> GetPendingErasureRevision { get; init; }

    /// <summary>The size at which the store rejects puts, or 0 for no quota.</summary>
    public required long QuotaBytes { get; init; }

    /// <summary>The bytes beyond <see cref="QuotaBytes"/> that are reserved for work that frees space.</summary>
    public required long ReserveBytesBeyondQuota { get; init; }

    /// <summary>
    /// Configures the cluster so that objects do not fill the history. Takes the store's size at the object's first use. Idempotent.
    /// </summary>
    public required Func<long, Task> LimitHistoryAsync { get; init; }

    /// <summary>The maximum size of one command or chunk: the request limit minus room for keys and framing.</summary>
    public int PayloadBytesMax => Proposer.RequestBytesMax - 384;

    /// <summary>The bytes left until the store reaches its quota.</summary>
    public long BytesUntilQuota => QuotaBytes == 0 ? long.MaxValue : QuotaBytes - GetStoreBytesUsed();

    public ValueTask<TransactionResult> TransactAsync(Transaction transaction) =>
        Proposer.RunAsync<TransactionResult>(new OperationCommand(Operation.Nested(transaction)), default);
}
