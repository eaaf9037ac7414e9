using RaftKv.Diagnostics;
using RaftKv.Raft;

namespace RaftKv.Node.Driver.Autopilot;

/// <summary>
/// Assigns roles as replicas come and go. A pure function from the leader's view of the members to at most one step. No step lowers the fault
/// tolerance or takes the number of voters below the target. Safety depends on Raft alone, so a wrong view cannot lose data.
/// </summary>
/// <remarks>
/// Learners that the core is about to promote are left alone until they have been unreachable for a long time. A witness cannot become a learner, so
/// it is removed where a voter would be demoted.
/// </remarks>
internal static class AutopilotMembershipPolicy
{
    /// <summary>Returns the most urgent step, or null if nothing is to be done.</summary>
    /// <param name="members">All members, ordered by ID. The configuration must not be joint.</param>
    /// <param name="settings">The target number of voters and the timeouts.</param>
    public static MembershipDecision? Decide(IReadOnlyList<MemberHealth> members, AutopilotSettings settings)
    {
        // Without a quorum a change cannot be committed, and would only obstruct a recovery.
        if (!IsQuorum(members, member => !member.IsUnreachable))
            return null;
        return ReplaceFailedVoter(members, settings) ?? PromoteLearners(members, settings)
            ?? DemoteSurplusVoter(members, settings) ?? RemoveStoppedOrDeadLearners(members, settings) ?? StepDownIfDraining(members)
            ?? RebalanceVoterPlacement(members) ?? RebalanceToSurviveZoneLoss(members, settings);
    }

    /// <summary>
    /// Whether the cluster needs another voter. A learner is then promoted once it has been fit for long enough and any failing voter has timed out.
    /// </summary>
    public static bool NeedsAnotherVoter(IReadOnlyList<MemberHealth> members, AutopilotSettings settings)
    {
        MemberHealth[] membersAfterTimeouts =
            [.. members.Select(member => member.IsUnreachable || member.IsBehind ? member with { UnreachableTicks = long.MaxValue } : member)];
        AutopilotSettings settingsWithoutDelay = settings with { PromoteAfterTicks = 0 };
        return (ReplaceFailedVoter(membersAfterTimeouts, settingsWithoutDelay)
            ?? PromoteLearners(membersAfterTimeouts, settingsWithoutDelay)) is not null;
    }

    /// <summary>
    /// Whether a stopping voter will be demoted if it waits, because there is a surplus voter or a reachable learner to replace it.
    /// </summary>
    public static bool CanReplaceVoterSoon(IReadOnlyList<MemberHealth> members, AutopilotSettings settings) =>
        members.Count(member => member.HasVote) > settings.TargetVoterCount
        || members.Any(member => member is { Kind: MemberKind.Learner, IsUnreachable: false, IsStopping: false });

    /// <summary>
    /// Whether a voter could ever be demoted: there is a surplus voter, or a learner that is not stopping, even if that learner is slow or
    /// unreachable.
    /// </summary>
    public static bool CanEverReplaceVoter(IReadOnlyList<MemberHealth> members, AutopilotSettings settings) =>
        members.Count(member => member.HasVote) > settings.TargetVoterCount || members.Any(member => member is { HasVote: false, IsStopping: false });

    /// <summary>Whether the voters that respond, have caught up and are not stopping are a quorum.</summary>
    public static bool HasHealthyQuorum(IReadOnlyList<MemberHealth> members) => IsQuorum(members, member => member.TicksEligibleAsVoter is not null);

    /// <summary>
    /// Whether a learner is stopping. A stopping leader removes that learner first, because the next leader would not know that the learner has left
    /// permanently.
    /// </summary>
    public static bool HasStoppingLearner(IReadOnlyList<MemberHealth> members) =>
        members.Any(member => member is { HasVote: false, IsStopping: true, IsDraining: false });

    private static bool IsQuorum(IReadOnlyList<MemberHealth> members, Func<MemberHealth, bool> isAvailable) =>
        !QuorumLossDiagnosis.IsQuorumLost(members.Count(member => member.HasVote), members.Count(member => member.HasVote && isAvailable(member)));

