using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Discovery;

/// <summary>
/// Finds a node's cluster among the discovered addresses: joins it, bootstraps it, or finds its members at new addresses. It uses no thread, clock,
/// socket or file, so the simulator runs the same code. Not thread-safe.
/// </summary>
/// <remarks>
/// A node without a leader probes every address that it knows. The leader probes the addresses that have no member, so that empty replicas learn of
/// it and a second cluster is detected. Other nodes only respond, once they have verified their peers' addresses. An address is used only after a
/// probe has reached the node there, and only between replicas of one deployment (<see cref="DeploymentView"/>).
/// </remarks>
internal sealed class PeerFinder
{
    private const int LookUpTicks = 5;
    private const int AskTicks = 10;
    private const int LeaderTicks = 20;
    private const int ConnectedTicks = 50;
    private const int SelfStreakMin = 3;

    // A lost leader is usually replaced within this many ticks, with no need to look for new addresses.
    private const int ElectionTicks = 15;

    private readonly PeerFinderOptions _options;
    private readonly IPeerPort _port;
    private readonly Contacts _contacts = new();
    private readonly Bootstrapper _founder;
    private readonly PeerConnections _connections;
    private readonly Admission _admission;
    private readonly WaitReasons _obstacles;
    private readonly DeploymentView _deployment;
    private readonly OwnAddress _address;
    private long _now;
    private long _ledAt = Contact.Never;
    private long _leaderInPlaceTick;
    private string? _probedLeaderAddress;
    private long? _firstReleasedProbeAt;
    private bool _hasLoggedWithheld;

    // The first node with a cluster that this node met while it was empty. After that, it neither bootstraps nor joins another cluster.
    private PeerReport? _firstClusterSeen;
    private NodeId _joins;
    private bool _isStopping;

    public PeerFinder(PeerFinderOptions options, IPeerPort port, SplittableRandom random)
    {
        (_options, _port, _address) = (options, port, new OwnAddress(options));
        _deployment = new DeploymentView(options.Run, port, _contacts);
        _founder = new Bootstrapper(options, port, _contacts, random);
        _connections = new PeerConnections(options.Self, port);
        _admission = new Admission(options.Self, port, _connections);
        _obstacles = new WaitReasons(port);

        // Restore the stored addresses. Those nodes may rely on this node's binding, so they must be probed before it switches to another proposal.
        foreach (string address in HasCluster(port.Status) ? [] : options.Bound?.Known ?? [])
            _contacts.Know(address, _now);
    }

    /// <inheritdoc cref="WaitReasons.Waiting"/>
    public string Waiting => _obstacles.Waiting;

    public void Tick()
    {
        _now++;
        if (_now % AskTicks == 0)
            _contacts.Forget(_now, ConnectedTicks);
        Work();
    }

    /// <summary>Called when the node begins to stop, so that it no longer asks to be added.</summary>
    public void Stop() => _isStopping = true;

    /// <summary>Handles the result of a discovery lookup.</summary>
    /// <param name="addresses">The discovered addresses.</param>
    /// <param name="failure">Why the list may be incomplete. Empty if nothing failed.</param>
    public void Found(IReadOnlyList<string> addresses, string failure)
    {
        bool wasIncomplete = _deployment.Failure.Length > 0;
        _deployment.Found(addresses, failure, _now);

        // An empty node objects to a bootstrap while its discovery is incomplete. Tell the others now that it no longer does.
        foreach (Contact contact in wasIncomplete && _deployment.Failure.Length == 0 && !HasCluster(_port.Status) ? _contacts.All : [])
            contact.IsDue = true;
        Work();
    }

    /// <summary>Handles a probe from another node.</summary>
    /// <param name="question">The other node's report.</param>
    /// <param name="own">This node's address on that connection.</param>
    /// <returns>This node's report.</returns>
    public PeerReport Answer(PeerReport question, string own)
    {
        if (question.Run == _options.Run)
            _address.Used(own, isToSelf: true);
        else
            HearQuestion(question, own);
        Work();
        bool isDiscovered = _deployment.LeadsTo(question, _now) || IsPeerDuringOutage(question.Address);
        return Report(_port.Status) with { Route = new ProbeRoute(isDiscovered) { IsUnlisted = _deployment.IsUnlisted(_now) } };
    }

