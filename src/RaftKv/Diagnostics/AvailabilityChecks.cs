using static RaftKv.Diagnostics.FindingFormatter;

namespace RaftKv.Diagnostics;

/// <summary>Checks that the cluster has a leader, and that its members are reachable and not lagging.</summary>
internal static class AvailabilityChecks
{
    public static IEnumerable<Finding> Run(ClusterFacts facts, ClusterFacts? earlierFacts) =>
        CheckQuorum(facts).Concat(CheckUnreachable(facts)).Concat(CheckFaults(facts)).Concat(
            earlierFacts is null ? [] : CheckLag(facts, earlierFacts));

    /// <summary>
    /// Returns how many of the entries that were committed in <paramref name="earlierFacts"/> a member has not yet applied or received.
    /// </summary>
    public static long EntriesBehind(ClusterFacts facts, ClusterFacts earlierFacts, long memberId)
    {
        if (facts.FindLeader() is not { } leader || earlierFacts.FindLeader() is not { } earlierLeader
            || leader.Health?.Absent.Contains(memberId) == true)
            return 0;
        // A member may not have reported its facts in time, so fall back to the leader's match index.
        long? reachedIndex = facts.FactsOf(memberId)?.Applied ?? leader.Peers.FirstOrDefault(peer => peer.Id == memberId)?.Match;
        return Math.Max(0, earlierLeader.Committed - (reachedIndex ?? earlierLeader.Committed));
    }

    private static IEnumerable<Finding> CheckQuorum(ClusterFacts facts)
    {
        if (facts.Answers.Select(static report => report.Conflict).OfType<string>().FirstOrDefault() is { } conflict)
        {
            // The report ends with the advice for its kind of conflict: two clusters, or a duplicate member.
            yield return new Finding(
                CheckNames.Quorum, IsCritical: true, [], conflict,
                "Follow the advice at the end of this finding. Before you empty a directory, back up its data with `raftkv snapshot save`.");
        }
        MemberFacts[] runningMembers = [.. facts.Answers.Where(static report => report.Fault is null)];
        ListedMember[] voters = [.. facts.Members.Where(static member => member.Votes)];
        if (runningMembers.Length > 0 && runningMembers.All(static report => report.Leader is null))
            yield return NoLeaderFinding(facts, runningMembers, voters);
        else if (facts.FindLeader() is { } leader && voters.Length < leader.VotersWanted)
        {
            yield return new Finding(
                CheckNames.Quorum, IsCritical: false, [],
                $"The cluster has {FormatCount(voters.Length, "voter")}, but `Voters` is {leader.VotersWanted}.",
                "Start more replicas, or lower `Voters`.");
        }
    }

    private static Finding NoLeaderFinding(ClusterFacts facts, MemberFacts[] runningMembers, ListedMember[] voters)
    {
        if (voters.Length == 0)
        {
            return new Finding(
                CheckNames.Quorum, IsCritical: true, [], "The member has not joined a cluster yet, so writes fail.",
                "Start the other replicas, and check `Peers` or `JoinThrough`. The member's log lists the replicas that it is waiting for.");
        }
        string[] missingVoterNames =
            [.. voters.Where(voter => runningMembers.All(report => report.Id != voter.Id)).Select(static voter => voter.Name)];
        int reachableVoterCount = voters.Length - missingVoterNames.Length;
        if (!QuorumLossDiagnosis.IsQuorumLost(voters.Length, reachableVoterCount))
        {
            return new Finding(
                CheckNames.Quorum, IsCritical: true, [], "There is no leader although a quorum of voters is reachable, so writes fail.",
                "Read the members' logs. Elections fail if a disk or the network takes longer than the election timeout: raise `TickInterval` "
                + "(server: `--election-timeout`).");
        }
        string mostUpToDateMemberName = facts.NameOf(runningMembers.MaxBy(static report => (report.LastTerm, report.LastIndex))!.Id);
        return new Finding(
            CheckNames.Quorum, IsCritical: true, missingVoterNames,
            $"The quorum is lost, so writes fail: {reachableVoterCount} of {voters.Length} voters are reachable. Missing: "
                + $"{FormatMembers(missingVoterNames)}.",
            $"Start the missing members, or repair the network. Only if they are permanently lost, stop member {mostUpToDateMemberName}, "
            + "which has the newest log of the reachable members, and run `raftkv force-new-cluster` on its directory.");
    }

    private static IEnumerable<Finding> CheckUnreachable(ClusterFacts facts)
    {
        if (facts.FindHealth() is not { } health)
            yield break;
        bool isMembershipAutomatic = facts.Answers.Any(static report => report.VotersWanted > 0);
        foreach (ListedMember member in facts.Members.Where(member => health.Absent.Contains(member.Id)))
        {
            string location = member.Address is null ? "" : $" at {member.Address}";
            string toleranceText = !member.Votes ? "It is not a voter."
                : health.FailuresTolerated == 0 ? "One more failure stops all writes."
                : $"The cluster tolerates {FormatCount(health.FailuresTolerated, "more failure")}.";
            string adviceIfLost = isMembershipAutomatic ? "start another replica: the cluster replaces the member automatically"
                : member.Votes ? "use `raftkv member remove` and `raftkv member add`"
                : "use `raftkv member remove`";
            yield return new Finding(
                CheckNames.Member, IsCritical: false, [member.Name],
                $"Member {member.Name}{location} is unreachable from the leader. {toleranceText}",
                $"Start it, or repair its network. If it is permanently lost, {adviceIfLost}.");
        }
    }

    private static IEnumerable<Finding> CheckFaults(ClusterFacts facts)
    {
        foreach (MemberFacts report in facts.Answers)
        {
            string name = facts.NameOf(report.Id);
            if (report.Fault is { } fault)
            {
                yield return new Finding(
                    CheckNames.Member, IsCritical: true, [name], $"Member {name} accepts no requests: {fault}",
                    "Fix the cause and restart the member. While it is stopped, `raftkv check` can verify its directory.");
            }
            else if (report.IsRepairing)
            {
                yield return new Finding(
                    CheckNames.Member, IsCritical: false, [name], $"Member {name} has a damaged log, and is repairing it from the other members.",
                    "Keep the other members running, and check its disk.");
            }
        }
    }

    private static IEnumerable<Finding> CheckLag(ClusterFacts facts, ClusterFacts earlierFacts)
    {
        foreach (ListedMember member in facts.Members.Where(member => earlierFacts.Members.Any(earlierMember => earlierMember.Id == member.Id)))
        {
            if (EntriesBehind(facts, earlierFacts, member.Id) is not (> 0 and var entriesBehind)
                || facts.FactsOf(member.Id) is { IsRebuilding: true } or { IsRepairing: true } or { Fault: not null })
                continue;
            yield return new Finding(
                CheckNames.Lag, IsCritical: false, [member.Name],
                $"Member {member.Name} lacks {FormatCount(entriesBehind, "entry", "entries")} that the leader committed more than "
                + $"{FormatDuration(ClusterDiagnoser.LagSampleInterval)} ago.",
                "This is normal just after a start. Otherwise check the member's disk, CPU and network. Do not restart another member until "
                + "`raftkv status` shows that this one has caught up.");
        }
    }
}
