using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Workers;

/// <summary>
/// Bounds a log that groups share. Segments are freed in order, so one old entry retains everything that any group has written since. The compactor
/// copies such entries to the end of the log, when that frees several times their size.
/// </summary>
/// <remarks>
/// Releasing the entries instead is not enough. A group may be stopped or never write a checkpoint, and no checkpoint includes the entries after the
/// last command.
/// </remarks>
internal sealed class SharedLogCompactor(
    WriteAheadLog log, LogWriteWorker logWriteWorker, long segmentBytes, HostServices host, Func<GroupId, IHostedGroup?> findGroup)
{
    /// <summary>The bytes that a copy must free for each byte that it writes. The log stays within this multiple of the entries in use.</summary>
    public const int FreedToCopiedRatioMin = 4;

    // All writes wait for a copy. Small groups are copied together up to the first limit. One group cannot be split, and has the second limit.
    private const long CopyBatchBytesMax = 8 << 20;
    private const long GroupCopyBytesMax = 256 << 20;

    // Busy groups soon release the newest sealed segment without help, so only this fraction of it counts as a gain.
    private const int NewestSegmentSavingsDivisor = 16;

    // For each group, the segment during which it was asked for a checkpoint. Owned by the log's thread, as are the next two fields.
    private readonly Dictionary<long, long> _checkpointRequestSegmentByGroup = [];
    private long _logBytesAtLastWarning;
    private long _blockedAtSegmentSequence;

    private volatile HashSet<GroupId> _groupsBlockingCompaction = [];
    private long _checkedLayoutVersion = -1;
    private int _isCompactionQueued;

    /// <summary>Whether a group's entries cannot be copied, so that the log shrinks only if the group releases them.</summary>
    public bool IsBlockedBy(GroupId group) => _groupsBlockingCompaction.Contains(group);

    /// <summary>Queues a compaction if the log has changed since the last one.</summary>
    public void QueueCompactionIfLogChanged()
    {
        if (log.BuiltInLog is { } segmentLog && segmentLog.LayoutVersion != Volatile.Read(ref _checkedLayoutVersion)
            && Interlocked.Exchange(ref _isCompactionQueued, 1) == 0)
            logWriteWorker.Enqueue(() => Compact(segmentLog));
    }

    // Returns the groups that an erasure waits for, or else the fewest of the oldest groups that are worth copying.
    private List<GroupLogDiskUsage> ChooseGroupsToCopy(List<GroupLogDiskUsage> groupUsages)
    {
        if (groupUsages is [{ DelaysErasure: true }, ..])
            return groupUsages.FindAll(static group => group.DelaysErasure);
        long bytesToCopy = 0;
        for (int groupCount = 1; groupCount <= groupUsages.Count; groupCount++)
        {
            bytesToCopy += groupUsages[groupCount - 1].EntryBytes;
            long retainedBytesAfterCopy = groupCount < groupUsages.Count
                ? groupUsages[groupCount].RetainedBytes
                : segmentBytes - (segmentBytes / NewestSegmentSavingsDivisor);
            if (bytesToCopy * FreedToCopiedRatioMin <= groupUsages[0].RetainedBytes - retainedBytesAfterCopy)
                return groupUsages[..groupCount];
        }
        return [];
    }

    private void Compact(SegmentFileLogBackend segmentLog)
    {
        long layoutVersion = segmentLog.LayoutVersion;
        bool mayHaveMoreToCompact = _blockedAtSegmentSequence != segmentLog.CurrentSegmentSequence && TryCompactOnce(segmentLog);
        Volatile.Write(ref _checkedLayoutVersion, mayHaveMoreToCompact ? -1 : layoutVersion);
        Volatile.Write(ref _isCompactionQueued, 0);
        QueueCompactionIfLogChanged();
    }

    private bool TryCompactOnce(SegmentFileLogBackend segmentLog)
    {
        List<GroupLogDiskUsage> chosenGroups = ChooseGroupsToCopy(segmentLog.GetUsageByGroup());
        if (chosenGroups.Count == 0)
        {
            _checkpointRequestSegmentByGroup.Clear();
            (_groupsBlockingCompaction, _logBytesAtLastWarning) = ([], 0);
            return false;
        }
        if (chosenGroups.FindAll(static group => group.EntryBytes > GroupCopyBytesMax) is [_, ..] oversizedGroups)
            return MarkCompactionBlocked(segmentLog, oversizedGroups, $"more than {GroupCopyBytesMax} bytes are never copied");

        List<GroupLogDiskUsage> groupsToCopy = [];
        long bytesToCopy = 0;
        foreach (GroupLogDiskUsage group in chosenGroups)
        {
            if (bytesToCopy >= CopyBatchBytesMax)
                break;
            if (ShouldDeferCopy(group, segmentLog.CurrentSegmentSequence))
                continue;
            groupsToCopy.Add(group);
            bytesToCopy += group.EntryBytes;
        }
        return groupsToCopy.Count > 0 && TryCopyGroupEntries(segmentLog, groupsToCopy);
    }

    private bool ShouldDeferCopy(GroupLogDiskUsage usage, long currentSegmentSequence)
    {
        // A copy would carry erased data into a file that the erasure keeps. The entries of a discarded log may hold such data too.
        if (WalGroupIdMapper.FindOwningGroup(log, usage.GroupId) is not { } id || findGroup(id) is { HasLogEntriesToErase: true })
            return true;
        if (usage.DelaysErasure || usage.EntryBytes * FreedToCopiedRatioMin <= segmentBytes)
            return false;
        // Many entries are cheaper to release than to copy again and again, so their group has until the next segment to write a checkpoint.
        if (!_checkpointRequestSegmentByGroup.ContainsKey(usage.GroupId) && findGroup(id)?.TryRequestCheckpoint() == true)
            _checkpointRequestSegmentByGroup[usage.GroupId] = currentSegmentSequence;
        return _checkpointRequestSegmentByGroup.GetValueOrDefault(usage.GroupId) == currentSegmentSequence;
    }

    private bool TryCopyGroupEntries(SegmentFileLogBackend segmentLog, List<GroupLogDiskUsage> groupsToCopy)
    {
        try
        {
            segmentLog.RelocateEntries(groupsToCopy.Select(static group => group.GroupId));
            return true;
        }
        catch (StorageException failure) when (failure is not StorageFailedException)
        {
            return MarkCompactionBlocked(segmentLog, groupsToCopy, failure.Message);
        }
    }

    // Gives up until the next segment, and warns again whenever the log has doubled.
    private bool MarkCompactionBlocked(SegmentFileLogBackend segmentLog, List<GroupLogDiskUsage> groups, string reason)
    {
        _blockedAtSegmentSequence = segmentLog.CurrentSegmentSequence;
        _groupsBlockingCompaction = [.. groups.Select(group => WalGroupIdMapper.FindOwningGroup(log, group.GroupId)).OfType<GroupId>()];
        foreach (GroupId id in _groupsBlockingCompaction)
            findGroup(id)?.TryRequestCheckpoint();
        if (groups[0].RetainedBytes >= 2 * _logBytesAtLastWarning)
        {
            _logBytesAtLastWarning = groups[0].RetainedBytes;
            NodeLog.LogRetained(host.Logger, host.Self, _logBytesAtLastWarning, string.Join(", ", _groupsBlockingCompaction.Take(10)), reason);
        }
        return false;
    }
}