    /// <summary>Handles the response to a probe.</summary>
    /// <param name="address">The address that was probed.</param>
    /// <param name="answer">The report of the node at that address.</param>
    /// <param name="own">This node's address on that connection.</param>
    public void Answered(string address, PeerReport answer, string own)
    {
        Contact contact = _contacts.Find(address)!;
        contact.Answered(answer);
        contact.IsDiscovered = _deployment.LeadsTo(answer.Node, address, _now) || IsPeerDuringOutage(address);
        _address.Used(own, isToSelf: answer.Run == _options.Run);
        if (answer.Run != _options.Run)
            HearAnswer(contact, answer);
        Work();
    }

    /// <summary>Handles a failed probe.</summary>
    public void Unanswered(string address, string reason) => _contacts.Find(address)!.Failed(reason);

    /// <summary>Handles a message connection from a node that is not a peer. It is ignored while a leader is known.</summary>
    public void Knocked(NodeId node, string address)
    {
        RaftStatus status = _port.Status;
        if (status.Leader != NodeId.None)
            return;

        // A node with a member's ID may be a copy of that member, unless it is at the member's known address.
        bool isWithheld = _connections.IsUnverified(node) || status.Configuration.AddressOf(node) != address;
        if (status.Configuration.IsMember(node) && isWithheld && !_deployment.LeadsTo(node, address, _now))
            return;
        _connections.Invite(node, address, _now);
        Work();
    }

    public void ChangeEnded(bool isDone)
    {
        _admission.ChangeEnded(isDone, _now);
        Work();
    }

    /// <summary>Takes whatever action the current state requires.</summary>
    public void Work()
    {
        RaftStatus status = _port.Status;

        // A follower also needs an outgoing connection to its leader. Otherwise its responses may be going to the leader's old address.
        if (status.Role == Role.Leader || _port.IsConnected(status.Leader))
            (_ledAt, _joins) = (_now, NodeId.None);

        if (_connections.Unverified.Count > 0)
            VerifyAddresses(status);
        _connections.Update(status, _address.Best, _now);
        _admission.Work(status, status.Peers.Count == 0 ? _address.Best : _address.Confirmed, _now);
        LogWithheld();
        bool seeks = _now - _ledAt >= ElectionTicks;
        _obstacles.Wait(seeks && !_isStopping ? Seek(status) : "", _now);
        Contact? moved = MovedLeader(status);
        if (!_isStopping && (seeks || status.Role == Role.Leader || moved is not null || _connections.Withheld.Any()))
            Probe(status, seeks, moved);
        else
            Rest();
    }

    // Returns the leader's new address, to be probed. The leader records a new address for itself only after a probe has reached it there, and its
    // followers may have connected without probing.
    private Contact? MovedLeader(RaftStatus status)
    {
        string? address = status.Leader == _options.Self ? null : _connections.AddressOf(status.Leader);
        if (address is null || address == _probedLeaderAddress || (status.Configuration.AddressOf(status.Leader) ?? address) == address)
            _leaderInPlaceTick = _now;
        return _now - _leaderInPlaceTick >= ConnectedTicks ? _contacts.Name(address!, _now) : null;
    }

    private void VerifyAddresses(RaftStatus status)
    {
        // A process that responds at its configured address was not started from a copied data directory. So it may trust the addresses of its
        // peers while discovery is down.
        bool isAtHome = _contacts.Find(status.Configuration.AddressOf(_options.Self) ?? "")?.Answer?.Run == _options.Run;
        _connections.Verify((node, address) => _deployment.LeadsTo(node, address, _now) || (isAtHome && _deployment.IsDown(_now)));
    }

    private bool HasCluster(RaftStatus status) =>
        status.Last.Index > LogIndex.Zero || !status.Configuration.Voters.IsEmpty || _ledAt != Contact.Never || status.Leader != NodeId.None
        || _port.IsRepairing || _founder.HasBootstrapped;

    private long ClusterOf(RaftStatus status) => status.Configuration.Identity is not 0 and var identity && !MayLoseIdentity(status) ? identity
        : _founder.HasBootstrapped ? _founder.Bound!.Identity
        : _firstClusterSeen?.Cluster ?? 0;

    // Whether the cluster's identity is still uncommitted, so that the next leader may overwrite it. Such an identity is not reported, because a node
    // that saw both identities would report two clusters.
    private bool MayLoseIdentity(RaftStatus status) =>
        status.Commit > LogIndex.Zero && status.ConfigurationIndex > status.Commit && !_port.HasCommittedIdentity;

