using RaftKv.Coordination;

namespace RaftKv.Hosting.Partitioning;

/// <summary>A set of partitions, as operators see it.</summary>
/// <param name="Name">The set's name.</param>
/// <param name="Count">The count that is in effect, or null if there is no replica.</param>
/// <param name="Replicas">The registered replicas, oldest first, and then those that only own partitions.</param>
internal sealed record PartitionSetStatus(string Name, int? Count, IReadOnlyList<PartitionOwnerStatus> Replicas)
{
    private const int ListedFailuresMax = 20;

    public bool IsPaused { get; init; }

    public int Unowned { get; init; }

    public int Failing { get; init; }

    /// <summary>The first failing partitions.</summary>
    public IReadOnlyList<FailingPartition> Failures { get; init; } = [];

    /// <summary>One word for the most important fact.</summary>
    public string Status => this switch
    {
        { IsPaused: true } => "paused",
        { HasDifferentCounts: true } => "disagreeing",
        { Failing: > 0 } => "failing",
        { Unowned: > 0 } => "moving",
        _ => "running",
    };

    public bool HasDifferentCounts => Replicas.Any(replica => replica.Count != Count);

    public static PartitionSetStatus Of(string name, PartitionKeys keys, IReadOnlyCollection<KeyValue> pairs)
    {
        PartitionReplica[] registered =
            [.. pairs.Select(keys.ReadReplica).OfType<PartitionReplica>().OrderBy(static replica => replica.Registration.CreateRevision)];
        Owner[] owners =
        [
            .. from pair in pairs
               let partition = keys.ReadPartition(pair.KeyText)
               where pair.Lease != 0 && partition is not null
               let value = PartitionKeys.ReadOwnerValue(pair)
               select new Owner(pair.Lease, partition!.Value.Count, partition.Value.Index, value.ReplicaName, value.Failure),
        ];
        ILookup<long, Owner> ownersByLease = owners.ToLookup(static owner => owner.Lease);
        PartitionOwnerStatus[] replicas =
        [
            .. registered.Select(replica => Describe(replica.Name, replica.Count, isRegistered: true, ownersByLease[replica.Registration.Lease])),
            .. ownersByLease.ExceptBy(registered.Select(static replica => replica.Registration.Lease), static owned => owned.Key)
                .Select(static owned => Describe(owned.First().Replica, owned.First().Count, isRegistered: false, owned)),
        ];
        int? count = replicas.FirstOrDefault()?.Count;
        FailingPartition[] failures =
        [
            .. owners.Where(static owner => owner.Failure is not null)
                .Select(static owner => new FailingPartition(owner.Index, owner.Replica, owner.Failure!.Count, owner.Failure.Reason)),
        ];
        return new PartitionSetStatus(name, count, replicas)
        {
            IsPaused = pairs.Any(pair => pair.KeyText == keys.PausedKey),
            Unowned = Math.Max(0, (count ?? 0) - owners.Count(owner => owner.Count == count)),
            Failing = failures.Length,
            Failures = [.. failures.Take(ListedFailuresMax)],
        };
    }

    private static PartitionOwnerStatus Describe(string replica, int count, bool isRegistered, IEnumerable<Owner> owned)
    {
        int[] indexes = [.. owned.Select(static owner => owner.Index)];
        // Consecutive numbers have the same distance from their positions.
        IEnumerable<string> ranges = indexes.Index().GroupBy(static entry => entry.Item - entry.Index, static entry => entry.Item)
            .Select(static range => range.Count() == 1 ? $"{range.First()}" : $"{range.First()}-{range.Last()}");
        return new PartitionOwnerStatus(replica, count, isRegistered, indexes.Length, string.Join(", ", ranges));
    }

    private sealed record Owner(long Lease, int Count, int Index, string Replica, WorkFailure? Failure);
}

/// <summary>A replica and its partitions.</summary>
/// <param name="Replica">The replica's name.</param>
/// <param name="Count">The number of partitions that it was given.</param>
/// <param name="IsRegistered">False while it stops, or has been passed over because it does not respond.</param>
/// <param name="Owned">How many partitions it owns.</param>
/// <param name="Partitions">Their numbers, such as "0-21, 40".</param>
internal sealed record PartitionOwnerStatus(string Replica, int Count, bool IsRegistered, int Owned, string Partitions);

/// <summary>A partition whose method has thrown, so many times in a row.</summary>
internal sealed record FailingPartition(int Index, string Replica, int Failures, string Error);

/// <summary>The first partition sets of a store, by name.</summary>
internal sealed record PartitionSetList(IReadOnlyList<PartitionSetStatus> Sets, bool HasMore);
