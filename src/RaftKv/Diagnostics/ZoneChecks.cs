using static RaftKv.Diagnostics.FindingFormatter;

namespace RaftKv.Diagnostics;

/// <summary>Checks how the voters are spread across zones. It considers the members that responded and have a zone.</summary>
internal static class ZoneChecks
{
    /// <summary>Warns if one zone holds a quorum, although promoting a learner in a zone with fewer voters would spread the voters better.</summary>
    public static IEnumerable<Finding> Run(ClusterFacts facts)
    {
        ILookup<string, ListedMember> votersByZone = VotersByZone(facts);
        // Advise nothing unless all voters responded. A missing voter's zone is unknown, so a change might make the placement worse.
        if (ZoneWithQuorum(facts, votersByZone) is not { } quorumZone
            || facts.Members.Any(member => member.Votes && facts.FactsOf(member.Id) is null))
            yield break;
        ListedMember? learner = facts.Members.Where(member => !member.Votes && ZoneOf(facts, member) is not null)
            .MinBy(member => votersByZone[ZoneOf(facts, member)!].Count());
        // If the zones differ by only one voter, the change would just move the imbalance to the other zone.
        if (learner is null || quorumZone.Count() - votersByZone[ZoneOf(facts, learner)!].Count() < 2)
            yield break;
        string[] quorumZoneVoterNames = [.. quorumZone.Select(static member => member.Name)];
        yield return new Finding(
            CheckNames.Zone, IsCritical: false, quorumZoneVoterNames,
            $"Zone {quorumZone.Key} holds a quorum ({FormatMembers(quorumZoneVoterNames)}), so its failure stops all writes. "
            + $"Member {learner.Name} in zone {ZoneOf(facts, learner)} does not vote.",
            facts.Answers.Any(static report => report.VotersWanted > 0)
                ? $"The cluster moves a vote automatically once member {learner.Name} has been healthy for some minutes. If not, check its disk and "
                    + "network."
                : $"Run `raftkv member promote {learner.Name}`, and then `raftkv member demote {quorumZoneVoterNames[^1]}`.");
    }

    /// <summary>Describes the voters' zones for the report, even if no better placement is possible. Empty if no voter has a zone.</summary>
    public static IEnumerable<string> Summarize(ClusterFacts facts)
    {
        ILookup<string, ListedMember> votersByZone = VotersByZone(facts);
        if (votersByZone.Count == 0)
            yield break;
        IEnumerable<string> zoneDescriptions =
            votersByZone.OrderBy(static zone => zone.Key, StringComparer.Ordinal).Select(static zone => $"{zone.Count()} in {zone.Key}");
        IEnumerable<string> unzonedVoterDescriptions = facts.Members.Where(member => member.Votes && ZoneOf(facts, member) is null)
            .CountBy(member => facts.FactsOf(member.Id) is null ? "not examined" : "without a zone")
            .Select(static group => $"{group.Value} {group.Key}");
        yield return $"Voters by zone: {string.Join(", ", zoneDescriptions.Concat(unzonedVoterDescriptions))}."
            + (ZoneWithQuorum(facts, votersByZone) is { } quorumZone ? $" The cluster does not tolerate the failure of zone {quorumZone.Key}." : "");
    }

    private static string? ZoneOf(ClusterFacts facts, ListedMember member) => facts.FactsOf(member.Id)?.Zone;

    private static ILookup<string, ListedMember> VotersByZone(ClusterFacts facts) =>
        facts.Members.Where(member => member.Votes && ZoneOf(facts, member) is not null).ToLookup(member => ZoneOf(facts, member)!);

    private static IGrouping<string, ListedMember>? ZoneWithQuorum(ClusterFacts facts, ILookup<string, ListedMember> votersByZone) =>
        votersByZone.FirstOrDefault(zone => zone.Count() > facts.Members.Count(static member => member.Votes) / 2);
}
