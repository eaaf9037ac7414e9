using System.Collections.Concurrent;
using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>
/// The stall timeouts of the groups' snapshot transfers. A slow state machine looks like a hung one, so a transfer that stalls is cancelled, but the
/// next one waits twice as long. Some transfer therefore outlasts any delay. Thread-safe.
/// </summary>
internal sealed class SnapshotStallTimeoutTracker(TimeSpan initialTimeout)
{
    // Timers accept no more than 49 days.
    private static readonly TimeSpan TimeoutMax = TimeSpan.FromDays(49);

    private readonly ConcurrentDictionary<GroupId, long> _stallCountByGroup = new();

    public TimeSpan GetTimeout(GroupId group) =>
        Backoff.DelayAfterFailures(initialTimeout, TimeoutMax, 1 + _stallCountByGroup.GetValueOrDefault(group));

    public void OnStalled(GroupId group)
    {
        if (initialTimeout != Timeout.InfiniteTimeSpan)
            _stallCountByGroup.AddOrUpdate(group, 1, static (_, stalls) => stalls + 1);
    }

    public void OnCompleted(GroupId group) => _stallCountByGroup.TryRemove(group, out _);
}
