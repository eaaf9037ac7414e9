namespace RaftKv.Transactions;

/// <summary>Lists the keys on whose state the result or the effect of an operation can depend, in any branch.</summary>
internal static class ObservedKeyRanges
{
    /// <summary>Returns the ranges. They do not refer to the buffers of the operation's puts, which the caller may reuse.</summary>
    public static List<KeyRange> Of(Operation operation)
    {
        List<KeyRange> ranges = [];
        AddRanges(operation, ranges);
        return ranges;
    }

    public static bool ReadsKey(PutOperation put) => put.ReturnPrevious || put.KeepsValue || put.KeepsLease;

    private static void AddRanges(Operation operation, List<KeyRange> ranges)
    {
        switch (operation)
        {
            case PutOperation put when ReadsKey(put):
                ranges.Add(KeyRange.Single(put.Key));
                break;
            case DeleteOperation delete:
                ranges.Add(delete.Keys);
                break;
            case RangeOperation range:
                ranges.Add(range.Keys);
                break;
            case TransactionOperation { Transaction: var transaction }:
                ranges.AddRange(transaction.Compares.Select(static compare => compare.Keys));
                foreach (Operation innerOperation in transaction.Success.Concat(transaction.Failure))
                    AddRanges(innerOperation, ranges);
                break;
            default:
                break;
        }
    }
}
