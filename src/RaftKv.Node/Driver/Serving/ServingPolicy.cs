namespace RaftKv.Node.Driver.Serving;

/// <summary>
/// Every reason why a running member does not serve, vote or lead, or is not ready. It is pure: <c>ServingMonitor</c> reads the facts, and
/// <c>ServingExecutor</c> acts. <c>StartPolicy</c> has the reasons why a member does not start.
/// </summary>
/// <remarks>
/// In each list, the first rule that applies wins. A request that no rule refuses can still time out, or be refused for its size, for overload or
/// for a lack of disk space. Tests: ServingPolicyTests.
/// </remarks>
internal static class ServingPolicy
{
    private enum RequestKind
    {
        WriteReadOrTransfer,
        MembershipChange,
        Snapshot,
    }

    public static ServingDecision Decide(in ServingFacts facts)
    {
        RaftParticipation participation = FindParticipation(facts);
        DriverAction nextAction = FindNextAction(facts);
        return new ServingDecision
        {
            RequestRefusal = FindRefusal(facts, RequestKind.WriteReadOrTransfer),
            MembershipChangeRefusal = FindRefusal(facts, RequestKind.MembershipChange),
            SnapshotRefusal = FindRefusal(facts, RequestKind.Snapshot),
            // A witness applies no commands, so it has neither results nor a state.
            FailsAcceptedRequests = facts.IsWitness,
            // Until the member knows its role, the gap may yet be closed by a snapshot.
            HoldsAcceptedRequests = facts.HasGap,
            IsRebuilding = IsRebuilding(facts),
            IsFormerWitness = IsFormerWitness(facts),
            IsSettled = nextAction == DriverAction.Run && !facts.IsStopRequested && !facts.IsDraining && !IsFormerWitness(facts),
            Participation = participation,
            // A leader with a gap could not supply the commands that it has acknowledged.
            MayLead = participation == RaftParticipation.Full && !facts.HasGap,
            NextAction = nextAction,
        };
    }

    /// <summary>Returns why a rollout must not stop the next member yet.</summary>
    public static NotServingReason FindUnreadiness(in ServingFacts facts, in ReadinessFacts readiness) => (facts, readiness) switch
    {
        ({ IsStopped: true }, _) => NotServingReason.Stopped,
        // A draining member still serves its own application, but should get no more traffic.
        ({ IsStopRequested: true } or { IsDraining: true }, _) => NotServingReason.Stopping,
        _ when IsFormerWitness(facts) || facts.Repair == RepairKind.SetAside => NotServingReason.FormerWitness,
        (_, { IsListedAsWitness: true }) => NotServingReason.Witness,
        ({ Repair: RepairKind.Log }, _) => NotServingReason.RepairingLog,
        ({ Repair: not RepairKind.None } or { IsStateUntrusted: true }, _) => NotServingReason.RebuildingState,
        ({ ListCheck: not MemberListCheck.Trusted }, _) or (_, { HasLeader: false }) => NotServingReason.NoLeader,
        // The store refuses the application's requests itself, because the restore's own commands must pass.
        (_, { IsPartiallyRestored: true }) => NotServingReason.PartiallyRestored,
        ({ IsInstallingSnapshot: true }, _) or (_, { IsCaughtUp: false }) => NotServingReason.CatchingUp,
        (_, { IsMember: false }) => NotServingReason.NotAMember,
        ({ HasGap: true } or { IsWitness: true }, _) => NotServingReason.DataGap,
        (_, { HasHadIntendedRole: false }) => NotServingReason.AwaitsVote,
        _ => NotServingReason.None,
    };

