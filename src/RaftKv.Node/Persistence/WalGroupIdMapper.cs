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

    /// <summary>Returns an unused reserved number.</summary>
    public static long FindUnusedReservedId(WriteAheadLog log)
    {
        IReadOnlyList<long> usedIds = log.Groups;
        long walGroupId = FirstReservedId;
        while (usedIds.Contains(walGroupId))
            walGroupId++;
        return walGroupId;
    }

    /// <summary>Returns the groups in a log, except forgotten ones, in ascending order.</summary>
    public static IReadOnlyList<GroupId> ListStoredGroups(WriteAheadLog log) =>
    [
        .. log.Groups.Where(walGroupId => walGroupId < FirstReservedId && !log.State(walGroupId).IsEmpty && !IsForgotten(log, walGroupId))
            .Select(walGroupId => new GroupId(walGroupId)),
    ];

    /// <summary>Returns the group that uses a number, or null if the log under that number was discarded.</summary>
    public static GroupId? FindOwningGroup(WriteAheadLog log, long walGroupId)
    {
        foreach (long id in walGroupId < FirstReservedId ? [walGroupId] : log.Groups.Where(static id => id < FirstReservedId))
        {
            if ((PersistedGroupState.Decode(log.State(id).Span) is { MovedToWalGroupId: not 0 } redirectState
                ? redirectState.MovedToWalGroupId
                : id) == walGroupId)
                return new GroupId(id);
        }
        return null;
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
        if (!log.State(group.Value).IsEmpty && !IsForgotten(log, group.Value))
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

    private static bool IsForgotten(WriteAheadLog log, long walGroupId) =>
        PersistedGroupState.Decode(log.State(walGroupId).Span) is { MovedToWalGroupId: not 0, NeedsStateRebuild: false } redirectState
        && PersistedGroupState.Decode(
            log.State(redirectState.MovedToWalGroupId).Span) is { LogBasePosition.Index.Value: 0, MayHaveLostData: false } state
        && state.BaseConfiguration.Members() is []
        && log.LastIndex(redirectState.MovedToWalGroupId) < log.FirstIndex(redirectState.MovedToWalGroupId);
}
