using static RaftKv.Diagnostics.FindingFormatter;

namespace RaftKv.Diagnostics;

/// <summary>Explains which members the hash check left out, so that "No findings" is not misread as "all members agree".</summary>
internal static class HashCheckCoverage
{
    /// <summary>Lists the members that respond, but whose hash was compared with no other member's.</summary>
    /// <param name="factsWithHashes">The facts that were collected with hashes.</param>
    /// <param name="latestFacts">The facts of the report, which may be newer.</param>
    public static IEnumerable<(string Member, string Reason)> ListUncomparedMembers(ClusterFacts factsWithHashes, ClusterFacts latestFacts) =>
        from member in latestFacts.Members
        where latestFacts.Members.Count > 1 && latestFacts.FactsOf(member.Id) is not null
        let reason = DescribeWhyUncompared(factsWithHashes, factsWithHashes.FactsOf(member.Id))
        where reason is not null
        select (member.Name, reason);

    private static string? DescribeWhyUncompared(ClusterFacts facts, MemberFacts? member) => member switch
    {
        null => "it did not respond when the hashes were taken",
        { Hash: { } hash } => facts.Answers.Count(other => other.Hash?.CompactedRevision == hash.CompactedRevision) > 1
            ? null
            : "no other member has a hash of the same revisions",
        { Damage: not null } => "its store cannot be read",
        { IsRebuilding: true } => "it is rebuilding its store",
        { Revision: 0 } => "it has no data, because it is a witness or has just started",
        _ when member.Revision < facts.Answers.Max(static other => other.CompactedRevision) =>
            $"it is at revision {FormatNumber(member.Revision)}, which another member has compacted",
        _ => "it sent no hash in time, or it compacted or replaced its store meanwhile",
    };
}
