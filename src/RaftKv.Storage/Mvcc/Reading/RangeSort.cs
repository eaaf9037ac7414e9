namespace RaftKv.Storage.Mvcc;

/// <summary>Orders the result of a range; equal ones stay in key order.</summary>
internal static class RangeSort
{
    /// <summary>The pairs that come first in the order of a query.</summary>
    public static List<KeyValue> First(List<KeyValue> items, RangeQuery query, long countMax)
    {
        int count = (int)Math.Min(items.Count, countMax);
        if (!query.IsSorted)
            return count == items.Count ? items : items[..count];
        Comparison<KeyValue> compare = Comparer(query.Target);
        int sign = query.Order == RangeOrder.Descending ? -1 : 1;
        return items.Order(Comparer<KeyValue>.Create((left, right) => sign * compare(left, right))).Take(count).ToList();
    }

    private static Comparison<KeyValue> Comparer(RangeTarget target) => target switch
    {
        RangeTarget.Version => (left, right) => left.Version.CompareTo(right.Version),
        RangeTarget.CreateRevision => (left, right) => left.CreateRevision.CompareTo(right.CreateRevision),
        RangeTarget.ModRevision => (left, right) => left.ModRevision.CompareTo(right.ModRevision),
        RangeTarget.Value => (left, right) => left.Value.Span.SequenceCompareTo(right.Value.Span),
        _ => (left, right) => left.Key.Span.SequenceCompareTo(right.Key.Span),
    };
}
