using Microsoft.Extensions.Logging;
using RaftKv.Calls;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Transactions;

namespace RaftKv.Objects;

/// <summary>What a replicated object uses of its store.</summary>
internal sealed class ObjectHost
{
    public required IRaftNode Node { get; init; }

    public required StoreReader Reader { get; init; }

    public required StoreProposer Proposer { get; init; }

    public required RevisionSignal Signal { get; init; }

    /// <inheritdoc cref="KeyValueStateMachine.Waiting"/>
    public required TaskCreationOptions Waiting { get; init; }

    public required TimeSpan RequestTimeout { get; init; }

    public required ILogger Logger { get; init; }

    /// <summary>Whether commands and snapshots stay in the history when they are deleted.</summary>
    public required bool KeepsOldValues { get; init; }

    /// <summary>Completes when the store is open; fails if it was closed before.</summary>
    public required Func<Task> UntilOpenAsync { get; init; }

    public required Func<long> StoreBytesUsed { get; init; }

    /// <summary>The size from which the store refuses puts; 0 for none.</summary>
    public required long QuotaBytes { get; init; }

    /// <summary>Tells the cluster what keeps objects from filling the history, given how large the store was. It may be called again.</summary>
    public required Func<long, Task> LimitHistoryAsync { get; init; }

    /// <summary>The most that one command or chunk may have: a request, less the keys and what frames them.</summary>
    public int PayloadBytesMax => Proposer.RequestBytesMax - 384;

    /// <summary>How many more bytes the store takes.</summary>
    public long RoomBytes => QuotaBytes == 0 ? long.MaxValue : QuotaBytes - StoreBytesUsed();

    public ValueTask<TransactionResult> TransactAsync(Transaction transaction) =>
        Proposer.RunAsync<TransactionResult>(Operation.Nested(transaction), default);
}
