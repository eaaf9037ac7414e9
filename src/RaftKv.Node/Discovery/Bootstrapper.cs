using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>
/// Bootstraps a cluster from an empty node according to the <see cref="BootstrapPolicy"/>, and reports what the node is waiting for.
/// </summary>
internal sealed class Bootstrapper(PeerFinderOptions options, IPeerFinderHost host, PeerContactTable contacts, SplittableRandom random)
{
    // How long to wait after the last new address before bootstrapping. Replicas that start together appear in discovery one after the other.
    private const int StabilizationTicks = 10;

    private bool _hasBootstrapped;

    /// <inheritdoc cref="PeerReport.BootstrapProposal"/>
    public Configuration? BoundProposal { get; private set; } = options.StoredProposalBinding?.BootstrapProposal;

    /// <summary>How many times this process has bound itself to a bootstrap proposal.</summary>
    public int BindingCount { get; private set; }

    /// <summary>Whether this node has bootstrapped, even if its log does not show that yet.</summary>
    public bool HasBootstrapped => _hasBootstrapped;

    /// <summary>
    /// Called when another node has bootstrapped with a proposal. If this node is an initial member of that proposal, it bootstraps too, even if it
    /// is not bound to the proposal.
    /// </summary>
    public void OnPeerBootstrapped(PeerReport ownReport, Configuration proposal)
    {
        if (ownReport.IsVoterIn(proposal))
            Bootstrap(proposal);
    }

    /// <summary>Takes the next step, if any, and returns a description of what the node is waiting for.</summary>
    public string Step(PeerReport ownReport, long now)
    {
        if (ownReport.BootstrapObjection.Length > 0)
            return WaitReasonReporter.DescribeObjection(ownReport);
        PeerContact[] unreachableContacts = [.. contacts.All.Where(static contact => contact.Response is null)];
        if (unreachableContacts.Length > 0)
        {
            return "It cannot bootstrap a cluster until these respond: "
                + $"{PeerFormatter.FormatList(unreachableContacts, static peer => $"{peer.Address} ({peer.FailureReason})")}.";
        }
        PeerContact[] otherContacts = [.. contacts.All.Where(contact => contact.Response!.RunId != options.RunId)];
        if (otherContacts.FirstOrDefault(static contact => contact.Response!.BootstrapObjection.Length > 0) is { } objectingPeer)
            return $"It cannot bootstrap a cluster, because the replica at {objectingPeer.Address} objects: "
                + $"{objectingPeer.Response!.BootstrapObjection}.";

        if (otherContacts.FirstOrDefault(contact => !contacts.IsReachable(contact.Response!)) is { } unreachablePeer)
            return $"It cannot bootstrap a cluster yet. {WaitReasonReporter.DescribeUnreachable(unreachablePeer.Response!)}";
        PeerReport[] reports = [.. otherContacts.Select(static contact => contact.Response!).Prepend(ownReport).DistinctBy(static node => node.Node)];
        if (BootstrapPolicy.BestProposal(reports) is not { } bestProposal)
            return Propose(ownReport, reports, now);
        if (bestProposal.Identity != BoundProposal?.Identity)
            BindToProposal(ownReport, bestProposal);
        PeerContact[] peersYetToAgree =
            [.. otherContacts.Where(
                contact => contact.BindingCountAtResponse != BindingCount || contact.Response!.BootstrapProposal?.Identity != bestProposal.Identity)];
        if (peersYetToAgree.Length > 0)
            return $"It waits for these replicas to agree on the initial members: "
                + $"{PeerFormatter.FormatList(peersYetToAgree, static peer => peer.Address)}.";
        if (ownReport.IsVoterIn(bestProposal))
            Bootstrap(bestProposal);
        return "It waits for the initial members to elect a leader.";
    }

    private string Propose(PeerReport ownReport, PeerReport[] reports, long now)
    {
        PeerReport[] members = BootstrapPolicy.ChooseInitialMembers(reports, options.InitialVoterCount);
        if (!options.MayBootstrap)
            return "It waits for a cluster to join, because MayFound is off and no known address has a cluster.";
        if (members.Length < options.InitialVoterCount)
        {
            return $"It waits for {options.InitialVoterCount - members.Length} more empty replicas to bootstrap a cluster, because Voters is "
                + $"{options.InitialVoterCount}. Found so far: "
                + $"{PeerFormatter.FormatList(members, member => member.Node == ownReport.Node ? "this replica" : member.Address)}.";
        }

        PeerReport proposer = BootstrapPolicy.ChooseProposer(reports);
        if (proposer.Node != ownReport.Node)
            return $"It waits for the replica at {proposer.Address} to propose the initial members.";
        // A list with an entry for each replica is complete. A single entry is usually a DNS name for all replicas, which may gain more addresses.
        bool hasAllListedPeers = options.ListedPeerCount > 1 && reports.Length == options.ListedPeerCount;
        if (!hasAllListedPeers && now - contacts.LastAddedAtTick < StabilizationTicks)
            return "It waits briefly for more replicas to appear.";
        BindToProposal(ownReport, BootstrapPolicy.CreateProposal(members, options.ActivatesFormats, (long)random.NextUInt64() | 1));
        return "It waits for the other replicas to agree on the initial members.";
    }

    private void BindToProposal(PeerReport ownReport, Configuration proposal)
    {
        host.PersistProposalBinding(ownReport with { BootstrapProposal = proposal });
        BoundProposal = proposal;
        BindingCount++;
        foreach (PeerContact contact in contacts.All)
            contact.IsProbeDue = true;
        host.Log(
            DiscoveryLogKind.Decision, $"No cluster exists. Agreeing that {DescribeMembers(proposal)} bootstrap cluster {proposal.Identity:x16}.");
    }

    private void Bootstrap(Configuration proposal)
    {
        if (_hasBootstrapped)
            return;
        (_hasBootstrapped, BoundProposal) = (true, proposal);
        host.Bootstrap(proposal);
        foreach (PeerContact contact in contacts.All)
            contact.IsProbeDue = true;
        host.Log(DiscoveryLogKind.Decision, $"Bootstrapping cluster {proposal.Identity:x16} with {DescribeMembers(proposal)}.");
    }

    private static string DescribeMembers(Configuration proposal) =>
        PeerFormatter.FormatList(proposal.Members(), member => PeerFormatter.FormatMember(member, proposal.AddressOf(member)));
}
