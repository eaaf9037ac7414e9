using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Persistence;

/// <summary>
/// Manages the numbers under which a log stores groups. A group uses its ID until its log is discarded. It then gets a reserved number, and its ID
/// redirects there (<see cref="PersistedGroupState.MovedToWalGroupId"/>).
/// </summary>
internal static class WalGroupIdMapper
{
    /// <summary>The first reserved number. Group IDs are smaller.</summary>
    public const long FirstReservedId = 1L << 62;

    /// <summary>Returns the number under which the log stores the group with an ID.</summary>
    public static long Resolve(WriteAheadLog log, long groupId) =>
        PersistedGroupState.Decode(log.State(groupId).Span) is { MovedToWalGroupId: not 0 } redirectState ? redirectState.MovedToWalGroupId : groupId;

    /// <summary>Returns the groups in a log, except forgotten ones, in ascending order.</summary>
    public static IReadOnlyList<GroupId> ListStoredGroups(WriteAheadLog log) =>
        [.. ListGroups(log).Where(group => !log.State(group.Value).IsEmpty && !IsForgotten(log, group))];

    /// <summary>Returns the group that uses a number, or null if the log under that number was discarded.</summary>
    public static GroupId? FindOwningGroup(WriteAheadLog log, long walGroupId)
    {
        foreach (GroupId group in walGroupId < FirstReservedId ? [new GroupId(walGroupId)] : ListGroups(log))
        {
            if (Resolve(log, group.Value) == walGroupId)
                return group;
        }
        return null;
    }

    /// <summary>Returns the numbers to which several groups redirect, each with those groups.</summary>
    public static List<IGrouping<long, GroupId>> FindSharedIds(WriteAheadLog log) =>
        [.. ListGroups(log).GroupBy(group => Resolve(log, group.Value)).Where(static groups => groups.Count() > 1)];

    /// <summary>Whether a group has been forgotten, and has stored nothing since.</summary>
    public static bool IsForgotten(WriteAheadLog log, GroupId group) =>
        PersistedGroupState.Decode(log.State(group.Value).Span) is { MovedToWalGroupId: not 0, NeedsStateRebuild: false } redirectState
        && PersistedGroupState.Decode(log.State(redirectState.MovedToWalGroupId).Span)
            is { LogBasePosition.Index.Value: 0, MayHaveLostData: false, PendingInstall: null } state
        && state.BaseConfiguration.Members() is []
        && log.LastIndex(redirectState.MovedToWalGroupId) < log.FirstIndex(redirectState.MovedToWalGroupId);

    /// <summary>Stages an empty log without a term or a vote for a group, under a new number.</summary>
    /// <param name="log">The log.</param>
    /// <param name="group">The group.</param>
    /// <param name="incarnationEpoch">A random, nonzero number.</param>
    /// <param name="hadData">
    /// Whether the group had data. Its state is then untrusted, in case the application keeps it elsewhere. The same flag on the redirect keeps the
    /// group among the stored ones, so that the application starts it again.
    /// </param>
    /// <param name="batch">Receives the states.</param>
    public static void StageEmptyLog(WriteAheadLog log, GroupId group, long incarnationEpoch, bool hadData, WalBatch batch)
    {
        long walGroupId = WalGroupIdAllocator.Allocate(log);
        PersistedGroupState emptyState = new(default, LogPosition.Zero, Configuration.Empty) { NeedsStateRebuild = hadData };
        batch.SetState(walGroupId, (emptyState with { LogIncarnationEpoch = incarnationEpoch }).Encode());
        batch.SetState(group.Value, (emptyState with { MovedToWalGroupId = walGroupId }).Encode());
    }

    /// <summary>Forgets a group that is not running. The log releases its entries and keeps a tombstone.</summary>
    /// <param name="log">The log.</param>
    /// <param name="group">The group. Nothing is written if the log does not have it.</param>
    /// <param name="incarnationEpoch">
    /// A random, nonzero number. If the group runs here again, it has a new incarnation, and is not part of the quorum until the others readmit it.
    /// Its vote is kept.
    /// </param>
    /// <exception cref="Storage.StorageException">The log cannot be written.</exception>
    public static void ForgetGroup(WriteAheadLog log, GroupId group, long incarnationEpoch)
    {
        if (!log.State(group.Value).IsEmpty && !IsForgotten(log, group))
            new EntryStore(log, group, Configuration.Empty).Repair.BeginAnew(incarnationEpoch, LogPosition.Zero);
    }

    /// <summary>
    /// Releases entries under numbers that no group uses any more. They remain if a crash occurs after a move is recorded but before they are
    /// released.
    /// </summary>
    public static void ReleaseEntriesOfUnusedIds(WriteAheadLog log)
    {
        // In a damaged log it is not certain which numbers are unused, so keep everything.
        if (log.Recovery.Damage.Count > 0)
            return;
        HashSet<long> usedIds = [];
        foreach (long walGroupId in log.Groups.Where(walGroupId => walGroupId < FirstReservedId))
        {
            ReadOnlyMemory<byte> encodedState = log.State(walGroupId);
            PersistedGroupState? state = PersistedGroupState.Decode(encodedState.Span);
            if (!encodedState.IsEmpty && state is not { MayHaveLostData: false })
                return;
            usedIds.Add(state is { MovedToWalGroupId: not 0 } ? state.MovedToWalGroupId : walGroupId);
        }
        foreach (long walGroupId in log.Groups.Where(
            walGroupId => !usedIds.Contains(walGroupId) && log.LastIndex(walGroupId) >= log.FirstIndex(walGroupId)))
            log.Release(walGroupId, log.LastIndex(walGroupId));
    }

    private static IEnumerable<GroupId> ListGroups(WriteAheadLog log) =>
        log.Groups.Where(static id => id < FirstReservedId).Select(static id => new GroupId(id));
}
