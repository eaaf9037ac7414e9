using RaftKv.Transactions;

namespace RaftKv;

/// <summary>Infers whether an operation changed the store, when it is known to have run but its result is lost.</summary>
internal static class TransactionWriteAnalyzer
{
    /// <summary>Whether the operation writes regardless of how its conditions evaluate.</summary>
    public static bool AlwaysWrites(Operation operation) => operation switch
    {
        TransactionOperation { Transaction: var nested } =>
            nested.Success.Any(AlwaysWrites) && (nested.Compares.Count == 0 || nested.Failure.Any(AlwaysWrites)),
        _ => operation is not RangeOperation,
    };
}
