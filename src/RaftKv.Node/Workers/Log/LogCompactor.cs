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
internal sealed class LogCompactor(WriteAheadLog log, DiskWorker disk, long segmentBytes, HostServices host, Func<GroupId, IHostedGroup?> findGroup)
{
    /// <summary>The bytes that a copy must free for each byte that it writes. The log stays within this multiple of the entries in use.</summary>
    public const int FreedToCopiedRatioMin = 4;

    // All writes wait for a copy. Small groups are copied together up to the first limit. One group cannot be split, and has the second limit.
    private const long CopyBatchBytesMax = 8 << 20;
    private const long GroupCopyBytesMax = 256 << 20;

    // Busy groups soon release the newest sealed segment without help, so only this fraction of it counts as a gain.
    private const int NewestSegmentSavingsDivisor = 16;

    // For each group, the segment during which it was asked for a checkpoint. Owned by the log's thread, as are the next two fields.
    private readonly Dictionary<long, long> _checkpointRequestSegments = [];
    private long _warnedAtBytes;
    private long _failedAtSegment;

    private volatile HashSet<GroupId> _blockingGroups = [];
    private long _generation = -1;
    private int _isQueued;

    /// <summary>Whether a group's entries cannot be copied, so that the log shrinks only if the group releases them.</summary>
    public bool IsBlockedBy(GroupId group) => _blockingGroups.Contains(group);

    /// <summary>Queues a compaction if the log has changed since the last one.</summary>
    public void Tick()
    {
        if (log.BuiltInLog is { } segments && segments.LayoutVersion != Volatile.Read(ref _generation) && Interlocked.Exchange(ref _isQueued, 1) == 0)
            disk.Enqueue(() => Compact(segments));
    }

    // Returns the groups that an erasure waits for, or else the fewest of the oldest groups that are worth copying.
    private List<GroupLogUsage> ChooseGroups(List<GroupLogUsage> usage)
    {
        if (usage is [{ DelaysErasure: true }, ..])
            return usage.FindAll(static group => group.DelaysErasure);
        long bytesToCopy = 0;
        for (int count = 1; count <= usage.Count; count++)
        {
            bytesToCopy += usage[count - 1].EntryBytes;
            long remainingBytes = count < usage.Count ? usage[count].RetainedBytes : segmentBytes - (segmentBytes / NewestSegmentSavingsDivisor);
            if (bytesToCopy * FreedToCopiedRatioMin <= usage[0].RetainedBytes - remainingBytes)
                return usage[..count];
        }
        return [];
    }

    private void Compact(SegmentLog segments)
    {
        long generation = segments.LayoutVersion;
        bool mayHaveMore = _failedAtSegment != segments.CurrentSegment && TryCompactOnce(segments);
        Volatile.Write(ref _generation, mayHaveMore ? -1 : generation);
        Volatile.Write(ref _isQueued, 0);
        Tick();
    }

    private bool TryCompactOnce(SegmentLog segments)
    {
        List<GroupLogUsage> chosen = ChooseGroups(segments.GetUsageByGroup());
        if (chosen.Count == 0)
        {
            _checkpointRequestSegments.Clear();
            (_blockingGroups, _warnedAtBytes) = ([], 0);
            return false;
        }
        if (chosen.FindAll(static group => group.EntryBytes > GroupCopyBytesMax) is [_, ..] oversizedGroups)
            return MarkBlocked(segments, oversizedGroups, $"more than {GroupCopyBytesMax} bytes are never copied");

        List<GroupLogUsage> groupsToCopy = [];
        long bytes = 0;
        foreach (GroupLogUsage group in chosen)
        {
            if (bytes >= CopyBatchBytesMax)
                break;
            if (ShouldDeferCopy(group, segments.CurrentSegment))
                continue;
            groupsToCopy.Add(group);
            bytes += group.EntryBytes;
        }
        return groupsToCopy.Count > 0 && TryCopy(segments, groupsToCopy);
    }

    private bool ShouldDeferCopy(GroupLogUsage usage, long segment)
    {
        // A copy would carry erased data into a file that the erasure keeps. The entries of a discarded log may hold such data too.
        if (WalGroupIdMapper.FindOwningGroup(log, usage.Group) is not { } id || findGroup(id) is { IsErasing: true })
            return true;
        if (usage.DelaysErasure || usage.EntryBytes * FreedToCopiedRatioMin <= segmentBytes)
            return false;
        // Many entries are cheaper to release than to copy again and again, so their group has until the next segment to write a checkpoint.
        if (!_checkpointRequestSegments.ContainsKey(usage.Group) && findGroup(id)?.TryRequestCheckpoint() == true)
            _checkpointRequestSegments[usage.Group] = segment;
        return _checkpointRequestSegments.GetValueOrDefault(usage.Group) == segment;
    }

    private bool TryCopy(SegmentLog segments, List<GroupLogUsage> groupsToCopy)
    {
        try
        {
            segments.Relocate(groupsToCopy.Select(static group => group.Group));
            return true;
        }
        catch (StorageException failure) when (failure is not StorageFailedException)
        {
            return MarkBlocked(segments, groupsToCopy, failure.Message);
        }
    }

    // Gives up until the next segment, and warns again whenever the log has doubled.
    private bool MarkBlocked(SegmentLog segments, List<GroupLogUsage> groups, string reason)
    {
        _failedAtSegment = segments.CurrentSegment;
        _blockingGroups = [.. groups.Select(group => WalGroupIdMapper.FindOwningGroup(log, group.Group)).OfType<GroupId>()];
        foreach (GroupId id in _blockingGroups)
            findGroup(id)?.TryRequestCheckpoint();
        if (groups[0].RetainedBytes >= 2 * _warnedAtBytes)
        {
            _warnedAtBytes = groups[0].RetainedBytes;
            NodeLog.LogRetained(host.Logger, host.Self, _warnedAtBytes, string.Join(", ", _blockingGroups.Take(10)), reason);
        }
        return false;
    }
}
