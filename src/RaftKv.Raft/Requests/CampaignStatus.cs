namespace RaftKv.Raft;

/// <summary>The result of a request to start an election.</summary>
public enum CampaignStatus : byte
{
    /// <summary>The election has started. <see cref="RoleChanged"/> reports its outcome.</summary>
    Started = 0,

    /// <summary>This member leads already.</summary>
    LeadsAlready = 1,

    /// <summary>
    /// This member is not a voter that stores data, its disk is stalled, or it lost its disk and was not readmitted. Nothing has changed.
    /// </summary>
    MayNotLead = 2,

    /// <summary>
    /// This member heard from a leader within the last election timeout. Nothing has changed. Use <see cref="RaftCore.TransferLeadership"/> to
    /// replace that leader.
    /// </summary>
    LeaderInContact = 3,

    /// <summary>The core has stopped after an invariant violation.</summary>
    Faulted = 4,
}
