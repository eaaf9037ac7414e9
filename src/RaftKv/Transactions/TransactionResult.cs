namespace RaftKv.Transactions;

/// <summary>The result of a transaction.</summary>
public sealed class TransactionResult : OperationResult
{
    /// <summary>Whether all conditions were true, so that the first branch ran.</summary>
    public required bool Succeeded { get; init; }

    /// <summary>One result for each operation of the branch that ran, in its order.</summary>
    public required IReadOnlyList<OperationResult> Results { get; init; }
}
