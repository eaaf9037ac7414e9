namespace RaftKv.Coordination;

/// <summary>A copy of a set's keys at one revision, and the shares that follow from them. It is not thread-safe.</summary>
/// <remarks>
/// Every replica computes the same shares from the same keys, so none has to assign the partitions. The replicas of the first ranks get the
/// remainder. A join or a stop keeps the order of the others, so that no partition moves between two replicas that stay.
/// </remarks>
internal sealed class PartitionTable(PartitionKeys keys, int count)
{
    private readonly HashSet<string> _keys = [];
    private readonly Dictionary<string, PartitionReplica> _replicas = [];
    private readonly KeyValue?[] _owners = new KeyValue?[count];
    private readonly Dictionary<long, int> _ownedCountByLease = [];
    private readonly HashSet<string> _ownersOfOtherCounts = [];
    private PartitionReplica[]? _sortedReplicas;

    public long Revision { get; set; }

    public int KeyCount => _keys.Count;

    public bool IsPaused => _keys.Contains(keys.PausedKey);

    /// <summary>The registered replicas, oldest first.</summary>
    public PartitionReplica[] Replicas => _sortedReplicas ??= [.. _replicas.Values.OrderBy(static replica => replica.Registration.CreateRevision)];

    /// <summary>Whether this table's count must give way: the set is paused, or the oldest replica has another count.</summary>
    public bool IsStandingBy => IsPaused || (Replicas is [var oldest, ..] && oldest.Count != count);

    /// <summary>How many partitions have no owner. Null while that is intended, or another count is in effect.</summary>
    public int? UnownedCount => IsStandingBy ? null : _owners.Count(static owner => owner is null);

    public KeyValue? OwnerOf(int index) => _owners[index];

    public int CountOwnedBy(long leaseId) => _ownedCountByLease.GetValueOrDefault(leaseId);

    public PartitionReplica? FindReplica(long leaseId) => Array.Find(Replicas, replica => replica.Registration.Lease == leaseId);

    /// <summary>Applies a put, or a deletion if the pair is null.</summary>
    public void Apply(string key, KeyValue? pair)
    {
        _ = pair is null ? _keys.Remove(key) : _keys.Add(key);
        if (keys.ReadPartition(key) is not { } partition)
        {
            _sortedReplicas = null;
            _replicas.Remove(key);
            if (pair is not null && keys.ReadReplica(pair) is { } replica)
                _replicas[key] = replica;
        }
        else if (partition.Count != count)
        {
            _ = pair is { Lease: not 0 } ? _ownersOfOtherCounts.Add(key) : _ownersOfOtherCounts.Remove(key);
        }
        else if (pair is { Lease: not 0 })
        {
            SetOwner(partition.Index, pair);
        }
        else if (_owners[partition.Index]?.KeyText == key)
        {
            SetOwner(partition.Index, null);
        }
    }

    /// <summary>Divides the free partitions among the replicas that have less than their share.</summary>
    /// <param name="ownLeaseId">The caller's lease.</param>
    /// <param name="ownIndexes">The caller's partitions, which may be ahead of this table.</param>
    public List<PartitionAllotment> Allot(long ownLeaseId, ICollection<int> ownIndexes)
    {
        PartitionReplica[] sharers = IsStandingBy ? [] : Rank([.. Replicas.Where(replica => replica.Count == count)]);
        int[] free = _ownersOfOtherCounts.Count > 0
            ? []
            : [.. Enumerable.Range(0, count).Where(index => _owners[index] is null && !ownIndexes.Contains(index))];
        List<PartitionAllotment> allotments = [];
        for (int rank = 0, start = 0; rank < sharers.Length; rank++)
        {
            long leaseId = sharers[rank].Registration.Lease;
            int share = (count - rank + sharers.Length - 1) / sharers.Length;
            int length = Math.Clamp(share - (leaseId == ownLeaseId ? ownIndexes.Count : CountOwnedBy(leaseId)), 0, free.Length - start);
            allotments.Add(new PartitionAllotment(sharers[rank], share, new ArraySegment<int>(free, start, length)));
            start += length;
        }
        return allotments;
    }

    // A hash spreads the remainders of many sets. But a replica of release 0.11 computes its share and its free partitions from those that are
    // older, so they keep the order of seniority. An upgrade adds only younger replicas, and therefore never changes the order.
    private static PartitionReplica[] Rank(PartitionReplica[] oldestFirst)
    {
        int seniorCount = Array.FindLastIndex(oldestFirst, static replica => !replica.RanksByHash) + 1;
        return [.. oldestFirst.Take(seniorCount), .. oldestFirst.Skip(seniorCount).OrderBy(static replica => replica.Hash)];
    }

    private void SetOwner(int index, KeyValue? owner)
    {
        if (_owners[index] is { } previous && --_ownedCountByLease[previous.Lease] == 0)
            _ownedCountByLease.Remove(previous.Lease);
        _owners[index] = owner;
        if (owner is not null)
            _ownedCountByLease[owner.Lease] = CountOwnedBy(owner.Lease) + 1;
    }
}

/// <summary>How many partitions a replica should own, and the free ones that it should claim.</summary>
internal sealed record PartitionAllotment(PartitionReplica Replica, int Share, ArraySegment<int> Free);
