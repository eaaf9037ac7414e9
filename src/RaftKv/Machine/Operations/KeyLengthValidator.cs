using RaftKv.Transactions;

namespace RaftKv.Machine;

/// <summary>Checks for keys that are too long for the store. It checks every branch, so that the result does not depend on which one runs.</summary>
internal static class KeyLengthValidator
{
    public static bool AreAllKeysWithinLimit(Operation operation, int bytesMax) => operation switch
    {
        PutOperation put => put.Key.Length <= bytesMax,
        TransactionOperation { Transaction: var nested } => AreAllKeysWithinLimit(nested.Success, bytesMax)
            && AreAllKeysWithinLimit(nested.Failure, bytesMax),
        _ => true,
    };

    private static bool AreAllKeysWithinLimit(IReadOnlyList<Operation> branch, int bytesMax)
    {
        for (int i = 0; i < branch.Count; i++)
        {
            if (!AreAllKeysWithinLimit(branch[i], bytesMax))
                return false;
        }
        return true;
    }
}
