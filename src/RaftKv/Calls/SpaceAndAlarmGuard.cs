using RaftKv.Commands;
using RaftKv.Housekeeping;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Threads;

namespace RaftKv.Calls;

/// <summary>
/// Rejects writes that would grow the store while it is full or an alarm is active, before they use a log entry. If this member lags and misses an
/// alarm, the state machine rejects the write when it is applied.
/// </summary>
internal sealed class SpaceAndAlarmGuard(
    IRaftNode node, KeyValueStateMachine machine, StoreSpaceMonitor spaceMonitor, Func<bool> mayDropHistory)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    // Compacted pages are free on the disk only after two checkpoints. While space is short, one runs every half second.
    private static readonly TimeSpan DiskReclaimDelay = TimeSpan.FromSeconds(2);

    // When a write last found history that was about to be dropped.
    private readonly OptionalTimestamp _pendingCompactionSeenAt = new();

    /// <summary>Whether the quota or an alarm rejects puts.</summary>
    public bool RefusesPuts => machine.StoreFile.IsOpen && (machine.Metadata.Alarms.Count > 0 || spaceMonitor.IsFull);

    /// <inheritdoc cref="KeyValueStoreStatus.WriteRefusal"/>
    public string? RefusalReason =>
        RefusesPuts ? CreateAlarmError(machine.Metadata.Alarms is [var alarm, ..] ? alarm.Kind : AlarmKind.NoSpace).Message
        : node.IsShortOfSpace ? "The disk is nearly full, so this member rejects puts. Delete keys and compact, or free disk space."
        : null;

    // Otherwise the store's size and alarms mean nothing, and the node rejects the proposal with the actual reason.
    private bool IsStoreInService => node.Status is { StopReason: null, IsRebuilding: false };

    /// <summary>
    /// Lets a command use the reserve if the caller is in a <see cref="ReservedSpaceAccessScope"/>, and checks that the store has room for it.
    /// </summary>
    /// <returns>False if the caller must call <see cref="WaitForSpaceAsync"/> before it proposes the command.</returns>
    /// <exception cref="RaftKvException">The command is rejected, and was not proposed.</exception>
    public bool TryAdmit(StoreCommand command)
    {
        if (!machine.StoreFile.IsOpen)
            return true;
        if (ReservedSpaceAccessScope.CurrentReason is not ReservedSpaceAccessReason.None and var reservedSpaceReason
            && (command is OperationCommand || command.CanGrowStore)
            && MachineFormat.HasSpaceReserve(node.Status.ActiveFormat.Machine))
        {
            command.ReservedSpaceReason = reservedSpaceReason;
        }
        if (command.CanGrowStore && ShouldWaitForSpace(command, machine.RevisionSignal.Revision, waitedTime: TimeSpan.Zero))
            return false;
        ThrowIfRejected(command);
        return true;
    }

    /// <summary>Waits while a compaction or a checkpoint makes room. It polls only after the earlier writes have had their turn.</summary>
    /// <exception cref="RaftKvException">There is still no room. The command was not proposed.</exception>
    public async ValueTask WaitForSpaceAsync(StoreCommand command, ValueTask turn, TimeSpan timeout, CancellationToken cancellationToken)
    {
        (long startTimestamp, long revision) = (node.Time.GetTimestamp(), machine.RevisionSignal.Revision);
        await turn.InPlace();
        while (node.Time.GetElapsedTime(startTimestamp) is var waitedTime && waitedTime + PollInterval < timeout
            && ShouldWaitForSpace(command, revision, waitedTime))
            await InPlaceTask.WhenAny(InPlaceTask.Delay(PollInterval, node.Time), node.Stopped).OrCanceled(cancellationToken).InPlace();
        ThrowIfRejected(command);
    }

    public static RaftKvException CreateAlarmError(AlarmKind kind) => kind == AlarmKind.Corrupt
        ? new(
            "The members hold different states, and no majority agrees on which is correct. Puts and new leases are rejected until that is resolved.",
            WriteOutcome.NotApplied) { Error = RaftKvError.Storage }
        : new("The store has reached its quota, so puts and new leases are rejected. Delete keys and compact, or raise StoreBytesMax.",
            WriteOutcome.NotApplied) { Error = RaftKvError.NoSpace };

    private void ThrowIfRejected(StoreCommand command)
    {
        if (FindBlockingAlarm(command) is not { } kind || !IsStoreInService)
            return;
        if (kind == AlarmKind.NoSpace && machine.Store.IsSweepPaused && UnrepairableDamage.Describe(node, machine.Store) is { } damage)
        {
            throw new RaftKvException($"The store has reached its quota, and compaction cannot free space. {damage}", WriteOutcome.NotApplied)
            {
                Error = RaftKvError.NoSpace,
            };
        }
        throw kind != AlarmKind.NoSpace || command.ReservedSpaceReason == ReservedSpaceAccessReason.None
            ? CreateAlarmError(kind)
            : new("The store has reached its quota, and has used up the reserve for work that frees space. Compact, or raise StoreBytesMax.",
                WriteOutcome.NotApplied) { Error = RaftKvError.NoSpace };
    }

    private AlarmKind? FindBlockingAlarm(StoreCommand command)
    {
        bool isFull = command.ReservedSpaceReason == ReservedSpaceAccessReason.None
            ? spaceMonitor.IsFull
            : command.ReservedSpaceReason == ReservedSpaceAccessReason.CleanupStep && !spaceMonitor.HasReserveLeft();
        return StoredAlarmTable.FindBlockingAlarm(command, machine.Metadata.Alarms) ?? (isFull && command.CanGrowStore ? AlarmKind.NoSpace : null);
    }

    // Whether the command lacks room now, but may get it from a checkpoint, or because the leader drops the history up to a revision.
    private bool ShouldWaitForSpace(StoreCommand command, long revision, TimeSpan waitedTime)
    {
        if (waitedTime < DiskReclaimDelay && spaceMonitor.NeedsCheckpointForSpace(command.ReservedSpaceReason))
            return IsStoreInService;
        bool isLowOnDiskSpace = command.ReservedSpaceReason == ReservedSpaceAccessReason.None && spaceMonitor.IsLeaderDiskLow;
        if ((!isLowOnDiskSpace && FindBlockingAlarm(command) is null) || !IsStoreInService || machine.Store.IsSweepPaused
            || machine.Metadata.Alarms.Any(static alarm => alarm is not { Kind: AlarmKind.NoSpace, EndsByItself: true }) || !mayDropHistory())
        {
            return false;
        }
        if (Math.Max(1, machine.Store.CompactedRevision) < revision || machine.Store.CompactionPending)
        {
            _pendingCompactionSeenAt.SetToNow(node.Time);
            return true;
        }
        // If the store has room, the leader is about to clear the alarm.
        return isLowOnDiskSpace ? _pendingCompactionSeenAt.Elapsed(node.Time) < DiskReclaimDelay : spaceMonitor.IsWellBelowQuota;
    }
}
