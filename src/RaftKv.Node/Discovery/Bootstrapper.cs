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

    /// <inheritdoc cref="PeerReport.Proposal"/>
    public Configuration? BoundProposal { get; private set; } = options.StoredBinding?.Proposal;

    /// <summary>How many times this process has bound itself to a bootstrap proposal.</summary>
    public int BindingCount { get; private set; }

    /// <summary>Whether this node has bootstrapped, even if its log does not show that yet.</summary>
    public bool HasBootstrapped => _hasBootstrapped;

    /// <summary>
    /// Called when another node has bootstrapped with a proposal. If this node is an initial member of that proposal, it bootstraps too, even if it
    /// is not bound to the proposal.
    /// </summary>
    public void OnPeerBootstrapped(PeerReport self, Configuration proposal)
    {
        if (self.IsVoterIn(proposal))
            Bootstrap(proposal);
    }

    /// <summary>Takes the next step, if any, and returns a description of what the node is waiting for.</summary>
    public string Step(PeerReport self, long now)
    {
        if (self.BootstrapObjection.Length > 0)
            return WaitReasonReporter.DescribeObjection(self);
        PeerContact[] unreachable = [.. contacts.All.Where(static contact => contact.Response is null)];
        if (unreachable.Length > 0)
        {
            return "It cannot bootstrap a cluster until these respond: "
                + $"{PeerFormatter.FormatList(unreachable, static peer => $"{peer.Address} ({peer.FailureReason})")}.";
        }
        PeerContact[] others = [.. contacts.All.Where(contact => contact.Response!.RunId != options.RunId)];
        if (others.FirstOrDefault(static contact => contact.Response!.BootstrapObjection.Length > 0) is { } objector)
            return $"It cannot bootstrap a cluster, because the replica at {objector.Address} objects: {objector.Response!.BootstrapObjection}.";

        if (others.FirstOrDefault(contact => !contacts.IsReachable(contact.Response!)) is { } unreachablePeer)
            return $"It cannot bootstrap a cluster yet. {WaitReasonReporter.DescribeUnreachable(unreachablePeer.Response!)}";
        PeerReport[] nodes = [.. others.Select(static contact => contact.Response!).Prepend(self).DistinctBy(static node => node.Node)];
        if (BootstrapPolicy.BestProposal(nodes) is not { } best)
            return Propose(self, nodes, now);
        if (best.Identity != BoundProposal?.Identity)
            BindToProposal(self, best);
        PeerContact[] unbound =
            [.. others.Where(contact => contact.BindingCountAtResponse != BindingCount || contact.Response!.Proposal?.Identity != best.Identity)];
        if (unbound.Length > 0)
            return $"It waits for these replicas to agree on the initial members: {PeerFormatter.FormatList(unbound, static peer => peer.Address)}.";
        if (self.IsVoterIn(best))
            Bootstrap(best);
        return "It waits for the initial members to elect a leader.";
    }

    private string Propose(PeerReport self, PeerReport[] nodes, long now)
    {
        PeerReport[] members = BootstrapPolicy.ChooseInitialMembers(nodes, options.InitialVoterCount);
        if (!options.MayBootstrap)
            return "It waits for a cluster to join, because MayFound is off and no known address has a cluster.";
        if (members.Length < options.InitialVoterCount)
        {
            return $"It waits for {options.InitialVoterCount - members.Length} more empty replicas to bootstrap a cluster, because Voters is "
                + $"{options.InitialVoterCount}. Found so far: "
                + $"{PeerFormatter.FormatList(members, member => member.Node == self.Node ? "this replica" : member.Address)}.";
        }

        PeerReport proposer = BootstrapPolicy.ChooseProposer(nodes);
        if (proposer.Node != self.Node)
            return $"It waits for the replica at {proposer.Address} to propose the initial members.";
        // A list with an entry for each replica is complete. A single entry is usually a DNS name for all replicas, which may gain more addresses.
        bool isListComplete = options.ListedPeerCount > 1 && nodes.Length == options.ListedPeerCount;
        if (!isListComplete && now - contacts.LastAddedAt < StabilizationTicks)
            return "It waits briefly for more replicas to appear.";
        BindToProposal(self, BootstrapPolicy.CreateProposal(members, options.ActivatesFormats, (long)random.NextUInt64() | 1));
        return "It waits for the other replicas to agree on the initial members.";
    }

    private void BindToProposal(PeerReport self, Configuration proposal)
    {
        host.PersistBinding(self with { Proposal = proposal });
        BoundProposal = proposal;
        BindingCount++;
        foreach (PeerContact contact in contacts.All)
            contact.IsProbeDue = true;
        host.Log(
            DiscoveryLogKind.Decided, $"No cluster exists. Agreeing that {DescribeMembers(proposal)} bootstrap cluster {proposal.Identity:x16}.");
    }

    private void Bootstrap(Configuration proposal)
    {
        if (_hasBootstrapped)
            return;
        (_hasBootstrapped, BoundProposal) = (true, proposal);
        host.Bootstrap(proposal);
        foreach (PeerContact contact in contacts.All)
            contact.IsProbeDue = true;
        host.Log(DiscoveryLogKind.Decided, $"Bootstrapping cluster {proposal.Identity:x16} with {DescribeMembers(proposal)}.");
    }

    private static string DescribeMembers(Configuration proposal) =>
        PeerFormatter.FormatList(proposal.Members(), member => PeerFormatter.FormatMember(member, proposal.AddressOf(member)));
}
