using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>
/// Finds a node's cluster among the addresses that discovery shows: joins it, founds it, or finds its members again at new addresses. It has no
/// thread, clock, socket or file, so the simulator runs this very code. One owner calls it at a time.
/// </summary>
/// <remarks>
/// A node without a leader probes every address that it knows. The leader probes those at which no member is, so that empty replicas hear of it
/// and two clusters meet. The others do nothing but answer.
/// </remarks>
internal sealed class PeerFinder
{
    private const int LookUpTicks = 5;
    private const int AskTicks = 10;
    private const int LeaderTicks = 20;
    private const int ConnectedTicks = 50;

    // A leader that was lost is mostly replaced by then, without anybody's address being new.
    private const int ElectionTicks = 15;

    private readonly PeerFinderOptions _options;
    private readonly IPeerPort _port;
    private readonly Contacts _contacts = new();
    private readonly Founder _founder;
    private readonly PeerConnections _connections;
    private readonly Admission _admission;
    private readonly Obstacles _obstacles;
    private readonly SortedSet<string> _ownAddresses = new(StringComparer.Ordinal);
    private string _address;
    private long _now;
    private long _ledAt = Contact.Never;
    private long _lookedUpAt = Contact.Never;
    private bool _isLookingUp;
    private string _lookUpFailure = "discovery has not answered yet";

    // The first node of a cluster that this one met while it was empty: from then on it founds none, and joins no other.
    private PeerReport? _met;
    private NodeId _joins;
    private bool _isStopping;

    public PeerFinder(PeerFinderOptions options, IPeerPort port, SplittableRandom random)
    {
        (_options, _port, _address) = (options, port, options.Address);
        _founder = new Founder(options, port, _contacts, random);
        _connections = new PeerConnections(options.Self, port);
        _admission = new Admission(options.Self, port, _connections);
        _obstacles = new Obstacles(port);

        // Whoever counted on this node's binding must be asked before it is left.
        foreach (string address in HasCluster(port.Status) ? [] : options.Bound?.Known ?? [])
            _contacts.Know(address, _now);
    }

    /// <inheritdoc cref="Obstacles.Sentences"/>
    public string Waiting => _obstacles.Sentences;

    /// <inheritdoc cref="Obstacles.Conflict"/>
    public string Conflict => _obstacles.Conflict;

    public void Tick()
    {
        _now++;
        if (_now % AskTicks == 0)
            _contacts.Forget(_now, ConnectedTicks);
        Work();
    }

    /// <summary>The node has begun to stop: it asks no more to be added.</summary>
    public void Stop() => _isStopping = true;

    /// <summary>Discovery has answered.</summary>
    /// <param name="addresses">What it shows.</param>
    /// <param name="failure">Why that may not be all, in words; empty when nothing failed.</param>
    public void Found(IReadOnlyList<string> addresses, string failure)
    {
        _isLookingUp = false;
        _lookUpFailure = failure.Length > 0 ? failure : addresses.Count == 0 ? "discovery shows no address" : "";
        foreach (string address in addresses)
            _contacts.Know(address, _now);
        Work();
    }

    /// <summary>Another node probes this one.</summary>
    /// <param name="question">What it says.</param>
    /// <param name="own">This node's address on that connection.</param>
    /// <returns>The answer.</returns>
    public PeerReport Answer(PeerReport question, string own)
    {
        Hear(question, own);
        if (question.Run != _options.Run && _contacts.Find(question.Address) is { } contact && IsNews(question, contact.Answer))
            contact.IsDue = true;
        RaftStatus status = _port.Status;
        bool fits = !question.HasCluster || question.Cluster == ClusterOf(status);
        if (question.Joins == _options.Self && fits && !status.Configuration.IsMember(question.Node))
            _admission.Apply(question, _now);
        Work();
        return Report(_port.Status);
    }

    /// <summary>A probe has its answer.</summary>
    /// <param name="address">Where it was sent.</param>
    /// <param name="answer">What the node there says.</param>
    /// <param name="own">This node's address on that connection.</param>
    public void Answered(string address, PeerReport answer, string own)
    {
        Contact contact = _contacts.Know(address, _now)!;
        (contact.IsAsked, contact.Answer, contact.AnsweredBindings) = (false, answer, contact.AskedBindings);
        Hear(answer, own);
        Work();
    }

    /// <summary>A probe has no answer.</summary>
    public void Unanswered(string address, string reason)
    {
        Contact contact = _contacts.Find(address)!;
        (contact.IsAsked, contact.Answer, contact.Failure) = (false, null, reason.TrimEnd('.'));
    }

