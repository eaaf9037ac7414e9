namespace RaftKv.Raft;

/// <summary>What became of a request to campaign.</summary>
public enum CampaignStatus : byte
{
    /// <summary>The others are being asked; <see cref="RoleChanged"/> tells how it ends.</summary>
    Started = 0,

    /// <summary>This member leads already.</summary>
    LeadsAlready = 1,

    /// <summary>
    /// This member is no voter that keeps data, its disk does not answer, or it has lost its disk and was not admitted again. Nothing has changed.
    /// </summary>
    MayNotLead = 2,

    /// <summary>
    /// A leader was heard of within the last election timeout. Nothing has changed; <see cref="RaftCore.TransferLeadership"/> is the way to take
    /// over from it.
    /// </summary>
    LeaderInContact = 3,

    /// <summary>The core stands still after a broken invariant.</summary>
    Faulted = 4,
}
