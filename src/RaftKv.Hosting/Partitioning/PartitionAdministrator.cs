using System.Globalization;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Coordination;

namespace RaftKv.Hosting.Partitioning;

/// <summary>What an operator can do with partitions. It only reads and writes keys, so it works on a member and through a client.</summary>
internal sealed class PartitionAdministrator(IKeyValueStore store, string prefix)
{
    private const int ListedKeysMax = 5 * Partitions.CountMax;

    /// <summary>Lists the sets from one member's copy, which works without a leader.</summary>
    public async Task<PartitionSetList> ListAsync(CancellationToken cancellationToken)
    {
        RangeOptions localReadOptions = new() { Serializable = true, Limit = ListedKeysMax };
        RangeResult result = await store.RangeAsync(KeyRange.Prefix(prefix), localReadOptions, cancellationToken).ConfigureAwait(false);
        // The last set of a truncated range would seem to have partitions without owners.
        IEnumerable<PartitionSetStatus> sets = result.Items.GroupBy(pair => pair.KeyText[prefix.Length..].Split('/')[0]).SkipLast(result.More ? 1 : 0)
            .Where(static pairs => !KeyTextDecoder.HasEscapedBytes(pairs.Key))
            .Select(pairs => PartitionSetStatus.Of(pairs.Key, KeysOf(pairs.Key), [.. pairs]));
        return new PartitionSetList([.. sets.Where(Exists)], result.More);
    }

    /// <exception cref="RaftKvException">With <see cref="RaftKvError.InvalidTarget"/>, the set has no replica and is not paused.</exception>
    public async Task<PartitionSetStatus> ReadAsync(string name, CancellationToken cancellationToken)
    {
        PartitionKeys keys = KeysOf(name);
        RangeResult result = await store.RangeAsync(keys.AllKeys, null, cancellationToken).ConfigureAwait(false);
        PartitionSetStatus set = PartitionSetStatus.Of(name, keys, result.Items);
        return Exists(set) ? set : throw InvalidTargetError($"No running replica has partitions named '{name}'. Check the name.");
    }

    /// <summary>Makes all replicas stop their partitions. Returns what was done.</summary>
    public async Task<string> PauseAsync(string name, CancellationToken cancellationToken)
    {
        await ReadAsync(name, cancellationToken).ConfigureAwait(false);
        // The partitions' work may be what has filled the store.
        using ReservedSpaceAccessScope reserveScope = new(ReservedSpaceAccessReason.CleanupStep);
        await store.PutAsync(KeysOf(name).PausedKey, "", cancellationToken: cancellationToken).ConfigureAwait(false);
        return $"The partitions '{name}' are paused. Their methods are canceled.";
    }

    /// <summary>Ends a pause. Returns what was done.</summary>
    public async Task<string> ResumeAsync(string name, CancellationToken cancellationToken)
    {
        await ReadAsync(name, cancellationToken).ConfigureAwait(false);
        await store.DeleteAsync(KeyRange.Single(KeysOf(name).PausedKey), null, cancellationToken).ConfigureAwait(false);
        return $"The partitions '{name}' are resumed.";
    }

    /// <summary>Ends a partition's ownership, so that its method is canceled and starts again. Returns what was done.</summary>
    public async Task<string> RestartAsync(string name, string? indexText, CancellationToken cancellationToken)
    {
        int count = (await ReadAsync(name, cancellationToken).ConfigureAwait(false)).Count ?? 0;
        if (!int.TryParse(indexText, NumberStyles.None, CultureInfo.InvariantCulture, out int index) || index >= count)
            throw InvalidTargetError($"'{indexText}' is not one of the {count} partitions of '{name}', whose numbers begin with 0.");
        DeleteResult result = await store.DeleteAsync(KeysOf(name).OwnerRange(count, index), null, cancellationToken).ConfigureAwait(false);
        return result.Deleted > 0
            ? $"Partition {index} of '{name}' is canceled, and starts again."
            : throw InvalidTargetError($"Partition {index} of '{name}' has no owner, so there is nothing to restart.");
    }

    private static bool Exists(PartitionSetStatus set) => set.IsPaused || set.Replicas.Count > 0;

    private static RaftKvException InvalidTargetError(string reason) => new(reason, WriteOutcome.NotApplied) { Error = RaftKvError.InvalidTarget };

    private PartitionKeys KeysOf(string name) => new(prefix + name);
}
