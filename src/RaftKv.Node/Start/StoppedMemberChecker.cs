using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Start;

/// <summary>Compares a stopped member's state machines with its log by the rules of a start, without changing anything.</summary>
internal static class StoppedMemberChecker
{
    /// <summary>Returns a message for each group whose state is unreadable or missing, does not fit its log, or is a second cluster's.</summary>
    /// <param name="root">The data directory, locked.</param>
    /// <param name="log">The content of its log.</param>
    public static List<string> FindStateDefects(IStorageDirectory root, WalVerification log)
    {
        NodeId self = IdentityFile.Read(root)?.NodeId ?? NodeId.None;
        List<string> defects = self == NodeId.None ? [DirectoryErrors.DescribeLostIdentity(root.Path)] : [];
        if (SecondClusterMarker.Exists(root) && !DataDirectorySeeder.WasSeeded(root))
            defects.Add(SecondClusterMarker.CreateError(root, self, wasRestored: false).Message);
        return [.. defects, .. ReadGroups(root, log).Select(static group => group.Defect).OfType<string>()];
    }

    /// <summary>Compares the state of each group with an intact log.</summary>
    public static IEnumerable<StoppedGroup> ReadGroups(IStorageDirectory root, WalVerification log)
    {
        foreach (long groupId in log.Groups.Select(group => group.Group).Where(id => id < WalGroupIdMapper.FirstReservedId))
        {
            long walGroupId = WalGroupIdOf(log, groupId);
            if (DecodeState(log, walGroupId) is not { } state)
                continue;
            LogIndex lastIndex = new(log.Groups.Single(group => group.Group == walGroupId).LastIndex);
            (StateCondition condition, string? defect) = CompareState(root, new GroupId(groupId), state, lastIndex);
            yield return new StoppedGroup(condition, defect, state.LogBasePosition == LogPosition.Zero, state.MayHaveLostData);
        }
    }

    /// <summary>Whether an intact log has commands of a group after an index.</summary>
    public static bool HasCommandsAfter(IStorageDirectory logFolder, WalVerification log, long groupId, long index)
    {
        long walGroupId = WalGroupIdOf(log, groupId);
        if (log.Groups.FirstOrDefault(group => group.Group == walGroupId) is not { } groupInfo || groupInfo.LastIndex <= index)
            return false;
        // A log that begins after the index has released entries that may have been commands.
        return groupInfo.FirstIndex > index + 1 || log.Segments.SelectMany(segment => WalInspector.Records(logFolder, segment.File)).Any(record =>
            record is { Type: nameof(WalRecordType.Entry), Kind: (byte)EntryKind.Command } && record.Group == walGroupId && record.Index > index);
    }

    private static (StateCondition, string? Defect) CompareState(IStorageDirectory root, GroupId group, PersistedGroupState log, LogIndex lastIndex)
    {
        // A state that is being replaced need not fit the log.
        if (log is not { PendingInstall: null, NeedsStateRebuild: false, MayHaveLostData: false })
            return (log.NeedsStateRebuild ? StateCondition.Distrusted : StateCondition.Fits, null);
        NodeId self = IdentityFile.Read(root)?.NodeId ?? NodeId.None;
        try
        {
            return ReadStatePosition(root, group) is var (path, applied)
                ? (log.CompareState(self, applied, lastIndex), log.DescribeStateMismatch(self, applied, lastIndex, path))
                : (StateCondition.Fits, null);
        }
        catch (StorageCorruptException damage)
        {
            return (StateCondition.Damaged, $"{StateFileLocator.FolderPath(root, group)}: {damage.Message}");
        }
    }

    private static long WalGroupIdOf(WalVerification log, long groupId) =>
        DecodeState(log, groupId) is { MovedToWalGroupId: not 0 and var movedTo } ? movedTo : groupId;

    private static PersistedGroupState? DecodeState(WalVerification log, long walGroupId) =>
        PersistedGroupState.Decode(log.GroupStates.GetValueOrDefault(walGroupId).Span);

    // Returns null for a state machine whose files only the application can read.
    private static (string Path, LogPosition Applied)? ReadStatePosition(IStorageDirectory root, GroupId group)
    {
        using IStorageDirectory folder = OsDirectory.OpenReadOnly(StateFileLocator.FolderPath(root, group));
        // The tool of release 0.4 left an empty store beside the files of a custom state machine.
        bool isStore = folder.Exists(MvccStore.FileName)
            && (StoreInspector.Inspect(folder).Applied.Index > 0 || (folder.List().Count == 1 && !StateFileLocator.HasRunOtherMachine(root, group)));
        return StateFileLocator.ReadPosition(root, group, folder, isStore);
    }
}
