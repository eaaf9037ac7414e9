using RaftKv.Node.Driver.Inputs;
using RaftKv.Raft;

namespace RaftKv.Node.Driver.StateTransfer;

/// <summary>
/// The snapshots that this member is sending. Each transfer keeps the log after its snapshot from being released, and is cancelled when that costs
/// too much disk space.
/// </summary>
/// <remarks>
/// A transfer may retain as much log as a lagging member may, or as many bytes as it has sent if that is more. If the log grows faster than the link
/// can carry it, the receiver could never catch up anyway. That cannot happen to a receiver that the quorum needs, because nothing is committed
/// without it.
/// </remarks>
internal sealed class OutgoingSnapshotTracker(NodeDriverOptions options)
{
    // How long the log is retained after a transfer ends, because the receiver installs the snapshot before it asks for the log.
    private const int RetainLogAfterSendTicks = 600;

    // Even a tiny snapshot pauses its receiver for several flushes.
    private const long SnapshotCostInLogBytesMin = 256 * 1024;

    private readonly List<TrackedSnapshot> _trackedSnapshots = [];
    private long _appliedBytes;

    /// <summary>How many bytes of log cost as much as a snapshot, judging by the largest transfer. It is zero until a transfer has ended.</summary>
    public long SnapshotCostInLogBytes { get; private set; }

    /// <summary>Whether no transfer retains any log.</summary>
    public bool IsEmpty => _trackedSnapshots.Count == 0;

    public void AddAppliedBytes(long bytes) => _appliedBytes += bytes;

    public void OnOpened(StateOpenedInput snapshot, long nowTick) => _trackedSnapshots.Add(new TrackedSnapshot(snapshot, nowTick, _appliedBytes));

    public void OnClosed(LogIndex snapshotIndex, long nowTick)
    {
        if (_trackedSnapshots.Find(
            trackedSnapshot =>
                trackedSnapshot is { RetainLogUntilTick: null, Snapshot.IsOpen: false }
                    && trackedSnapshot.Snapshot.Position.Index == snapshotIndex) is not { } closedSnapshot)
            return;
        closedSnapshot.RetainLogUntilTick = nowTick + RetainLogAfterSendTicks;
        SnapshotCostInLogBytes = Math.Max(SnapshotCostInLogBytes, Math.Max(closedSnapshot.Snapshot.BytesSent, SnapshotCostInLogBytesMin));
    }

    /// <summary>Stops keeping the log for completed transfers once every member, and so the receiver, has applied entries beyond them.</summary>
    public void OnAppliedByAllPeers(LogIndex appliedIndex)
    {
        for (int i = _trackedSnapshots.Count - 1; i >= 0; i--)
        {
            if (_trackedSnapshots[i].RetainLogUntilTick is not null && _trackedSnapshots[i].Snapshot.Position.Index < appliedIndex)
                _trackedSnapshots.RemoveAt(i);
        }
    }

    /// <summary>Cancels the transfers of snapshots before an erased entry. They hold erased data, and could delay the erasure.</summary>
    public void CancelOlderThanErasure(LogIndex erasureReleaseIndex)
    {
        for (int i = _trackedSnapshots.Count - 1; i >= 0; i--)
        {
            if (_trackedSnapshots[i].Snapshot.Position.Index >= erasureReleaseIndex)
                continue;
            _trackedSnapshots[i].Snapshot.Cancel("the transfer was cancelled, because its snapshot is older than an erasure");
            _trackedSnapshots.RemoveAt(i);
        }
    }

    /// <summary>Cancels the transfers that retain too much log, and returns how far the remaining transfers allow the log to be released.</summary>
    /// <param name="releaseThroughIndex">How far the log could be released without any transfer.</param>
    /// <param name="spareBytes">How many bytes the disk can spare for the transfers, or null if it has plenty of space.</param>
    /// <param name="nowTick">The current tick.</param>
    public LogIndex LimitLogRelease(LogIndex releaseThroughIndex, long? spareBytes, long nowTick)
    {
        for (int i = _trackedSnapshots.Count - 1; i >= 0; i--)
        {
            TrackedSnapshot trackedSnapshot = _trackedSnapshots[i];
            long retainedBytes = _appliedBytes - trackedSnapshot.AppliedBytesAtOpen;
            // Allow two election timeouts for connecting, during which even a fast transfer sends nothing.
            bool isTooSlow = nowTick - trackedSnapshot.OpenedTick > 2 * options.ElectionTicks
                && retainedBytes > Math.Max(options.LogBytesKeptMax, trackedSnapshot.Snapshot.BytesSent);
            bool retainsTooMuchLog = isTooSlow || retainedBytes > spareBytes;
            if (retainsTooMuchLog)
            {
                trackedSnapshot.Snapshot.Cancel($"the transfer was cancelled, because {retainedBytes} bytes of log had to be kept for it. "
                    + "The link is too slow for the rate of writes, or the sender is low on disk space");
            }
            if (retainsTooMuchLog || trackedSnapshot.RetainLogUntilTick <= nowTick)
                _trackedSnapshots.RemoveAt(i);
            else
                releaseThroughIndex = LogIndex.Min(releaseThroughIndex, trackedSnapshot.Snapshot.Position.Index);
        }
        return releaseThroughIndex;
    }

    private sealed record TrackedSnapshot(StateOpenedInput Snapshot, long OpenedTick, long AppliedBytesAtOpen)
    {
        public long? RetainLogUntilTick { get; set; }
    }
}