    // Replaces a voter that is dead, cannot write or is stopping. A stopping voter may return soon, so the other failed voters are replaced first.
    // The leader is replaced last. A removal is final, so a witness is not replaced just because it is stopping.
    private static MembershipDecision? ReplaceFailedVoter(IReadOnlyList<MemberHealth> members, AutopilotSettings settings)
    {
        bool hasSurplusVoters = members.Count(member => member.HasVote) > settings.TargetVoterCount;
        IEnumerable<MemberHealth> failedVoters = members
            .Where(member => member is { Kind: MemberKind.Voter, IsStopping: true }
                || (member.HasVote && Math.Max(member.UnreachableTicks, member.BehindTicks) >= settings.ReplaceAfterTicks))
            .OrderBy(member => member.IsLeader).ThenBy(member => member.IsStopping);
        foreach (MemberHealth voter in failedVoters)
        {
            MemberHealth? successor = hasSurplusVoters
                ? null
                : PromotableLearners(members, voter.IsStopping ? 0 : settings.PromoteAfterTicks, outgoingVoter: voter).FirstOrDefault();
            if ((successor is null && !hasSurplusVoters) || (voter.IsLeader && HasStoppingLearner(members)))
                continue;

            // Delay promoting a higher ordinal. If a StatefulSet scales to zero, that pod stops moments later, and low ordinals must stay voters.
            if (voter.IsStopping && successor?.PodOrdinal > voter.PodOrdinal && voter.StoppingTicks < settings.PromoteAfterTicks)
                continue;
            if (voter.IsLeader && ChooseNextLeader(members) is { } nextLeader)
                return new($"Leadership moves to member {nextLeader.Id}, because leader {voter.Id} is shutting down.")
                {
                    LeadershipTransferTarget = nextLeader.Id,
                };
            string reason = voter.IsStopping ? "it is shutting down"
                : voter.IsUnreachable ? "it has been unreachable for longer than ReplaceVoterAfter"
                : "it has lagged behind the log for longer than ReplaceVoterAfter (check its disk)";
            if (voter.Kind == MemberKind.Witness)
                return RemoveWitness(voter, successor, reason);
            return successor is null
                ? new($"Member {voter.Id} becomes a learner, because {reason} and there are surplus voters.") { MembersToDemote = [voter.Id] }
                : SwapVoter(voter, successor, reason);
        }
        return null;
    }

    // Adds voters, but only to reach an odd number. An even number tolerates no more failures than the odd number below it. With two voters, neither
    // could be restarted.
    private static MembershipDecision? PromoteLearners(IReadOnlyList<MemberHealth> members, AutopilotSettings settings)
    {
        int voterCount = members.Count(member => member.HasVote);
        int promotionCount = Math.Min(settings.TargetVoterCount - voterCount, voterCount % 2 == 0 ? 1 : 2);
        List<NodeId> promotedLearners = [];
        while (promotedLearners.Count < promotionCount && PromotableLearners(members, settings.PromoteAfterTicks).FirstOrDefault() is { } successor)
        {
            promotedLearners.Add(successor.Id);
            members = [.. members.Select(member => member == successor ? successor with { Kind = MemberKind.Voter } : member)];
        }
        return promotionCount > 0 && promotedLearners.Count == promotionCount
            ? new(
                $"Promoting {MemberListFormatter.Format(promotedLearners)}, "
                    + $"because Voters is {settings.TargetVoterCount} and the cluster has {voterCount}.")
            {
                MembersToPromote = promotedLearners,
            }
            : null;
    }

    // Demotes a surplus voter, but only if the number of voters is even. With an odd number that would lower the fault tolerance, so the demotion
    // waits until a voter stops or dies. The voters with data must remain a majority, or witnesses could outnumber the only copy.
    private static MembershipDecision? DemoteSurplusVoter(IReadOnlyList<MemberHealth> members, AutopilotSettings settings)
    {
        int voterCount = members.Count(member => member.HasVote);
        int witnessCount = members.Count(member => member.Kind == MemberKind.Witness);
        if (voterCount <= settings.TargetVoterCount || voterCount % 2 != 0 || 2 * witnessCount >= voterCount - 1)
            return null;
        MemberHealth? voter = members.Where(member => member is { Kind: MemberKind.Voter, IsLeader: false })
            .OrderBy(member => member.IsHealthy).ThenByDescending(member => CountVotersInZone(members, member.Zone)).FirstOrDefault();
        return voter is null
            ? null
            : new($"Member {voter.Id} becomes a learner, because Voters is {settings.TargetVoterCount} and the cluster has {voterCount}.")
            {
                MembersToDemote = [voter.Id],
            };
    }

