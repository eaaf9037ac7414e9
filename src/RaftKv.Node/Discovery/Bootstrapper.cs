using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>Bootstraps a cluster from an empty node according to the <see cref="BootstrapRule"/>, and reports what the node is waiting for.</summary>
internal sealed class Bootstrapper(PeerFinderOptions options, IPeerPort port, Contacts contacts, SplittableRandom random)
{
    // How long to wait after the last new address before bootstrapping. Replicas that start together appear in discovery one after the other.
    private const int SettleTicks = 10;

    private bool _hasBootstrapped;

    /// <inheritdoc cref="PeerReport.Founding"/>
    public Configuration? Bound { get; private set; } = options.Bound?.Founding;

    /// <summary>How many times this process has bound itself to a bootstrap proposal.</summary>
    public int Bindings { get; private set; }

    /// <summary>Whether this node has bootstrapped, even if its log does not show that yet.</summary>
    public bool HasBootstrapped => _hasBootstrapped;

    /// <summary>
    /// Called when another node has bootstrapped with a proposal. If this node is an initial member of that proposal, it bootstraps too, even if it
    /// is not bound to the proposal.
    /// </summary>
    public void Follow(PeerReport own, Configuration founding)
    {
        if (own.VotesIn(founding))
            Bootstrap(founding);
    }

    /// <summary>Takes the next step, if any, and returns a description of what the node is waiting for.</summary>
    public string Work(PeerReport own, long now)
    {
        if (own.Objection.Length > 0)
            return WaitReasons.Objection(own);
        Contact[] silent = [.. contacts.All.Where(static contact => contact.Answer is null)];
        if (silent.Length > 0)
            return $"It cannot bootstrap a cluster until these respond: {PeerText.List(silent, static one => $"{one.Address} ({one.Failure})")}.";
        Contact[] others = [.. contacts.All.Where(contact => contact.Answer!.Run != options.Run)];
        if (others.FirstOrDefault(static contact => contact.Answer!.Objection.Length > 0) is { } objector)
            return $"It cannot bootstrap a cluster, because the replica at {objector.Address} objects: {objector.Answer!.Objection}.";

        if (others.FirstOrDefault(contact => !contacts.Reaches(contact.Answer!)) is { } hidden)
            return $"It cannot bootstrap a cluster yet. {WaitReasons.Unreachable(hidden.Answer!)}";
        PeerReport[] nodes = [.. others.Select(static contact => contact.Answer!).Prepend(own).DistinctBy(static node => node.Node)];
        if (BootstrapRule.Best(nodes) is not { } best)
            return Propose(own, nodes, now);
        if (best.Identity != Bound?.Identity)
            Bind(own, best);
        Contact[] unbound =
            [.. others.Where(contact => contact.AnsweredBindings != Bindings || contact.Answer!.Founding?.Identity != best.Identity)];
        if (unbound.Length > 0)
            return $"It waits for these replicas to agree on the initial members: {PeerText.List(unbound, static one => one.Address)}.";
        if (own.VotesIn(best))
            Bootstrap(best);
        return "It waits for the initial members to elect a leader.";
    }

    private string Propose(PeerReport own, PeerReport[] nodes, long now)
    {
        PeerReport[] founders = BootstrapRule.Founders(nodes, options.Voters);
        if (!options.MayFound)
            return "It waits for a cluster to join, because MayFound is off and no known address has a cluster.";
        if (founders.Length < options.Voters)
        {
            return $"It waits for {options.Voters - founders.Length} more empty replicas to bootstrap a cluster, because Voters is {options.Voters}. "
                + $"Found so far: {PeerText.List(founders, founder => founder.Node == own.Node ? "this replica" : founder.Address)}.";
        }

        PeerReport proposer = BootstrapRule.Proposer(nodes);
        if (proposer.Node != own.Node)
            return $"It waits for the replica at {proposer.Address} to propose the initial members.";
        // A list with an entry for each replica is complete. A single entry is usually a DNS name for all replicas, which may gain more addresses.
        bool isListComplete = options.ListedPeers > 1 && nodes.Length == options.ListedPeers;
        if (!isListComplete && now - contacts.GrownAt < SettleTicks)
            return "It waits briefly for more replicas to appear.";
        Bind(own, BootstrapRule.Propose(founders, options.ActivatesFormats, (long)random.NextUInt64() | 1));
        return "It waits for the other replicas to agree on the initial members.";
    }

    private void Bind(PeerReport own, Configuration founding)
    {
        port.Bind(own with { Founding = founding });
        Bound = founding;
        Bindings++;
        foreach (Contact contact in contacts.All)
            contact.IsDue = true;
        port.Tell(DiscoveryEvent.Decided, $"No cluster exists. Agreeing that {Founders(founding)} bootstrap cluster {founding.Identity:x16}.");
    }

    private void Bootstrap(Configuration founding)
    {
        if (_hasBootstrapped)
            return;
        (_hasBootstrapped, Bound) = (true, founding);
        port.Bootstrap(founding);
        foreach (Contact contact in contacts.All)
            contact.IsDue = true;
        port.Tell(DiscoveryEvent.Decided, $"Bootstrapping cluster {founding.Identity:x16} with {Founders(founding)}.");
    }

    private static string Founders(Configuration founding) =>
        PeerText.List(founding.Members(), member => PeerText.Member(member, founding.AddressOf(member)));
}
