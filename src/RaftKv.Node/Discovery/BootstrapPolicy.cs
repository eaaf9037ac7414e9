using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>The rules by which empty nodes agree on a bootstrap proposal, once all known addresses have responded and none has a cluster.</summary>
/// <remarks>
/// Every empty node durably binds itself (commits) to one proposal, whether or not it is an initial member. An initial member starts its log only
/// when all nodes that it knows are bound to its proposal. Only responses to probes sent after its own binding count. If the members of two proposals
/// know each other, the member that bound itself later sees the other's binding, so at most one proposal completes. If both probe a third node, that
/// node reports each to the other. A node may therefore switch to a better proposal at any time, and no node waits for an initial member that is
/// permanently gone.
/// </remarks>
internal static class BootstrapPolicy
{
    /// <summary>
    /// Returns the proposal that all nodes should agree on, or null if there is none. A proposal qualifies if some node is bound to it and it can
    /// still complete.
    /// </summary>
    /// <param name="reports">All known nodes, including this one, without duplicates.</param>
    public static Configuration? BestProposal(IReadOnlyList<PeerDiscoveryReport> reports) => reports
        .Select(static report => report.BootstrapProposal).OfType<Configuration>()
        .Where(proposal => 2 * reports.Count(report => report.IsVoterIn(proposal)) > proposal.Voters.Length)
        .MinBy(static proposal => proposal.Identity);

    /// <summary>Returns the node that proposes the initial members. All releases choose the same node, which need not be an initial member.</summary>
    public static PeerDiscoveryReport ChooseProposer(IReadOnlyList<PeerDiscoveryReport> reports) =>
        reports.Where(static report => report.MayBootstrap).MinBy(static report => report.Node)!;

    /// <summary>
    /// Returns the initial members: one from each zone in turn, with low ordinals first. The result is shorter than requested if there are too few
    /// candidates.
    /// </summary>
    public static PeerDiscoveryReport[] ChooseInitialMembers(IReadOnlyList<PeerDiscoveryReport> reports, int voterCount) =>
    [
        .. reports.Where(static report => report.MayBootstrap).OrderBy(PreferenceRank)
            .GroupBy(static report => report.Zone).SelectMany(static zone => zone.Index())
            .OrderBy(static ranked => (ranked.Index, PreferenceRank(ranked.Item))).Take(voterCount)
            .Select(static ranked => ranked.Item).OrderBy(static report => report.Node),
    ];

    /// <summary>Creates the configuration for the first entry of a new cluster's log.</summary>
    public static Configuration CreateProposal(PeerDiscoveryReport[] initialMembers, bool usesNewestFormat, long clusterIdentity)
    {
        // Every build that supports discovery also supports identities, so no downgrade needs an older library format.
        LogFormat newestFormat = initialMembers.Select(static member => member.SupportedFormats.Max).Aggregate(LogFormat.Lower);
        LogFormat format = usesNewestFormat
            ? newestFormat
            : newestFormat with { Machine = initialMembers.Max(static member => member.SupportedFormats.Min.Machine) };
        return new Configuration(
            [.. initialMembers.Select(static member => member.Node)],
            incarnations: [.. initialMembers.Select(static member => new MemberIncarnation(member.Node, member.Incarnation))],
            addresses:
            [
                .. initialMembers.Where(static member => member.AdvertisedAddress.Length > 0)
                    .Select(static member => new MemberAddress(member.Node, member.AdvertisedAddress)),
            ],
            format: format)
        { Identity = clusterIdentity };
    }

    private static (int Ordinal, long Id) PreferenceRank(PeerDiscoveryReport report) => (report.PodOrdinal ?? int.MaxValue, report.Node.Value);
}