    private bool IsForeign(PeerReport other, RaftStatus status) => IdentityConflicts.AreTwoClusters(ClusterOf(status), other.Cluster);

    // If either side has no cluster identity, as when formats were never activated, compare by configuration instead.
    private bool IsOwn(PeerReport other, RaftStatus status) => other.HasCluster && !IsForeign(other, status)
        && ((other.Cluster == ClusterOf(status) && (other.Cluster != 0 || _firstClusterSeen is not null))
            || status.Configuration.IncarnationOf(other.Node) == other.Disk);

    private static bool IsNews(PeerReport said, PeerReport? known) => known is null || said.Run != known.Run || said.HasCluster != known.HasCluster
        || said.Founding?.Identity != known.Founding?.Identity || said.Leader != known.Leader || said.Objection != known.Objection;

    private PeerReport Report(RaftStatus status)
    {
        bool hasCluster = HasCluster(status);
        long cluster = hasCluster ? ClusterOf(status) : 0;

        // Relay a proposal that another node has already bootstrapped with. Its other initial members might otherwise never learn of it, and this
        // node blocks every other proposal.
        Configuration? begun = hasCluster ? null : _firstClusterSeen?.Founding;
        return new PeerReport
        {
            Node = _options.Self,
            Disk = _port.Disk,
            Run = _options.Run,
            Formats = _options.Formats,
            Address = _address.Advertised,
            HasCluster = hasCluster,
            Cluster = cluster,
            Last = status.Last,
            Leader = status.Leader,
            LeaderAddress = status.Leader == _options.Self ? "" : _connections.AddressOf(status.Leader) ?? "",
            Joins = _isStopping ? NodeId.None : _joins,
            MayFound = _options.MayFound,
            Zone = _options.Zone,
            Ordinal = _options.Ordinal,
            Objection = hasCluster ? "" : Objection(),
            Founding = begun ?? (!hasCluster || _founder.Bound?.Identity == cluster ? _founder.Bound : null),
            HasSeenBegun = begun is not null,
            Known = hasCluster ? [] : _contacts.Known(_now, _options.Run),
        };
    }

    private string Objection() => _firstClusterSeen is not null
        ? $"it has seen one at {_firstClusterSeen.Address}, and waits for that cluster until it is restarted"
        : _contacts.IsFull ? $"it knows more than {Contacts.CountMax} addresses"
        : _contacts.All.FirstOrDefault(static contact => contact.Answer is { HasCluster: true }) is { } stranger
            ? $"a cluster exists at {stranger.Address}, which it does not join because its own discovery (Peers) does not lead there"
        : _deployment.Failure;

    // While discovery is down, keep using the addresses of current peers, so that an existing cluster survives the outage.
    private bool IsPeerDuringOutage(string address) => _connections.HasPeerAt(address) && _deployment.IsDown(_now);

    // An incoming probe can only make this node probe the sender, and delay a bootstrap until the sender has responded.
    private void HearQuestion(PeerReport question, string own)
    {
        _address.Probed(question.Route, own);
        RaftStatus status = _port.Status;
        (bool isEmpty, bool isDiscovered) = (!HasCluster(status), _deployment.LeadsTo(question, _now));
        bool isWanted = isDiscovered || (isEmpty && !question.HasCluster) || (question.Route?.IsDiscovered ?? (!isEmpty || IsReleasedProbeNew()));
        if ((isWanted ? _contacts.Advertise(question, _now) : _contacts.Find(question.Address)) is { } contact)
        {
            bool applies = question.Joins == _options.Self && !status.Configuration.IsMember(question.Node);
            contact.IsDue |= applies || IsNews(question, contact.Answer);
            if (question.HasCluster && contact.Answer?.Run == question.Run && !contact.Answer.HasCluster)
                contact.Answer = null;
        }

        if (isEmpty)
            HearWhileEmpty(question, isDiscovered: false, status);
        if (isDiscovered || question.Route is { IsDiscovered: true })
            ReportConflict(question, status);
    }

    // Release 4ad1ca47 does not say why it probes, and keeps probing any address that once responded. Its probes therefore count only for a limited
    // time, so that they cannot delay a bootstrap forever.
    private bool IsReleasedProbeNew() => _now - (_firstReleasedProbeAt ??= _now) < Contacts.MemoryTicks;

