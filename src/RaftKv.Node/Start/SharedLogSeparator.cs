using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Start;

/// <summary>
/// Separates the groups to which a release up to 0.9 has given the same number in the log. Any of them may have written the entries and the vote
/// there, and may have applied the others' commands. So each starts again with nothing, as after a lost disk.
/// </summary>
/// <remarks>The log changes last, in one batch. After a crash before that, the next start repeats all steps. Tests: SharedGroupLogTests.</remarks>
internal static class SharedLogSeparator
{
    private const long CopyBatchBytesMax = 4 << 20;

    /// <summary>Continues a sentence about a group.</summary>
    public const string Defect = "shares its log with another group, so its data may be that group's";

    /// <summary>Gives each such group its own empty log and a new incarnation. Call it before any group is opened or forgotten.</summary>
    /// <param name="log">The log.</param>
    /// <param name="directory">The data directory, which receives the copies.</param>
    /// <param name="nextRandom">Returns a random number.</param>
    /// <returns>The groups that had data, each with the path of the copy of its log.</returns>
    public static List<(GroupId Group, string LogCopy)> Separate(WriteAheadLog log, DataDirectory directory, Func<long> nextRandom)
    {
        List<(GroupId, string)> groupsWithData = [];
        foreach (IGrouping<long, GroupId> groups in WalGroupIdMapper.FindSharedIds(log))
        {
            bool hasData = !WalGroupIdMapper.IsForgotten(log, groups.First());
            string? logCopy = hasData ? CopyLog(log, groups.Key, groups.First(), directory.Root) : null;
            WalBatch batch = new();
            foreach (GroupId group in groups)
            {
                using (IStorageDirectory stateFolder = directory.OpenStateMachineDirectory(group))
                    MachineFiles.SetAside(stateFolder);
                InitialStateMarker.Delete(directory.Root, group);
                WalGroupIdMapper.StageEmptyLog(log, group, nextRandom() | 1, hasData, batch);
                if (logCopy is not null)
                    groupsWithData.Add((group, logCopy));
            }
            log.Append(batch);
            log.Release(groups.Key, log.LastIndex(groups.Key));
        }
        return groupsWithData;
    }

    // Writes a log of its own, because a custom log store has no files to copy.
    private static string CopyLog(WriteAheadLog log, long walGroupId, GroupId group, IStorageDirectory root)
    {
        using IStorageDirectory folder = root.OpenDirectory($"shared-log-{walGroupId - WalGroupIdMapper.FirstReservedId}");
        DataDirectory.DeleteAllFiles(folder);
        using WriteAheadLog copy = WriteAheadLog.OpenUnguarded(
            folder, new WalOptions { SegmentBytes = 1 << 20, PreparesAhead = false, Identity = log.Identity });
        WalBatch batch = new();
        batch.SetState(group.Value, log.State(walGroupId).Span);
        long batchBytes = 0;
        long lastIndex = 0;
        foreach (Entry entry in new EntryStore(log, group, Configuration.Empty).ReadIntactEntries(after: LogIndex.Zero))
        {
            // A log cannot have a gap, so the copy of a damaged one ends at the first lost entry.
            if (lastIndex == 0)
                copy.Release(group.Value, entry.Index.Value - 1);
            else if (entry.Index.Value != lastIndex + 1)
                break;
            lastIndex = entry.Index.Value;
            batch.AddEntry(group.Value, lastIndex, entry.Term.Value, (byte)entry.Kind, entry.Payload.Span);
            if ((batchBytes += entry.Payload.Length) < CopyBatchBytesMax)
                continue;
            copy.Append(batch);
            batch.Clear();
            batchBytes = 0;
        }
        copy.Append(batch);
        return folder.Path;
    }
}