    /// <param name="hasOtherCopy">Whether another voter stores data.</param>
    /// <param name="isApplyHalted">Whether the damage has failed a batch.</param>
    public static DamageResponse RespondToDamage(bool hasOtherCopy, bool isApplyHalted) => (hasOtherCopy, isApplyHalted) switch
    {
        (true, _) => DamageResponse.DistrustState,
        // The only copy: no other member could lead meanwhile, and a read of a damaged page fails by its checksum.
        (false, false) => DamageResponse.ServeUndamagedParts,
        // The last other voter has left since the batch failed, so no rebuild is possible.
        (false, true) => DamageResponse.Stop,
    };

    // The reasons have the same order as in FindUnreadiness.
    private static NotServingReason FindRefusal(in ServingFacts facts, RequestKind kind) => (facts, kind) switch
    {
        ({ IsStopped: true }, _) => NotServingReason.Stopped,
        // A member that stops still sends its state, because its replacement may need it.
        ({ IsStopRequested: true }, not RequestKind.Snapshot) => NotServingReason.Stopping,
        // A follower's write could now be acknowledged after the leader's last backup.
        ({ IsDraining: true, IsApplicationDrained: true, IsLeader: false }, not RequestKind.Snapshot) => NotServingReason.Stopping,
        // A change of membership needs no state, and an operator may need one to get out of this.
        (_, RequestKind.WriteReadOrTransfer) when IsFormerWitness(facts) => NotServingReason.FormerWitness,
        ({ Repair: RepairKind.SetAside }, _) => NotServingReason.FormerWitness,
        ({ Repair: RepairKind.Log }, _) => NotServingReason.RepairingLog,
        ({ Repair: RepairKind.State } or { IsStateUntrusted: true }, _) => NotServingReason.RebuildingState,
        // While the check is only pending, requests wait as they do for any election.
        ({ ListCheck: MemberListCheck.Outdated }, _) => NotServingReason.OutdatedList,
        ({ HasGap: true }, RequestKind.Snapshot) => NotServingReason.DataGap,
        _ => NotServingReason.None,
    };

    private static RaftParticipation FindParticipation(in ServingFacts facts) => facts switch
    {
        { IsStopped: true } or { ListCheck: not MemberListCheck.Trusted } => RaftParticipation.None,
        // A damaged log may have lost a vote or an acknowledged entry. The other repairs replace the log.
        { Repair: not RepairKind.None } => RaftParticipation.Observes,
        // The core is paused. A leader whose quorum includes this member would step down without the responses, which promise nothing durable.
        { IsInstallingSnapshot: true } => RaftParticipation.HeartbeatsOnly,
        // Outside its trial, a former witness votes and acknowledges as a witness does, because the quorum may need it.
        { IsOnTrial: true, HasGap: true } => RaftParticipation.Observes,
        // An untrusted state does not affect the log.
        _ => RaftParticipation.Full,
    };

    private static DriverAction FindNextAction(in ServingFacts facts) => facts switch
    {
        { IsStopped: true } => DriverAction.None,
        { ListCheck: MemberListCheck.Outdated } or { Repair: not RepairKind.None, IsRepairFinished: true } => DriverAction.BeReplaced,
        { ListCheck: MemberListCheck.Pending } => DriverAction.AwaitPeers,
        { Repair: not RepairKind.None } => DriverAction.ContinueRepair,
        { IsInstallingSnapshot: true } => DriverAction.AwaitInstallation,
        { IsStateUntrusted: false } => DriverAction.Run,
        // A leader replicates the others' writes until one of them takes over.
        { IsLeader: true } => DriverAction.TransferLeadership,
        { HasUsedUpRebuilds: false } => DriverAction.BeginRebuild,
        _ => DriverAction.GiveUp,
    };

    // A damaged log is repaired first.
    private static bool IsRebuilding(in ServingFacts facts) => IsFormerWitness(facts) || facts
        is { IsStateUntrusted: true }
        or { Repair: RepairKind.State, IsRepairFinished: false }
        or { Repair: RepairKind.Log, IsRepairFinished: false, StartedDistrusted: true };

    private static bool IsFormerWitness(in ServingFacts facts) => facts.LacksExpectedData || facts.IsOnTrial;
}
