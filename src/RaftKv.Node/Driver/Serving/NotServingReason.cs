namespace RaftKv.Node.Driver.Serving;

/// <summary>Why a member refuses a request, or is not ready. <see cref="ServingPolicy"/> says when each applies.</summary>
internal enum NotServingReason : byte
{
    None,
    Stopped,
    Stopping,
    OutdatedList,
    RepairingLog,
    RebuildingState,
    FormerWitness,
    Witness,
    DataGap,
    NoLeader,
    PartiallyRestored,
    CatchingUp,
    NotAMember,
    AwaitsVote,
}