    private void HearAnswer(Contact contact, PeerReport answer)
    {
        RaftStatus status = _port.Status;
        bool isEmpty = !HasCluster(status);
        _address.Refuted(contact.Address);
        if (answer.Node == status.Leader)
            _probedLeaderAddress = contact.Address;
        if (contact.IsDiscovered || (isEmpty && !answer.HasCluster))
        {
            // Probe the advertised address too. If this node has reached itself there, that earlier response is enough.
            contact.KnownAt = isEmpty ? _now : contact.KnownAt;
            Contact? advertised = isEmpty || answer.Address != contact.Address ? _contacts.Advertise(answer, _now) : null;
            advertised?.IsDue |= advertised.Answer is { } former && former.Run != answer.Run && former.Run != _options.Run && contact.Streak == 1;
        }

        if (isEmpty)
            HearWhileEmpty(answer, contact.IsDiscovered, status);
        if (IsForeign(answer, status) || answer.Node == _options.Self)
        {
            if (contact.IsDiscovered)
                ReportConflict(answer, status);
            return;
        }

        if (answer.Address == contact.Address)
            Reached(contact, answer, status);
        else if (contact.IsDiscovered)
            _deployment.Refer(answer.Node, answer.Address, _now);
        if (contact.IsDiscovered && answer.HasCluster)
            _deployment.Refer(answer.Leader, answer.LeaderAddress, _now);
    }

    private void HearWhileEmpty(PeerReport other, bool isDiscovered, RaftStatus status)
    {
        foreach (string address in other.Known)
            _contacts.Name(address, _now);
        if (other.HasCluster && (isDiscovered || other.Cluster == _founder.Bound?.Identity) && _firstClusterSeen is not { Cluster: not 0 })
            _firstClusterSeen = other;
        if ((other.HasCluster || other.HasSeenBegun) && other.Founding is { } begun
            && (ClusterOf(status) == 0 || ClusterOf(status) == begun.Identity))
        {
            _founder.Follow(Report(status), begun);
        }
    }

    // Decides whether a responding node belongs to this deployment. A node takes a member's place only if its own discovery leads to the cluster, so
    // the leader trusts the node's report and needs no discovery. A non-leader may itself be a copy from another deployment, so it relies on its own
    // discovery.
    private void Reached(Contact contact, PeerReport other, RaftStatus status)
    {
        bool leads = status.Role == Role.Leader;
        bool isOurs = leads
            ? other.Leader != other.Node && (other.Route?.IsDiscovered ?? contact.IsDiscovered)
            : contact.IsDiscovered || other.Route is { IsDiscovered: true, IsUnlisted: true };
        if (isOurs)
            _connections.See(other.Node, other.Address, _now);
        bool fits = !other.HasCluster || other.Cluster == ClusterOf(status);
        if (leads && other.Joins == _options.Self && fits && !status.Configuration.IsMember(other.Node))
            _admission.Apply(other, _now);
    }

    private void ReportConflict(PeerReport other, RaftStatus status)
    {
        if (IsForeign(other, status))
            _port.ReportClusters(HasCluster(status) ? Report(status) with { Address = _address.Best } : _firstClusterSeen!, other);
        else if (IdentityConflicts.AreDuplicates((other.Node, other.Run), (_options.Self, _options.Run)))
            _port.ReportDuplicate(other);
    }

    // Logged once, after discovery has responded and its addresses have had time to respond.
    private void LogWithheld()
    {
        if (_hasLoggedWithheld || _deployment.Failure.Length > 0 || _now < LookUpTicks)
            return;
        _hasLoggedWithheld = true;
        if (_connections.Unverified.Count > 0)
            _port.Tell(DiscoveryEvent.Decided, WaitReasons.Withheld(_connections.Unverified));
    }

