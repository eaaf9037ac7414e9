using RaftKv.Diagnostics;
using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>
/// Roles follow the replicas: a pure function from the members as their leader sees them to at most one step. No step lowers the number of failures
/// that the cluster bears, or the voters below those wanted. Safety rests on Raft alone: a wrong view costs no data.
/// </summary>
/// <remarks>Witnesses, and learners that the core is about to promote, are left as they are until they have been away for long.</remarks>
internal static class MembershipPolicy
{
    /// <summary>The next step, the most urgent first; null when there is none.</summary>
    /// <param name="members">All members, ascending, under a configuration that is not joint.</param>
    /// <param name="rules">What is aimed at.</param>
    public static MembershipDecision? Decide(IReadOnlyList<MemberView> members, PolicyRules rules)
    {
        // What cannot be committed would only stand in the way of a recovery.
        if (!IsQuorum(members, member => !member.IsAbsent))
            return null;
        return Relieve(members, rules) ?? Grow(members, rules) ?? Shrink(members, rules) ?? Prune(members, rules) ?? StepDown(members)
            ?? Prefer(members);
    }

    /// <summary>Whether a learner will be given a vote that the cluster lacks, once it is steady and a failing voter has been waited for.</summary>
    public static bool HasVacancy(IReadOnlyList<MemberView> members, PolicyRules rules)
    {
        MemberView[] later = [.. members.Select(member => member.IsAbsent || member.IsBehind ? member with { SilentTicks = long.MaxValue } : member)];
        PolicyRules atOnce = rules with { SteadyTicks = 0 };
        return (Relieve(later, atOnce) ?? Grow(later, atOnce)) is not null;
    }

    /// <summary>Whether a voter that stops can be rid of its vote if it waits: it is one too many, or a learner is there.</summary>
    public static bool MayRelieve(IReadOnlyList<MemberView> members, PolicyRules rules) =>
        members.Count(member => member.Votes) > rules.Voters
        || members.Any(member => member is { Kind: MemberKind.Learner, IsAbsent: false, IsStopping: false });

    /// <summary>Whether a vote could move at some time: there is one too many, or a learner that is not stopping, however slow or silent.</summary>
    public static bool HasSuccessor(IReadOnlyList<MemberView> members, PolicyRules rules) =>
        members.Count(member => member.Votes) > rules.Voters || members.Any(member => member is { Votes: false, IsStopping: false });

    /// <summary>Whether the voters that respond, have caught up and are not stopping are a quorum.</summary>
    public static bool HasQuorumOfFitVoters(IReadOnlyList<MemberView> members) => IsQuorum(members, member => member.FitTicks is not null);

    /// <summary>Whether a learner stops. A leader that stops removes it first, for the next one would not know that it has gone for good.</summary>
    public static bool HasStoppingLearner(IReadOnlyList<MemberView> members) =>
        members.Any(member => member is { Votes: false, IsStopping: true, IsDraining: false });

    private static bool IsQuorum(IReadOnlyList<MemberView> members, Func<MemberView, bool> isAvailable) =>
        !QuorumLoss.IsLost(members.Count(member => member.Votes), members.Count(member => member.Votes && isAvailable(member)));

