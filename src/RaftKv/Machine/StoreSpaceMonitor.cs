using RaftKv.Commands;
using RaftKv.Housekeeping;
using RaftKv.Node;

namespace RaftKv.Machine;

/// <summary>Compares this member's store with its quota and its disk, and accounts for the reserve.</summary>
/// <param name="node">The member.</param>
/// <param name="machine">The state machine, which must be open.</param>
/// <param name="storeBytesMax">The maximum size of the store, or 0 for no limit.</param>
internal sealed class StoreSpaceMonitor(IRaftNode node, KeyValueStateMachine machine, long storeBytesMax)
{
    private readonly long _reserveBytes = storeBytesMax - QuotaOf(storeBytesMax);
    private readonly Lock _lock = new();

    // The size at which the reserve ends, and the extensions that it includes.
    private long? _reserveLimitBytes;
    private long _reserveCreditBytes;

    /// <summary>Returns the size at which puts are rejected. The rest is reserved for work that frees space, and for writes in flight.</summary>
    public static long QuotaOf(long storeBytesMax) => storeBytesMax - (storeBytesMax / 8);

    /// <summary>Returns the fraction of a full disk's headroom that a put must leave.</summary>
    /// <remarks>A committed put that finds no space blocks the deletions behind it. Steps stop first, so that work in progress can finish.</remarks>
    public static double HeadroomFractionMin(ReservedSpaceAccessReason accessReason) => accessReason switch
    {
        ReservedSpaceAccessReason.CleanupStep => 0.25,
        ReservedSpaceAccessReason.FreesSpace => 0.125,
        _ => double.PositiveInfinity,
    };

    public bool HasQuota => storeBytesMax > 0;

    /// <summary>Whether the store has reached its quota.</summary>
    public bool IsFull => IsNearQuota(0);

    /// <summary>Whether the store is close to its quota. The margin covers the differences between the members' files.</summary>
    public bool IsNearlyFull => IsNearQuota(_reserveBytes / 4);

    /// <summary>Whether the store is far enough below its quota to clear the alarm. The margin keeps the alarm from flapping.</summary>
    public bool IsWellBelowQuota => !IsNearQuota(_reserveBytes / 2);

    /// <summary>Whether this member leads, and its disk is nearly full. A follower's disk does not limit the cluster.</summary>
    public bool IsLeaderDiskLow => node.IsShortOfSpace && node.Status.TermIfLeader is not null;

    /// <summary>Whether puts are rejected until the store shrinks.</summary>
    public bool MustShrink => IsFull || IsLeaderDiskLow || (!IsWellBelowQuota && machine.Metadata.Alarms is [{ Kind: AlarmKind.NoSpace }, ..]);

    /// <summary>Whether a full disk is about to reject work that frees space. Checkpoints return the pages that the work has copied.</summary>
    public bool NeedsCheckpointForSpace(ReservedSpaceAccessReason accessReason) =>
        accessReason != ReservedSpaceAccessReason.None && node.IsShortOfSpace
            && machine.Store.HeadroomFractionAfterWrite(0) < 1.25 * HeadroomFractionMin(accessReason);

    /// <summary>Whether the reserve allows another step of work that frees space.</summary>
    /// <remarks>
    /// Until a compaction, even such work only adds history, and a long queue adds more than any fixed reserve. So finished work extends the reserve,
    /// and only work that finishes nothing uses it up. A store that starts above its maximum size gets half a reserve.
    /// </remarks>
    public bool HasReserveLeft()
    {
        if (!HasQuota)
            return true;
        lock (_lock)
        {
            long usedBytes = machine.Store.UsedBytes;
            long creditBytes = machine.Metadata.SpaceReserveCreditBytes;
            long extendedLimitBytes = _reserveLimitBytes + (creditBytes - _reserveCreditBytes)
                ?? (usedBytes < storeBytesMax ? storeBytesMax : long.MaxValue);
            _reserveLimitBytes = Math.Min(extendedLimitBytes, Math.Max(storeBytesMax, usedBytes + (_reserveBytes / 2)));
            _reserveCreditBytes = creditBytes;
            return usedBytes < _reserveLimitBytes;
        }
    }

    private bool IsNearQuota(long marginBytes) => HasQuota && machine.Store.UsedBytes >= storeBytesMax - _reserveBytes - marginBytes;
}