    // Returns a description of what the node is waiting for.
    private string Seek(RaftStatus status)
    {
        PeerReport own = Report(status) with { Address = _address.Best };
        if (!own.HasCluster && _firstClusterSeen is null)
            return _founder.Work(own, _now);

        foreach (NodeId member in status.Configuration.Members())
        {
            if (member == _options.Self ? _deployment.IsDown(_now) : status.Configuration.IsVoter(member) && !_connections.IsUnverified(member))
                _contacts.Name(status.Configuration.AddressOf(member) ?? "", _now);
        }

        PeerReport[] answers =
        [
            .. _contacts.All.Where(contact => contact.Answer is { } answer
                && (contact.IsDiscovered || (own.HasCluster && _connections.AddressOf(answer.Node) == contact.Address)))
                .Select(static contact => contact.Answer!),
        ];
        PeerReport[] nodes = [.. answers.Where(answer => answer.Node != own.Node && IsOwn(answer, status))];
        if (!own.HasCluster && answers.Any(answer => IsForeign(answer, status)))
        {
            _joins = NodeId.None;
            return "Discovery leads to two different clusters, so it joins neither.";
        }

        PeerReport? leader = nodes.Where(static node => node.Leader == node.Node).MaxBy(static node => node.Last);
        Join(leader, status);
        if (leader is not null && !leader.Formats.Overlaps(_options.Formats))
            return $"The leader at {leader.Address} supports log format {leader.Formats}, but this build supports {_options.Formats}.";
        if (own.HasCluster)
            return string.Join(' ', Hints(nodes).Prepend(_obstacles.NoLeader(status.Configuration, [own, .. nodes], _now)));
        return leader is not null
            ? $"It waits to be added by the leader, {PeerText.Member(leader.Node, leader.Address)}. {WaitReasons.AddressAdvice(own)}"
            : nodes.Length > 0 ? $"It waits for the cluster at {PeerText.List(nodes, static node => node.Address)} to elect a leader."
            : WaitReasons.Objection(own);
    }

    private IEnumerable<string> Hints(PeerReport[] nodes)
    {
        if (nodes.FirstOrDefault(node => !_contacts.Reaches(node)) is { } hidden)
            yield return WaitReasons.Unreachable(hidden);
        if (_connections.Withheld.Any())
            yield return WaitReasons.Withheld([.. _connections.Withheld]);
        if (_deployment.Failure.Length > 0)
            yield return $"Discovery is incomplete: {_deployment.Failure}.";
    }

    private void Join(PeerReport? leader, RaftStatus status)
    {
        if (leader is null || leader.Node == _joins)
            return;
        _joins = leader.Node;
        foreach (Contact contact in _contacts.All.Where(contact => contact.Answer?.Node == _joins))
            contact.IsDue = true;
        if (!status.Configuration.IsMember(_options.Self))
            _port.Tell(DiscoveryEvent.Decided, $"Requesting to join the cluster whose leader is {PeerText.Member(leader.Node, leader.Address)}.");
    }

    private void Probe(RaftStatus status, bool seeks, Contact? movedLeader)
    {
        _deployment.LookUp(_now, seeks ? LookUpTicks : LeaderTicks);
        PeerReport? question = null;
        foreach (Contact contact in _contacts.All)
        {
            if (contact.IsAsked || !(seeks || contact == movedLeader ? IsDue(contact) : IsDueWithLeader(contact, status)))
                continue;
            (contact.IsAsked, contact.IsDue, contact.AskedAt, contact.AskedBindings) = (true, false, _now, _founder.Bindings);
            ProbeRoute route = new(_deployment.LeadsTo(null, contact.Address, _now) || IsPeerDuringOutage(contact.Address))
            {
                Dialed = contact.Address,
                TranslatedRun = _contacts.TranslatedRun(contact),
            };
            _port.Ask(contact.Address, (question ??= Report(status)) with { Route = route });
        }
    }

    // Requires several responses in a row, because a load balancer sends only some probes to this node, and the rest to other replicas.
    private bool IsSelf(Contact contact) => contact is { IsShared: false, Streak: >= SelfStreakMin } && contact.Answer?.Run == _options.Run;

    private bool IsDue(Contact contact)
    {
        bool isKnown = IsSelf(contact) || _connections.IsConnectedAt(contact.Address);
        return contact.IsDue || _now - contact.AskedAt >= (isKnown ? ConnectedTicks : AskTicks);
    }

    // A follower probes only addresses that belong to no member, such as a load balancer's.
    private bool IsDueWithLeader(Contact contact, RaftStatus status)
    {
        if (status.Role != Role.Leader && status.Configuration.Addresses.ToArray().Any(member => member.Address == contact.Address))
            return false;
        int interval = IsSelf(contact) ? Contacts.MemoryTicks : LeaderTicks;
        return contact.IsDue
            || (_now - contact.AskedAt >= interval && _now - contact.KnownAt <= LeaderTicks && !_connections.IsConnectedAt(contact.Address));
    }

    // Forgets all probe results when probing stops. They would be stale by the time that this node loses its leader and needs them.
    private void Rest()
    {
        foreach (Contact contact in _contacts.All)
            contact.Reset();
    }
}