    private static MembershipDecision? RemoveStoppedOrDeadLearners(IReadOnlyList<MemberHealth> members, AutopilotSettings settings)
    {
        NodeId[] stoppedLearners = [.. members.Where(member => member is { HasVote: false, MayExit: true } or
            { HasVote: false, IsStopping: true, IsUnreachable: true }).Select(member => member.Id)];
        if (stoppedLearners.Length > 0)
            return new($"Removing {MemberListFormatter.Format(stoppedLearners)}, because of a graceful shutdown.")
            {
                MembersToRemove = stoppedLearners,
            };
        NodeId[] deadLearners =
            [.. members.Where(member => !member.HasVote && member.UnreachableTicks >= settings.RemoveAfterTicks).Select(member => member.Id)];
        return deadLearners.Length > 0
            ? new($"Removing {MemberListFormatter.Format(deadLearners)}, because no response arrived within RemoveMemberAfter.")
            {
                MembersToRemove = deadLearners,
            }
            : null;
    }

    // Transfers leadership as soon as the leader drains, even if it must remain a voter, because it may be killed at any moment.
    private static MembershipDecision? StepDownIfDraining(IReadOnlyList<MemberHealth> members) =>
        members.FirstOrDefault(member => member is { IsLeader: true, IsDraining: true }) is { } leader && ChooseNextLeader(members) is { } nextLeader
            ? new($"Leadership moves to member {nextLeader.Id}, because leader {leader.Id} is shutting down.")
            {
                LeadershipTransferTarget = nextLeader.Id,
            }
            : null;

    // Swaps a voter for a better placed learner. Nothing has failed, so the swap only adds risk, and requires a proven learner and a quorum of proven
    // voters.
    private static MembershipDecision? RebalanceVoterPlacement(IReadOnlyList<MemberHealth> members) =>
        members.All(member => !member.HasVote || member.TicksEligibleAsVoter is not null)
            && IsQuorum(members, member => member.IsStablyEligibleAsVoter)
            ? SpreadAcrossZones(members) ?? PreferLowPodOrdinals(members)
            : null;

    // A bootstrap or a rollout can leave a quorum in one zone, and then no learner is proven yet. So a single swap that ends this state may promote
    // a learner that is about as old as that zone's youngest voter, or that succeeds a voter of its own zone. If it crashes, a quorum remains.
    private static MembershipDecision? RebalanceToSurviveZoneLoss(IReadOnlyList<MemberHealth> members, AutopilotSettings settings)
    {
        MemberHealth[] voters = [.. members.Where(member => member.HasVote)];
        int failuresTolerated = (voters.Length - 1) / 2;
        MemberHealth[] majorityZoneVoters =
            [.. voters.Where(member => CountVotersInZone(members, member.Zone) > failuresTolerated).OrderBy(member => member.LeaderContactTicks)];
        if (majorityZoneVoters.Length != failuresTolerated + 1 || voters.Any(member => member.TicksEligibleAsVoter is null || member.Zone is null))
            return null;
        MemberHealth? voter = majorityZoneVoters.FirstOrDefault(member => member is { Kind: MemberKind.Voter, IsLeader: false });
        MemberHealth? successor = PromotableLearners(members, settings.PromoteAfterTicks).FirstOrDefault(
            learner => learner is { Zone: not null, HasCrashedRecently: false }
            && CountVotersInZone(members, learner.Zone) < failuresTolerated
            && (learner.IsInZoneWithStoppedVoter || 2 * learner.TicksEligibleAcrossTerms > majorityZoneVoters[0].LeaderContactTicks));
        return voter is null || successor is null ? null : SwapVoter(voter, successor, $"the quorum would not survive the loss of zone {voter.Zone}");
    }

