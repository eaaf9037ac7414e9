using System.Globalization;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>The keys and values of a set of partitions (docs/format.md).</summary>
/// <remarks>
/// A registration and an ownership end with their lease's ID, like a lock's key. So every release restores them as holds, which expire.
/// </remarks>
internal sealed class PartitionKeys(string name)
{
    private const int NumberLength = 4;

    // Release 0.11 accepts any path before a registration's lease ID, and writes none.
    private readonly string _hashedReplicas = $"{name}/partition-replicas/hashed/";
    private readonly string _owners = $"{name}/partition-owners/";
    private readonly string _replicas = $"{name}/partition-replicas/";

    /// <summary>The keys of the set. The application may keep others under the name, such as checkpoints.</summary>
    public KeyRange AllKeys { get; } = KeyRange.Prefix($"{name}/partition-");

    public string PausedKey { get; } = $"{name}/partition-paused";

    public static string ReplicaValue(int count, string replicaName) => string.Create(CultureInfo.InvariantCulture, $"{count} {replicaName}");

    public static string OwnerValue(string replicaName, WorkFailure? failure) =>
        failure is null ? replicaName : string.Create(CultureInfo.InvariantCulture, $"{replicaName}\n{failure.Count}\n{failure.Reason}");

    public static (string ReplicaName, WorkFailure? Failure) ReadOwnerValue(KeyValue owner) =>
        owner.LenientValueText.Split('\n', 3) is [var replicaName, var count, var reason]
            ? (replicaName, new WorkFailure(ReadNumber(count), reason))
            : (owner.LenientValueText, null);

    public string ReplicaKey(long leaseId) => string.Create(CultureInfo.InvariantCulture, $"{_hashedReplicas}{leaseId:x}");

    public string OwnerKey(int count, int index, long leaseId) =>
        string.Create(CultureInfo.InvariantCulture, $"{OwnerPrefix(count, index)}{leaseId:x}");

    /// <summary>The range that has a partition's owner.</summary>
    public KeyRange OwnerRange(int count, int index) => KeyRange.Prefix(OwnerPrefix(count, index));

    /// <summary>A condition that is true while a partition has no owner. A key without a lease is no owner.</summary>
    public Compare IsFree(int count, int index) => Compare.Lease(OwnerRange(count, index)).Equal(0);

    /// <summary>Conditions that are true while no partition of another count has an owner.</summary>
    public Compare[] HasNoOtherCount(int count)
    {
        KeyRange all = KeyRange.Prefix(_owners);
        KeyRange own = KeyRange.Prefix(string.Create(CultureInfo.InvariantCulture, $"{_owners}{count:d4}/"));
        return
        [
            Compare.Lease(KeyRange.Between(all.Start, own.Start)).Equal(0),
            Compare.Lease(KeyRange.Between(own.End!.Value, all.End!.Value)).Equal(0),
        ];
    }

    /// <summary>Returns the replica that a pair registers, or null.</summary>
    public PartitionReplica? ReadReplica(KeyValue pair) =>
        pair.KeyText.StartsWith(_replicas, StringComparison.Ordinal) && LockKeyMatcher.Matches(pair)
        && pair.LenientValueText.Split(' ', 2) is [var countText, var replicaName] && ReadNumber(countText) is > 0 and var count
            ? new PartitionReplica(pair, count, replicaName, pair.KeyText.StartsWith(_hashedReplicas, StringComparison.Ordinal))
            : null;

    /// <summary>Returns the partition that a key is about, or null if it is not among the owners. A malformed key has the count 0.</summary>
    public (int Count, int Index)? ReadPartition(string key) =>
        !key.StartsWith(_owners, StringComparison.Ordinal) ? null
        : key[_owners.Length..].Split('/') is [{ Length: NumberLength } countText, { Length: NumberLength } indexText, _]
            && (Count: ReadNumber(countText), Index: ReadNumber(indexText)) is { Index: >= 0 } partition && partition.Index < partition.Count
            ? partition
            : (0, 0);

    private static int ReadNumber(string text) => int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int number) ? number : -1;

    private string OwnerPrefix(int count, int index) => string.Create(CultureInfo.InvariantCulture, $"{_owners}{count:d4}/{index:d4}/");
}

/// <summary>A replica that asks for its share.</summary>
/// <param name="Registration">Its key, whose create revision is its seniority.</param>
/// <param name="Count">The number of partitions that it was given.</param>
/// <param name="Name">Its name for operators.</param>
/// <param name="RanksByHash">False for a replica of release 0.11, which ranks all replicas by seniority.</param>
internal sealed record PartitionReplica(KeyValue Registration, int Count, string Name, bool RanksByHash)
{
    /// <summary>The hash of its lease ID, which is different for each set and replica. The set's name would not do: decorators rename keys.</summary>
    public ulong Hash { get; } = Partitions.Hash(KeyRange.ToUtf8(Registration.Lease.ToString("x", CultureInfo.InvariantCulture)));
}