    /// <summary>A node that is no peer has connected to send messages. With a leader there is nothing to learn from it.</summary>
    public void Knocked(NodeId node, string address)
    {
        if (_port.Status.Leader != NodeId.None)
            return;
        _connections.Invite(node, address, _now);
        Work();
    }

    public void ChangeEnded(bool isDone)
    {
        _admission.ChangeEnded(isDone, _now);
        Work();
    }

    /// <summary>Does what follows from the state of things.</summary>
    public void Work()
    {
        RaftStatus status = _port.Status;

        // To hear a leader is not enough: the answers may go to an address that it has left.
        if (status.Role == Role.Leader || _port.IsConnected(status.Leader))
            (_ledAt, _joins) = (_now, NodeId.None);
        _connections.Update(status, _address, _now);
        _admission.Work(status, _address, _now);
        bool seeks = _now - _ledAt >= ElectionTicks;
        _obstacles.Wait(seeks && !_isStopping ? Seek(status) : "", _now);
        if (!_isStopping && (seeks || status.Role == Role.Leader))
            Probe(status);
        else
            Rest();
    }

    private bool HasCluster(RaftStatus status) =>
        status.Last.Index > LogIndex.Zero || !status.Configuration.Voters.IsEmpty || _ledAt != Contact.Never || status.Leader != NodeId.None
        || _port.IsRepairing || _founder.HasBootstrapped;

    private long ClusterOf(RaftStatus status) => status.Configuration.Identity is not 0 and var identity && !MayLoseIdentity(status) ? identity
        : _founder.HasBootstrapped ? _founder.Bound!.Identity
        : _met?.Cluster ?? 0;

    // A cluster that ran without one gets it by an entry, which the next leader may replace. Whoever had heard of both would see two clusters.
    private bool MayLoseIdentity(RaftStatus status) =>
        status.Commit > LogIndex.Zero && status.ConfigurationIndex > status.Commit && !_port.HasCommittedIdentity;

    private bool IsForeign(PeerReport other, RaftStatus status) =>
        other.Cluster != 0 && ClusterOf(status) is not 0 and var own && own != other.Cluster;

    // Where either side knows no identity, as with formats that were never activated, the list of members must tell.
    private bool IsOwn(PeerReport other, RaftStatus status) => other.HasCluster && !IsForeign(other, status)
        && ((other.Cluster == ClusterOf(status) && (other.Cluster != 0 || _met is not null))
            || status.Configuration.IncarnationOf(other.Node) == other.Disk);

    private static bool IsNews(PeerReport said, PeerReport? known) => known is null || said.Run != known.Run || said.HasCluster != known.HasCluster
        || said.Founding?.Identity != known.Founding?.Identity || said.Leader != known.Leader || said.Objection != known.Objection;

    private PeerReport Report(RaftStatus status)
    {
        bool hasCluster = HasCluster(status);
        long cluster = hasCluster ? ClusterOf(status) : 0;

        // The founders who have not begun may never hear of it otherwise, and this node keeps them from any other founding.
        Configuration? begun = hasCluster ? null : _met?.Founding;
        return new PeerReport
        {
            Node = _options.Self,
            Disk = _port.Disk,
            Run = _options.Run,
            Formats = _options.Formats,
            Address = _options.Address,
            HasCluster = hasCluster,
            Cluster = cluster,
            Last = status.Last,
            Leader = status.Leader,
            LeaderAddress = status.Leader == _options.Self ? "" : _connections.AddressOf(status.Leader) ?? "",
            Joins = _isStopping ? NodeId.None : _joins,
            MayFound = _options.MayFound,
            Objection = hasCluster ? "" : Objection(),
            Founding = begun ?? (!hasCluster || _founder.Bound?.Identity == cluster ? _founder.Bound : null),
            HasSeenBegun = begun is not null,
            Known = hasCluster ? [] : _contacts.Known(_now),
        };
    }

    private string Objection() => _met is not null ? $"it has met one, at {_met.Address}, and waits for that until it is started again"
        : _contacts.IsFull ? $"it knows more than {Contacts.CountMax} addresses"
        : _lookUpFailure;

