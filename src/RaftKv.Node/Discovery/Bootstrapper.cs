using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>
/// Bootstraps a cluster from an empty node according to the <see cref="BootstrapPolicy"/>, and reports what the node is waiting for.
/// </summary>
internal sealed class Bootstrapper(PeerFinderOptions options, IPeerFinderHost host, PeerContactTable contacts, SplittableRandom random)
{
    // How long to wait after the last new address before bootstrapping. Replicas that start together appear in discovery one after the other.
    private const int WaitAfterNewAddressTicks = 10;

    private bool _hasBootstrapped;

    /// <inheritdoc cref="PeerDiscoveryReport.BootstrapProposal"/>
    public Configuration? BoundProposal { get; private set; } = options.StoredProposalBinding?.BootstrapProposal;

    /// <summary>How many times this process has bound itself to a bootstrap proposal.</summary>
    public int ProposalBindingCount { get; private set; }

    /// <summary>Whether this node has bootstrapped, even if its log does not show that yet.</summary>
    public bool HasBootstrapped => _hasBootstrapped;

    /// <summary>
    /// Called when another node has bootstrapped with a proposal. If this node is an initial member of that proposal, it bootstraps too, even if it
    /// is not bound to the proposal.
    /// </summary>
    public void OnPeerBootstrapped(PeerDiscoveryReport ownReport, Configuration proposal)
    {
        if (ownReport.IsVoterIn(proposal))
            Bootstrap(proposal);
    }

    /// <summary>Takes the next step, if any, and returns a description of what the node is waiting for.</summary>
    public string AdvanceBootstrap(PeerDiscoveryReport ownReport, long nowTick)
    {
        if (ownReport.BootstrapVetoReason.Length > 0)
            return DiscoveryWaitReasonReporter.DescribeBootstrapVeto(ownReport);
        PeerContact[] unreachableContacts = [.. contacts.All.Where(static contact => contact.LastProbeResponse is null)];
        if (unreachableContacts.Length > 0)
        {
            return "It cannot bootstrap a cluster until these respond: "
                + $"{DiscoveryLogFormatter.FormatList(unreachableContacts, static peer => $"{peer.Address} ({peer.ProbeFailureReason})")}.";
        }
        PeerContact[] otherContacts = [.. contacts.All.Where(contact => contact.LastProbeResponse!.ProcessRunId != options.ProcessRunId)];
        if (otherContacts.FirstOrDefault(static contact => contact.LastProbeResponse!.BootstrapVetoReason.Length > 0) is { } objectingPeer)
            return $"It cannot bootstrap a cluster, because the replica at {objectingPeer.Address} objects: "
                + $"{objectingPeer.LastProbeResponse!.BootstrapVetoReason}.";

        if (otherContacts.FirstOrDefault(contact => !contacts.IsAdvertisedAddressReachable(contact.LastProbeResponse!)) is { } unreachablePeer)
            return $"It cannot bootstrap a cluster yet. {DiscoveryWaitReasonReporter.DescribeUnreachable(unreachablePeer.LastProbeResponse!)}";
        PeerDiscoveryReport[] reports =
            [.. otherContacts.Select(static contact => contact.LastProbeResponse!).Prepend(ownReport).DistinctBy(static node => node.Node)];
        if (BootstrapPolicy.BestProposal(reports) is not { } bestProposal)
            return ProposeMembersIfReady(ownReport, reports, nowTick);
        if (bestProposal.Identity != BoundProposal?.Identity)
            BindToProposal(ownReport, bestProposal);
        PeerContact[] peersYetToAgree =
            [.. otherContacts.Where(
                contact => contact.BindingCountAtResponse != ProposalBindingCount
                    || contact.LastProbeResponse!.BootstrapProposal?.Identity != bestProposal.Identity)];
        if (peersYetToAgree.Length > 0)
            return $"It waits for these replicas to agree on the initial members: "
                + $"{DiscoveryLogFormatter.FormatList(peersYetToAgree, static peer => peer.Address)}.";
        if (ownReport.IsVoterIn(bestProposal))
            Bootstrap(bestProposal);
        return "It waits for the initial members to elect a leader.";
    }

    private string ProposeMembersIfReady(PeerDiscoveryReport ownReport, PeerDiscoveryReport[] reports, long nowTick)
    {
        PeerDiscoveryReport[] initialMembers = BootstrapPolicy.ChooseInitialMembers(reports, options.InitialVoterCount);
        if (!options.MayBootstrap)
            return "It waits for a cluster to join, because MayFound is off and no known address has a cluster.";
        if (initialMembers.Length < options.InitialVoterCount)
        {
            return $"It waits for {options.InitialVoterCount - initialMembers.Length} more empty replicas to bootstrap a cluster, because Voters is "
                + $"{options.InitialVoterCount}. Found so far: "
                + DiscoveryLogFormatter.FormatList(initialMembers, peer => peer.Node == ownReport.Node ? "this replica" : peer.AdvertisedAddress)
                + ".";
        }

        PeerDiscoveryReport proposer = BootstrapPolicy.ChooseProposer(reports);
        if (proposer.Node != ownReport.Node)
            return $"It waits for the replica at {proposer.AdvertisedAddress} to propose the initial members.";
        // A list with an entry for each replica is complete. A single entry is usually a DNS name for all replicas, which may gain more addresses.
        bool hasAllListedPeers = options.ConfiguredPeerCount > 1 && reports.Length == options.ConfiguredPeerCount;
        if (!hasAllListedPeers && nowTick - contacts.LastAddedAtTick < WaitAfterNewAddressTicks)
            return "It waits briefly for more replicas to appear.";
        BindToProposal(ownReport, BootstrapPolicy.CreateProposal(initialMembers, options.BootstrapsWithNewestFormat, (long)random.NextUInt64() | 1));
        return "It waits for the other replicas to agree on the initial members.";
    }

    private void BindToProposal(PeerDiscoveryReport ownReport, Configuration proposal)
    {
        host.PersistProposalBinding(ownReport with { BootstrapProposal = proposal });
        BoundProposal = proposal;
        ProposalBindingCount++;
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
        DiscoveryLogFormatter.FormatList(proposal.Members(), member => DiscoveryLogFormatter.FormatMember(member, proposal.AddressOf(member)));
}
