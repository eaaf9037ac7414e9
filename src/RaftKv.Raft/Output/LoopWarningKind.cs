namespace RaftKv.Raft;

/// <summary>The subject of a <see cref="LoopWarning"/>. Work is overdue after ten election timeouts without progress.</summary>
public enum LoopWarningKind : byte
{
    /// <summary>A <see cref="Ready.Persist"/> has not been reported to <see cref="RaftCore.Persisted"/>.</summary>
    PersistOverdue = 0,

    /// <summary>Entries of <see cref="Ready.Apply"/> have not been reported to <see cref="RaftCore.Applied"/>.</summary>
    ApplyOverdue = 1,

    /// <summary>A range of <see cref="Ready.ReadLog"/> has not been passed to <see cref="RaftCore.LogRead"/>.</summary>
    LogReadOverdue = 2,

    /// <summary>Neither progress nor a result has been reported for an order of <see cref="Ready.Snapshots"/>.</summary>
    SnapshotOverdue = 3,

    /// <summary>A forwarded proposal's ID is negative, or at least 65,536 below an earlier one. The leader may drop the proposal.</summary>
    RequestIdOutsideWindow = 4,

    /// <summary>A forwarded proposal has the ID of an earlier one with another payload. The leader may drop it as a duplicate.</summary>
    RequestIdReused = 5,

    /// <summary>The log lacks entries that this member has acknowledged. The member needs an empty disk and a new incarnation.</summary>
    AcknowledgedEntriesLost = 6,
}
