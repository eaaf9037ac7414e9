namespace RaftKv.Raft;

/// <summary>The outcome of a configuration change. Only <see cref="Appended"/> means that anything changed.</summary>
public enum ChangeStatus : byte
{
    /// <summary>The change is in the leader's log and in effect. It is complete once an entry with the same term and index is applied.</summary>
    Appended = 0,

    /// <summary>This member is not the leader. Send the request to the leader.</summary>
    NotLeader = 1,

    /// <summary>Another change is not committed yet, or a joint configuration is not left yet.</summary>
    InFlight = 2,

    /// <summary>
    /// The leader has not committed an entry in its term yet. An earlier change could otherwise compete with this change, with quorums that do not
    /// overlap (Ongaro's note on the single-server change bug, 2015).
    /// </summary>
    NoCommitInTerm = 3,

    /// <summary>A leadership transfer is in progress.</summary>
    Transferring = 4,

    /// <summary>The change is invalid. See <see cref="ChangeResult.Error"/>.</summary>
    Refused = 5,

    /// <summary>The core has stopped after an invariant violation.</summary>
    Faulted = 6,
}
