using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>The ranges that an optimistic transaction has read, and the conditions that detect any change in them. Not thread-safe.</summary>
/// <remarks>
/// One condition per range detects inserts and changes. A deleted key is invisible to it, so each key also needs a condition of its own. Those would
/// exceed a transaction's limit, so they are spread over nested transactions. A nested transaction cannot make its parent fail, but it can read a
/// future revision. RaftKv and etcd then reject the whole transaction before any write, with <see cref="FutureRevisionException"/>.
/// </remarks>
internal sealed class RangeReadSet
{
    // The default limit of RaftKv and etcd. A nested transaction shares it with its parent.
    private const int TransactionOperationsMax = 128;

    private static readonly RangeOptions FutureRevisionOptions = new() { Revision = long.MaxValue, CountOnly = true };

    // Keyed by bytes in hexadecimal, because keys need not be valid UTF-8.
    private readonly SortedDictionary<string, Compare> _rangeConditions = new(StringComparer.Ordinal);
    private readonly SortedDictionary<ReadOnlyMemory<byte>, (KeyValue Pair, bool HasValue)> _pairsByKey = new(KeyBytesComparer.Instance);

    // Only a write needs the pairs by key, so a transaction without writes never pays for that index.
    private readonly List<(IReadOnlyList<KeyValue> Pairs, bool KeysOnly)> _unindexedReads = [];
    private readonly Dictionary<string, (KeyRange Range, long Count)> _countedRanges = [];

    /// <summary>The ranges as text.</summary>
    public IEnumerable<string> RangeDescriptions => _rangeConditions.Values.Select(static condition => condition.Keys.ToString());

    /// <summary>The number of keys that were found in the ranges.</summary>
    public int KeyCount => IndexPairs().Count;

    /// <summary>The ranges whose keys were only counted. Before a commit, their keys must be added.</summary>
    public IReadOnlyCollection<(KeyRange Range, long Count)> CountedRanges => _countedRanges.Values;

    /// <summary>A text that is equal for equal ranges.</summary>
    public static string IdOf(KeyRange range) => $"{Hex(range.Start)}-{(range.End is { } end ? Hex(end) : "end")}";

    public void Add(KeyRange range, long revision, IReadOnlyList<KeyValue> pairs, bool keysOnly)
    {
        _rangeConditions[IdOf(range)] = Compare.ModRevision(range).Less(revision + 1);
        AddPairs(pairs, keysOnly);
    }

    public void AddCount(KeyRange range, long revision, long count)
    {
        Add(range, revision, [], keysOnly: true);
        _countedRanges[IdOf(range)] = (range, count);
    }

    public void AddPairs(IReadOnlyList<KeyValue> pairs, bool keysOnly) => _unindexedReads.Add((pairs, keysOnly));

    /// <summary>Returns a pair that was read with its value, or null.</summary>
    public KeyValue? FindPairReadWithValue(string key) =>
        _rangeConditions.Count > 0 && IndexPairs().GetValueOrDefault(KeyRange.ToUtf8(key)) is (var pair, true) ? pair : null;

    /// <summary>Adds the conditions to a commit.</summary>
    public Transaction AddRangeUnchangedConditions(Transaction commitTransaction)
    {
        if (_rangeConditions.Count == 0)
            return commitTransaction;
        Compare[] compares = [.. commitTransaction.Compares, .. _rangeConditions.Values];
        int keysPerDeletionCheck = Math.Max(1, (TransactionOperationsMax - Math.Max(compares.Length, commitTransaction.Success.Count)) / 2);
        IEnumerable<Operation> deletionChecks = IndexPairs().Keys.Select(static key => KeyRange.Single(key))
            .Chunk(keysPerDeletionCheck)
            .Select(static keys => Operation.Nested(
                Transaction.When([.. keys.Select(static key => Compare.Version(key).Greater(0))]).Else(
                    Operation.Range(keys[0], FutureRevisionOptions))));
        return new Transaction(compares, [.. commitTransaction.Success, .. deletionChecks], [.. commitTransaction.Failure]);
    }

    private static string Hex(ReadOnlyMemory<byte> key) => Convert.ToHexString(key.Span);

    private SortedDictionary<ReadOnlyMemory<byte>, (KeyValue Pair, bool HasValue)> IndexPairs()
    {
        foreach ((IReadOnlyList<KeyValue> pairs, bool keysOnly) in _unindexedReads)
        {
            foreach (KeyValue pair in pairs)
                _pairsByKey[pair.Key] = keysOnly ? _pairsByKey.GetValueOrDefault(pair.Key, (pair, false)) : (pair, true);
        }
        _unindexedReads.Clear();
        return _pairsByKey;
    }
}
