using RaftKv.Transactions;

namespace RaftKv;

/// <summary>Infers whether an operation changed the store, when it is known to have run but its result is lost.</summary>
internal static class TransactionWrites
{
    /// <summary>Whether the operation writes regardless of how its conditions evaluate.</summary>
    public static bool AreCertain(Operation operation) => operation switch
    {
        TransactionOperation { Transaction: var nested } =>
            nested.Success.Any(AreCertain) && (nested.Compares.Count == 0 || nested.Failure.Any(AreCertain)),
        _ => operation is not RangeOperation,
    };
}
