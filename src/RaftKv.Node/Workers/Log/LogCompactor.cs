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
internal sealed class LogCompactor(WriteAheadLog log, DiskWorker disk, long segmentBytes, HostServices host, Func<GroupId, IHostedGroup?> find)
{
    /// <summary>The bytes that a copy must free for each byte that it writes. The log stays within this multiple of the entries in use.</summary>
    public const int GainMin = 4;

    // All writes wait for a copy. Small groups are copied together up to the first limit. One group cannot be split, and has the second limit.
    private const long StepBytesMax = 8 << 20;
    private const long GroupBytesMax = 256 << 20;

    // Busy groups soon release the newest sealed segment without help, so only this fraction of it counts as a gain.
    private const int NewestSegmentDivisor = 16;

    // For each group, the segment during which it was asked for a checkpoint. Owned by the log's thread, as are the next two fields.
    private readonly Dictionary<long, long> _checkpointRequestedAt = [];
    private long _warnedAtBytes;
    private long _failedAt;

    private volatile HashSet<GroupId> _blocking = [];
    private long _generation = -1;
    private int _isQueued;

    /// <summary>Whether a group's entries cannot be copied, so that the log shrinks only if the group releases them.</summary>
    public bool IsBlockedBy(GroupId group) => _blocking.Contains(group);

    /// <summary>Queues a compaction if the log has changed since the last one.</summary>
    public void Tick()
    {
        if (log.Segments is { } segments && segments.Generation != Volatile.Read(ref _generation) && Interlocked.Exchange(ref _isQueued, 1) == 0)
            disk.Enqueue(() => Compact(segments));
    }

    // Returns the groups that an erasure waits for, or else the fewest of the oldest groups that are worth copying.
    private List<LogUsage> ChooseGroups(List<LogUsage> usage)
    {
        if (usage is [{ DelaysErasure: true }, ..])
            return usage.FindAll(static group => group.DelaysErasure);
        long cost = 0;
        for (int count = 1; count <= usage.Count; count++)
        {
            cost += usage[count - 1].EntryBytes;
            long remainingBytes = count < usage.Count ? usage[count].RetainedBytes : segmentBytes - (segmentBytes / NewestSegmentDivisor);
            if (cost * GainMin <= usage[0].RetainedBytes - remainingBytes)
                return usage[..count];
        }
        return [];
    }

    private void Compact(SegmentLog segments)
    {
        long generation = segments.Generation;
        bool mayHaveMore = _failedAt != segments.CurrentSegment && TryStep(segments);
        Volatile.Write(ref _generation, mayHaveMore ? -1 : generation);
        Volatile.Write(ref _isQueued, 0);
        Tick();
    }

    private bool TryStep(SegmentLog segments)
    {
        List<LogUsage> chosen = ChooseGroups(segments.Usage());
        if (chosen.Count == 0)
        {
            _checkpointRequestedAt.Clear();
            (_blocking, _warnedAtBytes) = ([], 0);
            return false;
        }
        if (chosen.FindAll(static group => group.EntryBytes > GroupBytesMax) is [_, ..] large)
            return Block(segments, large, $"more than {GroupBytesMax} bytes are never copied");

        List<LogUsage> step = [];
        long bytes = 0;
        foreach (LogUsage group in chosen)
        {
            if (bytes >= StepBytesMax)
                break;
            if (MustWait(group, segments.CurrentSegment))
                continue;
            step.Add(group);
            bytes += group.EntryBytes;
        }
        return step.Count > 0 && TryCopy(segments, step);
    }

    private bool MustWait(LogUsage usage, long segment)
    {
        // A copy would carry erased data into a file that the erasure keeps. The entries of a discarded log may hold such data too.
        if (GroupNumbers.Owner(log, usage.Group) is not { } id || find(id) is { IsErasing: true })
            return true;
        if (usage.DelaysErasure || usage.EntryBytes * GainMin <= segmentBytes)
            return false;
        // Many entries are cheaper to release than to copy again and again, so their group has until the next segment to write a checkpoint.
        if (!_checkpointRequestedAt.ContainsKey(usage.Group) && find(id)?.TryRequestCheckpoint() == true)
            _checkpointRequestedAt[usage.Group] = segment;
        return _checkpointRequestedAt.GetValueOrDefault(usage.Group) == segment;
    }

    private bool TryCopy(SegmentLog segments, List<LogUsage> step)
    {
        try
        {
            segments.Relocate(step.Select(static group => group.Group));
            return true;
        }
        catch (StorageException failure) when (failure is not StorageFailedException)
        {
            return Block(segments, step, failure.Message);
        }
    }

    // Gives up until the next segment, and warns again whenever the log has doubled.
    private bool Block(SegmentLog segments, List<LogUsage> groups, string reason)
    {
        _failedAt = segments.CurrentSegment;
        _blocking = [.. groups.Select(group => GroupNumbers.Owner(log, group.Group)).OfType<GroupId>()];
        foreach (GroupId id in _blocking)
            find(id)?.TryRequestCheckpoint();
        if (groups[0].RetainedBytes >= 2 * _warnedAtBytes)
        {
            _warnedAtBytes = groups[0].RetainedBytes;
            NodeLog.LogRetained(host.Logger, host.Self, _warnedAtBytes, string.Join(", ", _blocking.Take(10)), reason);
        }
        return false;
    }
}
