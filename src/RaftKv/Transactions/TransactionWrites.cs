using RaftKv.Transactions;

namespace RaftKv;

/// <summary>What is known about a write when only the fact that it has run is known.</summary>
internal static class TransactionWrites
{
    /// <summary>Whether the operation writes whichever way its conditions turn out.</summary>
    public static bool AreCertain(Operation operation) => operation switch
    {
        TransactionOperation { Transaction: var nested } =>
            nested.Success.Any(AreCertain) && (nested.Compares.Count == 0 || nested.Failure.Any(AreCertain)),
        _ => operation is not RangeOperation,
    };
}