    // A voter that is dead, cannot write or stops has failed already. One that stops may be back soon, so the others go first; the leader goes last.
    private static MembershipDecision? Relieve(IReadOnlyList<MemberView> members, PolicyRules rules)
    {
        bool isSurplus = members.Count(member => member.Votes) > rules.Voters;
        IEnumerable<MemberView> failed = members
            .Where(member => member.Kind == MemberKind.Voter
                && (member.IsStopping || member.SilentTicks >= rules.ReplaceTicks || member.BehindTicks >= rules.ReplaceTicks))
            .OrderBy(member => member.IsLeader).ThenBy(member => member.IsStopping);
        foreach (MemberView voter in failed)
        {
            MemberView? heir = isSurplus ? null : Heirs(members, voter.IsStopping ? 0 : rules.SteadyTicks, without: voter).FirstOrDefault();
            if ((heir is null && !isSurplus) || (voter.IsLeader && HasStoppingLearner(members)))
                continue;

            // The pods of a StatefulSet that is scaled to zero get their signals moments apart. Their votes must stay with the first volumes.
            if (voter.IsStopping && heir?.Ordinal > voter.Ordinal && voter.StoppingTicks < rules.SteadyTicks)
                continue;
            if (voter.IsLeader && NextLeader(members) is { } next)
                return new($"Leadership moves to member {next.Id}, because leader {voter.Id} is shutting down.") { NextLeader = next.Id };
            string reason = voter.IsStopping ? "it is shutting down"
                : voter.IsAbsent ? "it has been unreachable for longer than ReplaceVoterAfter"
                : "it has lagged behind the log for longer than ReplaceVoterAfter (check its disk)";
            return heir is null
                ? new($"Member {voter.Id} becomes a learner, because {reason} and there are surplus voters.") { Demoted = [voter.Id] }
                : Swap(voter, heir, reason);
        }
        return null;
    }

    // An even number bears no more than one less, and two voters would both have to run: a single replica could not be rolled.
    private static MembershipDecision? Grow(IReadOnlyList<MemberView> members, PolicyRules rules)
    {
        int voters = members.Count(member => member.Votes);
        int step = Math.Min(rules.Voters - voters, voters % 2 == 0 ? 1 : 2);
        List<NodeId> promoted = [];
        while (promoted.Count < step && Heirs(members, rules.SteadyTicks).FirstOrDefault() is { } heir)
        {
            promoted.Add(heir.Id);
            members = [.. members.Select(member => member == heir ? heir with { Kind = MemberKind.Voter } : member)];
        }
        return step > 0 && promoted.Count == step
            ? new($"Promoting {MemberWords.Of(promoted)}, because Voters is {rules.Voters} and the cluster has {voters}.") { Promoted = promoted }
            : null;
    }

    // From an odd number one less would bear less: that waits until a voter stops or dies.
    private static MembershipDecision? Shrink(IReadOnlyList<MemberView> members, PolicyRules rules)
    {
        int voters = members.Count(member => member.Votes);
        if (voters <= rules.Voters || voters % 2 != 0)
            return null;
        MemberView? voter = members.Where(member => member is { Kind: MemberKind.Voter, IsLeader: false })
            .OrderBy(member => member.IsHealthy).ThenByDescending(member => VotersIn(members, member.Zone)).FirstOrDefault();
        return voter is null
            ? null
            : new($"Member {voter.Id} becomes a learner, because Voters is {rules.Voters} and the cluster has {voters}.") { Demoted = [voter.Id] };
    }

    private static MembershipDecision? Prune(IReadOnlyList<MemberView> members, PolicyRules rules)
    {
        NodeId[] stopped = [.. members.Where(member => member is { Votes: false, IsReleased: true } or
            { Votes: false, IsStopping: true, IsAbsent: true }).Select(member => member.Id)];
        if (stopped.Length > 0)
            return new($"Removing {MemberWords.Of(stopped)}, because of a graceful shutdown.") { Removed = stopped };
        NodeId[] dead = [.. members.Where(member => !member.Votes && member.SilentTicks >= rules.RemoveTicks).Select(member => member.Id)];
        return dead.Length > 0
            ? new($"Removing {MemberWords.Of(dead)}, because no response arrived within RemoveMemberAfter.") { Removed = dead }
            : null;
    }

    // A draining leader may be killed at any moment, so it does not wait for its stop even when it has to keep its vote.
    private static MembershipDecision? StepDown(IReadOnlyList<MemberView> members) =>
        members.FirstOrDefault(member => member is { IsLeader: true, IsDraining: true }) is { } leader && NextLeader(members) is { } next
            ? new($"Leadership moves to member {next.Id}, because leader {leader.Id} is shutting down.") { NextLeader = next.Id }
            : null;

