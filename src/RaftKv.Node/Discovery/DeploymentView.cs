using RaftKv.Raft;

namespace RaftKv.Node.Discovery;

/// <summary>Tracks which replicas this replica's own discovery leads to. Only those replicas count as part of the same deployment.</summary>
/// <remarks>
/// Another deployment may have the same secret, cluster name and even member IDs, and addresses are recycled. So an incoming probe or an address in
/// the data directory proves nothing. Discovery leads to the addresses that it returns, and to the nodes that the replicas there report as themselves
/// or as their leader.
/// </remarks>
internal sealed class DeploymentView(long run, IPeerPort port, Contacts contacts)
{
    // How long a discovery result or a referral stays valid.
    private const int FreshTicks = 100;

    // A name server that has not responded by then is considered down.
    private const int PatienceTicks = 10;

    private long _lookedUpAt = Contact.Never;
    private bool _isLookingUp;
    private bool _hasFailed;

    /// <summary>Why discovery's result may be incomplete. Empty if nothing failed.</summary>
    public string Failure { get; private set; } = "discovery has not responded yet";

    /// <summary>Starts a lookup, unless one is running or was started within the interval.</summary>
    public void LookUp(long now, int intervalTicks)
    {
        if (_isLookingUp || now - _lookedUpAt < intervalTicks)
            return;
        (_isLookingUp, _lookedUpAt) = (true, now);
        port.LookUp();
    }

    /// <inheritdoc cref="PeerFinder.Found"/>
    public void Found(IReadOnlyList<string> addresses, string failure, long now)
    {
        Failure = failure.Length > 0 ? failure : addresses.Count == 0 ? "discovery returns no address" : "";
        (_isLookingUp, _hasFailed) = (false, Failure.Length > 0);
        foreach (Contact contact in _hasFailed ? [] : contacts.All)
            contact.ShownAt = Contact.Never;
        foreach (string address in addresses)
            contacts.Know(address, now)?.ShownAt = now;
    }

    /// <summary>Whether discovery fails, hangs, or returns only unresponsive addresses.</summary>
    public bool IsDown(long now) => _hasFailed || (_isLookingUp && now - _lookedUpAt >= PatienceTicks)
        || (Shown(now).Any() && Shown(now).All(static contact => contact.Failures > 0));

    /// <summary>Whether discovery works but does not return this process.</summary>
    public bool IsUnlisted(long now) => !_hasFailed && Shown(now).Any()
        && Shown(now).All(contact => contact.Answer is { } answer ? answer.Run != run : contact.Failures > 0);

    /// <summary>Records a node's address as reported by a replica that discovery leads to.</summary>
    public void Refer(NodeId node, string address, long now) => contacts.Name(address, now)?.Referral = (node, now);

    /// <summary>Whether discovery leads to the given node at an address. If the node is null, any node at that address matches.</summary>
    public bool LeadsTo(NodeId? node, string address, long now) => contacts.Find(address) is { } contact
        && (IsShown(contact, now) || (now - contact.Referral.At < FreshTicks && contact.Referral.Node == (node ?? contact.Referral.Node)));

    /// <summary>Whether discovery leads to the sender of a probe, at any of its addresses.</summary>
    public bool LeadsTo(PeerReport sender, long now) => LeadsTo(sender.Node, sender.Address, now)
        || contacts.All.Any(contact => contact.IsDiscovered && contact.Answer?.Run == sender.Run);

    private static bool IsShown(Contact contact, long now) => now - contact.ShownAt < FreshTicks;

    private IEnumerable<Contact> Shown(long now) => contacts.All.Where(contact => IsShown(contact, now));
}
