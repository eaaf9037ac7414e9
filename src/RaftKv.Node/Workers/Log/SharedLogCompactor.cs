using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Workers;

/// <summary>
/// Bounds a log that groups share. Segments are freed in order, so one old entry retains everything that any group has written since. The compactor
/// asks the groups to release such entries, and to write checkpoints early if the log is large. It copies the remaining entries to the end of the
/// log, when that frees several times their size.
/// </summary>
/// <remarks>
/// Releasing alone is not enough. A group may be stopped or never write a checkpoint, and no checkpoint includes the entries after the last command.
/// </remarks>
internal sealed class SharedLogCompactor(
    WriteAheadLog log, LogWriteWorker logWriteWorker, long segmentBytes, HostServices host, IReadOnlyDictionary<GroupId, IHostedGroup> runningGroups)
{
    /// <summary>The bytes that a copy must free for each byte that it writes. The log stays within this multiple of the entries in use.</summary>
    public const int FreedToCopiedRatioMin = 4;

    // All writes wait for a copy. Small groups are copied together up to the first limit. One group cannot be split, and has the second limit.
    private const long CopyBatchBytesMax = 8 << 20;
    private const long GroupCopyBytesMax = 256 << 20;

    // Busy groups soon release the newest sealed segment without help, so only this fraction of it counts as a gain.
    private const int NewestSegmentSavingsDivisor = 16;

    // A group is asked for an early checkpoint when its oldest entry retains this many sealed segments.
    private const int SegmentsBeforeEarlyCheckpoint = 2;

    // For each group, the segment during which its copy was put off. Owned by the log's thread, as are the next three fields.
    private readonly Dictionary<long, long> _deferralSegmentByGroup = [];

    // For each group, the segment during which it was last asked for an early checkpoint.
    private readonly Dictionary<long, long> _checkpointRequestSegmentByGroup = [];
    private long _logBytesAtLastWarning;
    private long _blockedAtSegmentSequence;

    private volatile HashSet<GroupId> _groupsBlockingCompaction = [];
    private long _checkedLayoutVersion = -1;
    private int _isCompactionQueued;
    private volatile bool _hasGroupStarted;

    /// <summary>Whether a group's entries cannot be copied, so that the log shrinks only if the group releases them.</summary>
    public bool IsBlockedBy(GroupId group) => _groupsBlockingCompaction.Contains(group);

    /// <summary>Makes the next tick examine the log, because a group that was stopped may be able to release entries.</summary>
    public void OnGroupStarted() => _hasGroupStarted = true;

    /// <summary>Queues a compaction if the log has changed or a group has started since the last one.</summary>
    public void QueueCompactionIfLogChanged()
    {
        if (log.BuiltInLog is { } segmentLog && (_hasGroupStarted || segmentLog.LayoutVersion != Volatile.Read(ref _checkedLayoutVersion))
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
        _hasGroupStarted = false;
        segmentLog.TryFreeReleasedSegments();
        List<GroupLogDiskUsage> groupUsages = segmentLog.GetUsageByGroup();
        AskGroupsToShrink(groupUsages, segmentLog.CurrentSegmentSequence);
        bool mayHaveMoreToCompact = _blockedAtSegmentSequence != segmentLog.CurrentSegmentSequence && TryCompactOnce(segmentLog, groupUsages);
        Volatile.Write(ref _checkedLayoutVersion, mayHaveMoreToCompact ? -1 : layoutVersion);
        Volatile.Write(ref _isCompactionQueued, 0);
        QueueCompactionIfLogChanged();
    }

    // Each group's own thresholds for releases and checkpoints would add up to a log that grows with the number of groups.
    private void AskGroupsToShrink(List<GroupLogDiskUsage> groupUsages, long currentSegmentSequence)
    {
        if (groupUsages.Count == 0)
            return;
        Dictionary<long, long> retainedBytesByGroup = groupUsages.ToDictionary(static usage => usage.GroupId, static usage => usage.RetainedBytes);
        foreach ((_, IHostedGroup group) in runningGroups)
        {
            if (!retainedBytesByGroup.TryGetValue(group.LogShare.WalGroupId, out long retainedBytes))
                continue;
            group.LogShare.RequestRelease();
            if (retainedBytes >= SegmentsBeforeEarlyCheckpoint * segmentBytes)
                RequestEarlyCheckpoint(group.LogShare, currentSegmentSequence);
        }
    }

    // The size rule keeps early checkpoints from writing more than the log does. A group is asked once for each segment, because its old entries may
    // be kept for a lagging member, and then no checkpoint releases them.
    private void RequestEarlyCheckpoint(GroupLogShare group, long currentSegmentSequence)
    {
        if (_checkpointRequestSegmentByGroup.GetValueOrDefault(group.WalGroupId) == currentSegmentSequence
            || !group.HasOutgrownCheckpoint(assumedCheckpointBytes: segmentBytes / FreedToCopiedRatioMin))
            return;
        _checkpointRequestSegmentByGroup[group.WalGroupId] = currentSegmentSequence;
        group.RequestCheckpoint();
    }

    private bool TryCompactOnce(SegmentFileLogBackend segmentLog, List<GroupLogDiskUsage> groupUsages)
    {
        List<GroupLogDiskUsage> chosenGroups = ChooseGroupsToCopy(groupUsages);
        if (chosenGroups.Count == 0)
        {
            _deferralSegmentByGroup.Clear();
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
        if (WalGroupIdMapper.FindOwningGroup(log, usage.GroupId) is not { } id
            || runningGroups.GetValueOrDefault(id) is { HasLogEntriesToErase: true })
            return true;
        if (usage.DelaysErasure || usage.EntryBytes * FreedToCopiedRatioMin <= segmentBytes)
            return false;
        // Many entries are cheaper to release than to copy again and again, so their group has until the next segment to write a checkpoint.
        if (runningGroups.GetValueOrDefault(id)?.LogShare is { WritesCheckpoints: true } group
            && _deferralSegmentByGroup.TryAdd(usage.GroupId, currentSegmentSequence))
            RequestEarlyCheckpoint(group, currentSegmentSequence);
        return _deferralSegmentByGroup.GetValueOrDefault(usage.GroupId) == currentSegmentSequence;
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
            runningGroups.GetValueOrDefault(id)?.LogShare.RequestCheckpoint();
        if (groups[0].RetainedBytes >= 2 * _logBytesAtLastWarning)
        {
            _logBytesAtLastWarning = groups[0].RetainedBytes;
            NodeLog.LogRetained(host.Logger, host.Self, _logBytesAtLastWarning, string.Join(", ", _groupsBlockingCompaction.Take(10)), reason);
        }
        return false;
    }
}