    // Nothing has failed, so a move can only add risk. It needs a proven heir and a quorum of proven voters.
    private static MembershipDecision? Prefer(IReadOnlyList<MemberView> members) =>
        members.All(member => !member.Votes || member.FitTicks is not null) && IsQuorum(members, member => member.IsProven)
            ? Spread(members) ?? PreferLowOrdinals(members)
            : null;

    // Only to a zone with two votes fewer, so that no vote moves back.
    private static MembershipDecision? Spread(IReadOnlyList<MemberView> members)
    {
        MemberView? voter = members.Where(member => member is { Kind: MemberKind.Voter, IsLeader: false, Zone: not null })
            .MaxBy(member => VotersIn(members, member.Zone));
        MemberView? heir = ProvenHeirs(members).FirstOrDefault(member => member.Zone is not null);
        if (voter is null || heir is null)
            return null;
        (int crowded, int sparse) = (VotersIn(members, voter.Zone), VotersIn(members, heir.Zone));
        return crowded - sparse < 2 ? null : Swap(voter, heir, $"zone {voter.Zone} has {crowded} voters and zone {heir.Zone} has {sparse}");
    }

    // A StatefulSet removes its highest ordinals first and starts its lowest first. The votes never become less evenly spread over the zones.
    private static MembershipDecision? PreferLowOrdinals(IReadOnlyList<MemberView> members)
    {
        foreach (MemberView voter in members.Where(member => member.Kind == MemberKind.Voter).OrderByDescending(member => member.Ordinal))
        {
            MemberView? heir = ProvenHeirs(members, without: voter).FirstOrDefault(learner => learner.Ordinal < voter.Ordinal
                && (learner.Zone == voter.Zone || VotersIn(members, learner.Zone) < VotersIn(members, voter.Zone)));
            if (heir is null)
                continue;
            string reason = $"ordinal {heir.Ordinal} is preferred to ordinal {voter.Ordinal}";
            return voter.IsLeader && NextLeader(members) is { } next
                ? new($"Leadership moves to member {next.Id}, because leader {voter.Id} gives up its vote: {reason}.") { NextLeader = next.Id }
                : Swap(voter, heir, reason);
        }

        return null;
    }

    private static MemberView? NextLeader(IReadOnlyList<MemberView> members) => members
        .Where(member => member is { Kind: MemberKind.Voter, IsLeader: false, FitTicks: not null }).MinBy(member => member.Ordinal ?? int.MaxValue);

    // The learners that may vote, the best first: in the zone with the fewest voters, then the proven, the lowest ordinal and the longest fit.
    private static IEnumerable<MemberView> Heirs(IReadOnlyList<MemberView> members, long steadyTicks, MemberView? without = null) => members
        .Where(member => member.Kind == MemberKind.Learner && member.FitTicks >= steadyTicks)
        .OrderBy(member => VotersIn(members, member.Zone) - (without is not null && without.Zone == member.Zone ? 1 : 0))
        .ThenByDescending(member => member.IsProven).ThenBy(member => member.Ordinal ?? int.MaxValue).ThenByDescending(member => member.FitTicks);

    private static IEnumerable<MemberView> ProvenHeirs(IReadOnlyList<MemberView> members, MemberView? without = null) =>
        Heirs(members, steadyTicks: 0, without).Where(member => member.IsProven);

    private static int VotersIn(IReadOnlyList<MemberView> members, string? zone) => members.Count(member => member.Votes && member.Zone == zone);

    private static MembershipDecision Swap(MemberView voter, MemberView heir, string reason) =>
        new($"Member {voter.Id} hands its vote to member {heir.Id}, because {reason}.") { Promoted = [heir.Id], Demoted = [voter.Id] };
}