    private void Hear(PeerReport other, string own)
    {
        // The latest of a machine's addresses, so that one with several does not move back and forth.
        if (_ownAddresses.Count < Contacts.CountMax && _ownAddresses.Add(own))
            _address = own;
        if (other.Run == _options.Run)
            return;

        RaftStatus status = _port.Status;
        bool isEmpty = !HasCluster(status);
        _contacts.Know(other.Address, _now);
        foreach (string address in isEmpty ? other.Known : [])
            _contacts.Name(address, _now);
        if (isEmpty && other.HasCluster && _met is not { Cluster: not 0 })
            _met = other;
        if (isEmpty && (other.HasCluster || other.HasSeenBegun) && other.Founding is { } begun
            && (ClusterOf(status) == 0 || ClusterOf(status) == begun.Identity))
        {
            _founder.Follow(Report(status), begun);
        }

        if (IsForeign(other, status))
        {
            _obstacles.Meet(Obstacles.TwoClusters(isEmpty ? _met! : Report(status) with { Address = _address }, other), _now);
        }
        else if (other.Node == _options.Self)
        {
            _obstacles.Meet($"The replica at {other.Address} is member {other.Node} as well: a data directory was copied, or two stores that "
                + "ran alone have met. Stop the one that is not to stay, and start it with an empty directory.", _now);
        }
        else
        {
            _connections.See(other.Node, other.Address, _now);
            if (other.HasCluster)
                _contacts.Name(other.LeaderAddress, _now);
        }
    }

    // Returns what is waited for.
    private string Seek(RaftStatus status)
    {
        PeerReport own = Report(status) with { Address = _address };
        if (!own.HasCluster && _met is null)
            return _founder.Work(own, _now);

        foreach (NodeId member in status.Configuration.Members())
        {
            if (member != _options.Self && status.Configuration.IsVoter(member))
                _contacts.Name(status.Configuration.AddressOf(member) ?? "", _now);
        }

        PeerReport[] answers = [.. _contacts.All.Select(static contact => contact.Answer).OfType<PeerReport>()];
        PeerReport[] nodes = [.. answers.Where(answer => answer.Node != own.Node && IsOwn(answer, status))];
        if (!own.HasCluster && answers.Any(answer => IsForeign(answer, status)))
        {
            _joins = NodeId.None;
            return "It joins neither of two clusters.";
        }

        PeerReport? leader = nodes.Where(static node => node.Leader == node.Node).MaxBy(static node => node.Last);
        Join(leader, status);
        if (leader is not null && !leader.Formats.Overlaps(_options.Formats))
            return $"The leader at {leader.Address} speaks log format {leader.Formats}, and this build {_options.Formats}.";
        if (own.HasCluster)
            return Obstacles.NoLeader(status.Configuration, [own, .. nodes]);
        return leader is not null ? $"It waits to be added by the leader, {Words.Member(leader.Node, leader.Address)}."
            : nodes.Length > 0 ? $"It waits for the cluster at {Words.List(nodes, static node => node.Address)} to have a leader."
            : $"It founds no cluster: {own.Objection}.";
    }

    private void Join(PeerReport? leader, RaftStatus status)
    {
        if (leader is null || leader.Node == _joins)
            return;
        _joins = leader.Node;
        foreach (Contact contact in _contacts.All.Where(contact => contact.Answer?.Node == _joins))
            contact.IsDue = true;
        if (!status.Configuration.IsMember(_options.Self))
            _port.Tell(DiscoveryEvent.Decided, $"It asks to join, for {Words.Member(leader.Node, leader.Address)} leads a cluster.");
    }

    private void Probe(RaftStatus status)
    {
        bool leads = status.Role == Role.Leader;
        if (!_isLookingUp && _now - _lookedUpAt >= (leads ? LeaderTicks : LookUpTicks))
        {
            (_isLookingUp, _lookedUpAt) = (true, _now);
            _port.LookUp();
        }

        PeerReport? question = null;
        foreach (Contact contact in _contacts.All)
        {
            if (contact.IsAsked || !(leads ? IsDueForLeader(contact) : IsDue(contact)))
                continue;
            (contact.IsAsked, contact.IsDue, contact.AskedAt, contact.AskedBindings) = (true, false, _now, _founder.Bindings);
            _port.Ask(contact.Address, question ??= Report(status));
        }
    }

    private bool IsDue(Contact contact)
    {
        bool isKnown = contact.Answer?.Run == _options.Run || _connections.IsConnectedAt(contact.Address);
        return contact.IsDue || _now - contact.AskedAt >= (isKnown ? ConnectedTicks : AskTicks);
    }

    private bool IsDueForLeader(Contact contact) =>
        _now - contact.AskedAt >= (contact.Answer?.Run == _options.Run ? Contacts.MemoryTicks : LeaderTicks)
        && _now - contact.KnownAt <= LeaderTicks && !_connections.IsConnectedAt(contact.Address);

    // What was answered before this node had its leader says nothing once that is lost.
    private void Rest()
    {
        foreach (Contact contact in _contacts.All)
            (contact.Answer, contact.AskedAt) = (null, Contact.Never);
    }
}