    // Swaps a voter only for a learner whose zone has at least two fewer voters, so that the swap is never reversed.
    private static MembershipDecision? SpreadAcrossZones(IReadOnlyList<MemberHealth> members)
    {
        MemberHealth? voter = members.Where(member => member is { Kind: MemberKind.Voter, IsLeader: false, Zone: not null })
            .MaxBy(member => CountVotersInZone(members, member.Zone));
        MemberHealth? successor = StablePromotableLearners(members).FirstOrDefault(member => member.Zone is not null);
        if (voter is null || successor is null)
            return null;
        (int sourceZoneVoterCount, int targetZoneVoterCount) = (CountVotersInZone(members, voter.Zone), CountVotersInZone(members, successor.Zone));
        return sourceZoneVoterCount - targetZoneVoterCount < 2
            ? null
            : SwapVoter(
                voter, successor, $"zone {voter.Zone} has {sourceZoneVoterCount} voters and zone {successor.Zone} has {targetZoneVoterCount}");
    }

    // Prefers low ordinals as voters, because a StatefulSet removes its highest ordinals first and starts its lowest first. A swap never makes the
    // spread of voters over the zones less even.
    private static MembershipDecision? PreferLowPodOrdinals(IReadOnlyList<MemberHealth> members)
    {
        foreach (MemberHealth voter in members.Where(member => member.Kind == MemberKind.Voter).OrderByDescending(member => member.PodOrdinal))
        {
            MemberHealth? successor = StablePromotableLearners(members, outgoingVoter: voter).FirstOrDefault(
                learner => learner.PodOrdinal < voter.PodOrdinal
                && (learner.Zone == voter.Zone || CountVotersInZone(members, learner.Zone) < CountVotersInZone(members, voter.Zone)));
            if (successor is null)
                continue;
            string reason = $"ordinal {successor.PodOrdinal} is preferred to ordinal {voter.PodOrdinal}";
            return voter.IsLeader && ChooseNextLeader(members) is { } nextLeader
                ? new($"Leadership moves to member {nextLeader.Id}, because leader {voter.Id} gives up its vote: {reason}.")
                {
                    LeadershipTransferTarget = nextLeader.Id,
                }
                : SwapVoter(voter, successor, reason);
        }

        return null;
    }

    private static MemberHealth? ChooseNextLeader(IReadOnlyList<MemberHealth> members) => members
        .Where(member => member is { Kind: MemberKind.Voter, IsLeader: false, TicksEligibleAsVoter: not null }).MinBy(
            member => member.PodOrdinal ?? int.MaxValue);

    // The learners that can be promoted, best first: those that have not crashed, then by fewest voters in the zone, then proven, then lowest
    // ordinal, then fit for longest.
    private static IEnumerable<MemberHealth> PromotableLearners(
        IReadOnlyList<MemberHealth> members, long eligibleTicksMin, MemberHealth? outgoingVoter = null) => members
        .Where(member => member.Kind == MemberKind.Learner && member.TicksEligibleAsVoter >= eligibleTicksMin)
        .OrderBy(member => member.HasCrashedRecently)
        .ThenBy(member => CountVotersInZone(members, member.Zone) - (outgoingVoter is not null && outgoingVoter.Zone == member.Zone ? 1 : 0))
        .ThenByDescending(member => member.IsStablyEligibleAsVoter).ThenBy(member => member.PodOrdinal ?? int.MaxValue)
        .ThenByDescending(member => member.TicksEligibleAsVoter);

    private static IEnumerable<MemberHealth> StablePromotableLearners(IReadOnlyList<MemberHealth> members, MemberHealth? outgoingVoter = null) =>
        PromotableLearners(members, eligibleTicksMin: 0, outgoingVoter).Where(member => member.IsStablyEligibleAsVoter);

    private static int CountVotersInZone(IReadOnlyList<MemberHealth> members, string? zone) =>
        members.Count(member => member.HasVote && member.Zone == zone);

    private static MembershipDecision RemoveWitness(MemberHealth witness, MemberHealth? successor, string reason) =>
        new($"Removing witness {witness.Id}{(successor is null ? "" : $" and promoting member {successor.Id}")}, because {reason}.")
        {
            MembersToPromote = successor is null ? [] : [successor.Id],
            MembersToRemove = [witness.Id],
        };

    private static MembershipDecision SwapVoter(MemberHealth voter, MemberHealth successor, string reason) =>
        new($"Member {voter.Id} hands its vote to member {successor.Id}, because {reason}.")
        {
            MembersToPromote = [successor.Id],
            MembersToDemote = [voter.Id],
        };
}
