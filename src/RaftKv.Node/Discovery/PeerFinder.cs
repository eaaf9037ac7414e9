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
/// probe has reached the node there, and only between replicas of one deployment (<see cref="DiscoveredReplicaTracker"/>).
/// </remarks>
internal sealed class PeerFinder
{
    private const int LookupIntervalTicks = 5;
    private const int ProbeIntervalTicks = 10;
    private const int LeaderProbeIntervalTicks = 20;
    private const int ConnectedProbeIntervalTicks = 50;
    private const int SelfResponseStreakMin = 3;

    // A lost leader is usually replaced within this many ticks, with no need to look for new addresses.
    private const int ElectionGraceTicks = 15;

    private readonly PeerFinderOptions _options;
    private readonly IPeerFinderHost _host;
    private readonly PeerContactTable _contacts = new();
    private readonly Bootstrapper _bootstrapper;
    private readonly PeerConnectionPlanner _connectionPlanner;
    private readonly MemberAdmissionController _admissionController;
    private readonly DiscoveryWaitReasonReporter _waitReasonReporter;
    private readonly DiscoveredReplicaTracker _discoveredReplicas;
    private readonly LocalAddressTracker _addressTracker;
    private long _nowTick;
    private long _leaderSeenAtTick = PeerContact.DistantPastTick;
    private long _leaderAddressValidAtTick;
    private string? _probedLeaderAddress;
    private bool _hasLoggedSkippedPeers;

    // The first node with a cluster that this node met while it was empty. After that, it neither bootstraps nor joins another cluster.
    private PeerDiscoveryReport? _firstClusterReport;
    private NodeId _joinRequestTarget;
    private bool _isStopping;

    public PeerFinder(PeerFinderOptions options, IPeerFinderHost host, SplittableRandom random)
    {
        (_options, _host, _addressTracker) = (options, host, new LocalAddressTracker(options));
        _discoveredReplicas = new DiscoveredReplicaTracker(options.ProcessRunId, host, _contacts);
        _bootstrapper = new Bootstrapper(options, host, _contacts, random);
        _connectionPlanner = new PeerConnectionPlanner(options.Self, host);
        _admissionController = new MemberAdmissionController(options.Self, host, _connectionPlanner);
        _waitReasonReporter = new DiscoveryWaitReasonReporter(host);

        // Restore the stored addresses. Those nodes may rely on this node's binding, so they must be probed before it switches to another proposal.
        foreach (string address in HasCluster(host.Status) ? [] : options.StoredProposalBinding?.KnownAddresses ?? [])
            _contacts.RecordFirstHandAddress(address, _nowTick);
    }

    /// <inheritdoc cref="DiscoveryWaitReasonReporter.CurrentReason"/>
    public string WaitReason => _waitReasonReporter.CurrentReason;

    public void Tick()
    {
        _nowTick++;
        if (_nowTick % ProbeIntervalTicks == 0)
            _contacts.RemoveStale(_nowTick, ConnectedProbeIntervalTicks);
        Step();
    }

    /// <summary>Called when the node begins to stop, so that it no longer asks to be added.</summary>
    public void MarkStopping() => _isStopping = true;

    /// <summary>Handles the result of a discovery lookup.</summary>
    /// <param name="addresses">The discovered addresses.</param>
    /// <param name="failureReason">Why the list may be incomplete. Empty if nothing failed.</param>
    public void OnLookupCompleted(IReadOnlyList<string> addresses, string failureReason)
    {
        bool hadLookupFailure = _discoveredReplicas.LookupFailureReason.Length > 0;
        _discoveredReplicas.OnLookupCompleted(addresses, failureReason, _nowTick);

        // An empty node objects to a bootstrap while its discovery is incomplete. Tell the others now that it no longer does.
        foreach (PeerContact contact in hadLookupFailure && _discoveredReplicas.LookupFailureReason.Length == 0 && !HasCluster(_host.Status)
            ? _contacts.All
            : [])
            contact.IsProbeDue = true;
        Step();
    }

    /// <summary>Handles a probe from another node.</summary>
    /// <param name="request">The other node's report.</param>
    /// <param name="ownAddress">This node's address on that connection.</param>
    /// <returns>This node's report.</returns>
    public PeerDiscoveryReport RespondToProbe(PeerDiscoveryReport request, string ownAddress)
    {
        if (request.ProcessRunId == _options.ProcessRunId)
            _addressTracker.RecordLocalAddress(ownAddress, isConnectionToSelf: true);
        else
            HandleProbe(request, ownAddress);
        Step();
        bool isDiscovered = _discoveredReplicas.IsDiscovered(request, _nowTick) || IsPeerWhileDiscoveryIsDown(request.AdvertisedAddress);
        return BuildReport(_host.Status) with
        {
            DiscoveryInfo = new ProbeDiscoveryInfo(isDiscovered)
            {
                IsSenderMissingFromLookup = _discoveredReplicas.IsSelfMissingFromLookup(_nowTick),
            },
        };
    }

    /// <summary>Handles the response to a probe.</summary>
    /// <param name="address">The address that was probed.</param>
    /// <param name="report">The report of the node at that address.</param>
    /// <param name="ownAddress">This node's address on that connection.</param>
    public void OnProbeResponse(string address, PeerDiscoveryReport report, string ownAddress)
    {
        PeerContact contact = _contacts.Find(address)!;
        contact.RecordResponse(report);
        contact.IsFoundByOwnDiscovery = _discoveredReplicas.IsDiscovered(report.Node, address, _nowTick) || IsPeerWhileDiscoveryIsDown(address);
        _addressTracker.RecordLocalAddress(ownAddress, isConnectionToSelf: report.ProcessRunId == _options.ProcessRunId);
        if (report.ProcessRunId != _options.ProcessRunId)
            HandleResponse(contact, report);
        Step();
    }

    /// <summary>Handles a failed probe.</summary>
    public void OnProbeFailed(string address, string reason) => _contacts.Find(address)!.RecordFailure(reason);

    /// <summary>Handles a message connection from a node that is not a peer. It is ignored while a leader is known.</summary>
    public void OnUnknownPeerConnected(NodeId node, string address)
    {
        RaftStatus status = _host.Status;
        if (status.Leader != NodeId.None)
            return;

        // A node with a member's ID may be a copy of that member, unless it is at the member's known address.
        bool isUnverified = _connectionPlanner.HasUnverifiedAddress(node) || status.Configuration.AddressOf(node) != address;
        if (status.Configuration.IsMember(node) && isUnverified && !_discoveredReplicas.IsDiscovered(node, address, _nowTick))
            return;
        _connectionPlanner.AddTemporaryPeer(node, address, _nowTick);
        Step();
    }

    public void OnMembershipChangeCompleted(bool succeeded)
    {
        _admissionController.OnChangeCompleted(succeeded, _nowTick);
        Step();
    }

    /// <summary>Takes whatever action the current state requires.</summary>
    public void Step()
    {
        RaftStatus status = _host.Status;
        _options.RestoredMemberGuard?.Check(
            status, _host.FindIdentityOverride(status.Configuration) ?? status.Configuration.Identity, ReportsOfDiscoveredReplicas(),
            _discoveredReplicas.HasProbedAll(_nowTick), _nowTick);

        // A follower also needs an outgoing connection to its leader. Otherwise its responses may be going to the leader's old address.
        if (status.Role == Role.Leader || _host.IsConnected(status.Leader))
            (_leaderSeenAtTick, _joinRequestTarget) = (_nowTick, NodeId.None);

        if (_connectionPlanner.UnverifiedAddresses.Count > 0)
            VerifyAddresses(status);
        _connectionPlanner.UpdateTransportPeers(status, _addressTracker.ConfirmedOrGuessedAddress, _nowTick);
        _admissionController.SubmitNextChangeIfDue(
            status, status.Peers.Count == 0 ? _addressTracker.ConfirmedOrGuessedAddress : _addressTracker.ConfirmedReachableAddress, _nowTick);
        LogSkippedPeers();
        bool needsLeader = _nowTick - _leaderSeenAtTick >= ElectionGraceTicks;
        _waitReasonReporter.Update(needsLeader && !_isStopping ? SearchForLeader(status) : "", _nowTick);
        PeerContact? movedLeader = FindLeaderAtNewAddress(status);
        if (!_isStopping && (needsLeader || status.Role == Role.Leader || movedLeader is not null || _connectionPlanner.SkippedUnverifiedPeers.Any()))
            SendDueProbes(status, needsLeader, movedLeader);
        else
            ResetContacts();
    }

    // A replica that has probed this node first can respond before the first lookup returns its address.
    private IEnumerable<PeerDiscoveryReport> ReportsOfDiscoveredReplicas() => _contacts.All
        .Where(contact => contact.IsFoundByOwnDiscovery || _discoveredReplicas.IsDiscovered(null, contact.Address, _nowTick))
        .Select(static contact => contact.LastProbeResponse).OfType<PeerDiscoveryReport>()
        .Where(report => report.ProcessRunId != _options.ProcessRunId);

    // Returns the leader's new address, to be probed. The leader records a new address for itself only after a probe has reached it there, and its
    // followers may have connected without probing.
    private PeerContact? FindLeaderAtNewAddress(RaftStatus status)
    {
        string? address = status.Leader == _options.Self ? null : _connectionPlanner.DialAddressOf(status.Leader);
        if (address is null || address == _probedLeaderAddress || (status.Configuration.AddressOf(status.Leader) ?? address) == address)
            _leaderAddressValidAtTick = _nowTick;
        return _nowTick - _leaderAddressValidAtTick >= ConnectedProbeIntervalTicks ? _contacts.RecordSecondHandAddress(address!, _nowTick) : null;
    }

    private void VerifyAddresses(RaftStatus status)
    {
        // A process that responds at its configured address was not started from a copied data directory. So it may trust the addresses of its
        // peers while discovery is down.
        bool isAtRecordedAddress =
            _contacts.Find(status.Configuration.AddressOf(_options.Self) ?? "")?.LastProbeResponse?.ProcessRunId == _options.ProcessRunId;
        _connectionPlanner.MarkVerifiedWhere(
            (node, address) =>
                _discoveredReplicas.IsDiscovered(node, address, _nowTick) || (isAtRecordedAddress && _discoveredReplicas.IsDiscoveryDown(_nowTick)));
    }

    private bool HasCluster(RaftStatus status) =>
        status.Last.Index > LogIndex.Zero || !status.Configuration.Voters.IsEmpty || _leaderSeenAtTick != PeerContact.DistantPastTick
            || status.Leader != NodeId.None
        || _host.IsRepairingStorage || _bootstrapper.HasBootstrapped;

    private long ClusterIdentityOf(RaftStatus status) => StoredIdentityOf(status) is not 0 and var identity
        ? identity
        : _bootstrapper.HasBootstrapped ? _bootstrapper.BoundProposal!.Identity
        : _firstClusterReport?.ClusterIdentity ?? 0;

    private long StoredIdentityOf(RaftStatus status) =>
        (status.Last.Index == LogIndex.Zero ? null : _host.FindIdentityOverride(status.Configuration))
        ?? (IsIdentityUncommitted(status) ? 0 : status.Configuration.Identity);

    // Whether the cluster's identity is still uncommitted, so that the next leader may overwrite it. Such an identity is not reported, because a node
    // that saw both identities would report two clusters.
    private bool IsIdentityUncommitted(RaftStatus status) =>
        status.Commit > LogIndex.Zero && status.ConfigurationIndex > status.Commit && !_host.IsClusterIdentityCommitted;

    private bool IsOtherCluster(PeerDiscoveryReport peerReport, RaftStatus status) =>
        IdentityConflictDetector.AreDifferentClusters(ClusterIdentityOf(status), peerReport.ClusterIdentity);

    // If either side has no cluster identity, as when formats were never activated, compare by configuration instead.
    private bool IsSameCluster(PeerDiscoveryReport peerReport, RaftStatus status) => peerReport.HasCluster && !IsOtherCluster(peerReport, status)
        && ((peerReport.ClusterIdentity == ClusterIdentityOf(status) && (peerReport.ClusterIdentity != 0 || _firstClusterReport is not null))
            || status.Configuration.IncarnationOf(peerReport.Node) == peerReport.Incarnation);

    private static bool HasReportChanged(PeerDiscoveryReport report, PeerDiscoveryReport? previousReport) => previousReport is null
        || report.ProcessRunId != previousReport.ProcessRunId
        || report.HasCluster != previousReport.HasCluster
        || report.BootstrapProposal?.Identity != previousReport.BootstrapProposal?.Identity || report.Leader != previousReport.Leader
        || report.BootstrapVetoReason != previousReport.BootstrapVetoReason;

    private PeerDiscoveryReport BuildReport(RaftStatus status)
    {
        bool hasCluster = HasCluster(status);
        long clusterIdentity = hasCluster ? ClusterIdentityOf(status) : 0;

        // Relay a proposal that another node has already bootstrapped with. Its other initial members might otherwise never learn of it, and this
        // node blocks every other proposal.
        Configuration? bootstrappedProposal = hasCluster ? null : _firstClusterReport?.BootstrapProposal;
        return new PeerDiscoveryReport
        {
            Node = _options.Self,
            Incarnation = _host.Incarnation,
            ProcessRunId = _options.ProcessRunId,
            SupportedFormats = _options.SupportedFormats,
            AdvertisedAddress = _addressTracker.AdvertisedAddress,
            HasCluster = hasCluster,
            ClusterIdentity = clusterIdentity,
            LastLogPosition = status.Last,
            Leader = status.Leader,
            LeaderAddress = status.Leader == _options.Self ? "" : _connectionPlanner.DialAddressOf(status.Leader) ?? "",
            JoinRequestTarget = _isStopping ? NodeId.None : _joinRequestTarget,
            MayBootstrap = _options.MayBootstrap,
            Zone = _options.Zone,
            PodOrdinal = _options.PodOrdinal,
            BootstrapVetoReason = hasCluster ? "" : GetBootstrapVetoReason(),
            BootstrapProposal = bootstrappedProposal
                ?? (!hasCluster || _bootstrapper.BoundProposal?.Identity == clusterIdentity ? _bootstrapper.BoundProposal : null),
            IsProposalBootstrapped = bootstrappedProposal is not null,
            KnownAddresses = hasCluster ? [] : _contacts.FirstHandAddresses(_nowTick, _options.ProcessRunId),
        };
    }

    private string GetBootstrapVetoReason() => _firstClusterReport is not null
        ? $"it has seen one at {_firstClusterReport.AdvertisedAddress}, and waits for that cluster until it is restarted"
        : _contacts.IsFull ? $"it knows more than {PeerContactTable.AddressCountMax} addresses"
        : _contacts.All.FirstOrDefault(static contact => contact.LastProbeResponse is { HasCluster: true }) is { } foreignContact
            ? $"a cluster exists at {foreignContact.Address}, which it does not join because its own discovery (Peers) does not lead there"
        : _options.GetBootstrapObjection?.Invoke() ?? _discoveredReplicas.LookupFailureReason;

    // While discovery is down, keep using the addresses of current peers, so that an existing cluster survives the outage.
    private bool IsPeerWhileDiscoveryIsDown(string address) => _connectionPlanner.HasPeerAt(address) && _discoveredReplicas.IsDiscoveryDown(_nowTick);

    // An incoming probe can only make this node probe the sender, and delay a bootstrap until the sender has responded.
    private void HandleProbe(PeerDiscoveryReport request, string ownAddress)
    {
        _addressTracker.OnProbeReceived(request.DiscoveryInfo, ownAddress);
        RaftStatus status = _host.Status;
        (bool hasNoCluster, bool isDiscovered) = (!HasCluster(status), _discoveredReplicas.IsDiscovered(request, _nowTick));
        bool shouldRecordSender = isDiscovered || (hasNoCluster && !request.HasCluster) || request.DiscoveryInfo is { IsDiscovered: true };
        if ((shouldRecordSender ? _contacts.RecordAdvertisedAddress(request, _nowTick) : _contacts.Find(request.AdvertisedAddress)) is { } contact)
        {
            bool requestsJoin = request.JoinRequestTarget == _options.Self && !status.Configuration.IsMember(request.Node);
            contact.IsProbeDue |= requestsJoin || HasReportChanged(request, contact.LastProbeResponse);
            if (request.HasCluster && contact.LastProbeResponse?.ProcessRunId == request.ProcessRunId && !contact.LastProbeResponse.HasCluster)
                contact.LastProbeResponse = null;
        }

        if (hasNoCluster)
            HandleReportAsEmptyNode(request, isDiscovered: false, status);
        if (isDiscovered || request.DiscoveryInfo is { IsDiscovered: true })
            ReportIdentityConflictIfAny(request, status);
    }

    private void HandleResponse(PeerContact contact, PeerDiscoveryReport report)
    {
        RaftStatus status = _host.Status;
        bool hasNoCluster = !HasCluster(status);
        _addressTracker.ForgetForeignAddress(contact.Address);
        // A leader behind a published port needs several probes before it advertises an address that works.
        if (report.Node == status.Leader && (report.AdvertisedAddress == contact.Address || _contacts.IsAdvertisedAddressReachable(report)))
            _probedLeaderAddress = contact.Address;
        if (contact.IsFoundByOwnDiscovery || (hasNoCluster && !report.HasCluster))
        {
            // Probe the advertised address too. If this node has reached itself there, that earlier response is enough.
            contact.LastSeenAtTick = hasNoCluster ? _nowTick : contact.LastSeenAtTick;
            PeerContact? advertisedContact = hasNoCluster || report.AdvertisedAddress != contact.Address
                ? _contacts.RecordAdvertisedAddress(report, _nowTick)
                : null;
            advertisedContact?.IsProbeDue |= advertisedContact.LastProbeResponse is { } previousResponse
                && previousResponse.ProcessRunId != report.ProcessRunId
                && previousResponse.ProcessRunId != _options.ProcessRunId
                && contact.ProbeSuccessStreak == 1;
        }

        if (hasNoCluster)
            HandleReportAsEmptyNode(report, contact.IsFoundByOwnDiscovery, status);
        // A node that has lost its log never bootstraps. But it must learn which cluster to join, because that cluster may have removed it.
        else if (status.Configuration.Voters.IsEmpty && ClusterIdentityOf(status) == 0 && report.HasCluster && contact.IsFoundByOwnDiscovery)
            _firstClusterReport = report;
        if (IsOtherCluster(report, status) || report.Node == _options.Self)
        {
            if (contact.IsFoundByOwnDiscovery)
                ReportIdentityConflictIfAny(report, status);
            return;
        }

        if (report.AdvertisedAddress == contact.Address)
            OnPeerReached(contact, report, status);
        else if (contact.IsFoundByOwnDiscovery)
            _discoveredReplicas.RecordPeerReportedAddress(report.Node, report.AdvertisedAddress, _nowTick);
        if (contact.IsFoundByOwnDiscovery && report.HasCluster)
            _discoveredReplicas.RecordPeerReportedAddress(report.Leader, report.LeaderAddress, _nowTick);
    }

    private void HandleReportAsEmptyNode(PeerDiscoveryReport peerReport, bool isDiscovered, RaftStatus status)
    {
        foreach (string address in peerReport.KnownAddresses)
            _contacts.RecordSecondHandAddress(address, _nowTick);
        if (peerReport.HasCluster && (isDiscovered || peerReport.ClusterIdentity == _bootstrapper.BoundProposal?.Identity)
            && _firstClusterReport is not { ClusterIdentity: not 0 })
            _firstClusterReport = peerReport;
        if ((peerReport.HasCluster || peerReport.IsProposalBootstrapped) && peerReport.BootstrapProposal is { } bootstrappedProposal
            && (ClusterIdentityOf(status) == 0 || ClusterIdentityOf(status) == bootstrappedProposal.Identity))
        {
            _bootstrapper.OnPeerBootstrapped(BuildReport(status), bootstrappedProposal);
        }
    }

    // Decides whether a responding node belongs to this deployment. A node takes a member's place only if its own discovery leads to the cluster, so
    // the leader trusts the node's report and needs no discovery. A non-leader may itself be a copy from another deployment, so it relies on its own
    // discovery.
    private void OnPeerReached(PeerContact contact, PeerDiscoveryReport peerReport, RaftStatus status)
    {
        bool isLeader = status.Role == Role.Leader;
        bool isSameDeployment = isLeader
            ? peerReport.Leader != peerReport.Node && peerReport.DiscoveryInfo is { IsDiscovered: true }
            : contact.IsFoundByOwnDiscovery || peerReport.DiscoveryInfo is { IsDiscovered: true, IsSenderMissingFromLookup: true };
        if (isSameDeployment)
            _connectionPlanner.RecordSeenAtAddress(peerReport.Node, peerReport.AdvertisedAddress, _nowTick);
        bool isCompatible = !peerReport.HasCluster || peerReport.ClusterIdentity == ClusterIdentityOf(status);
        if (isLeader && peerReport.JoinRequestTarget == _options.Self && isCompatible && !status.Configuration.IsMember(peerReport.Node))
            _admissionController.RecordJoinRequest(peerReport, _nowTick);
    }

    private void ReportIdentityConflictIfAny(PeerDiscoveryReport peerReport, RaftStatus status)
    {
        if (IsOtherCluster(peerReport, status))
            _host.ReportClusterMismatch(
                HasCluster(status)
                    ? BuildReport(status) with { AdvertisedAddress = _addressTracker.ConfirmedOrGuessedAddress }
                    : _firstClusterReport!, peerReport);
        else if (IdentityConflictDetector.ClaimSameMemberId((peerReport.Node, peerReport.ProcessRunId), (_options.Self, _options.ProcessRunId)))
            _host.ReportDuplicateNodeId(peerReport);
    }

    // Logged once, after discovery has responded and its addresses have had time to respond.
    private void LogSkippedPeers()
    {
        if (_hasLoggedSkippedPeers || _discoveredReplicas.LookupFailureReason.Length > 0 || _nowTick < LookupIntervalTicks)
            return;
        _hasLoggedSkippedPeers = true;
        if (_connectionPlanner.UnverifiedAddresses.Count > 0)
            _host.Log(DiscoveryLogKind.Decision, DiscoveryWaitReasonReporter.DescribeSkippedPeers(_connectionPlanner.UnverifiedAddresses));
    }

    // Returns a description of what the node is waiting for.
    private string SearchForLeader(RaftStatus status)
    {
        PeerDiscoveryReport localReport = BuildReport(status) with { AdvertisedAddress = _addressTracker.ConfirmedOrGuessedAddress };
        if (!localReport.HasCluster && _firstClusterReport is null)
            return _bootstrapper.AdvanceBootstrap(localReport, _nowTick);

        foreach (NodeId member in status.Configuration.Members())
        {
            if (member == _options.Self
                ? _discoveredReplicas.IsDiscoveryDown(_nowTick)
                : status.Configuration.IsVoter(member) && !_connectionPlanner.HasUnverifiedAddress(member))
                _contacts.RecordSecondHandAddress(status.Configuration.AddressOf(member) ?? "", _nowTick);
        }

        PeerDiscoveryReport[] reports =
        [
            .. _contacts.All.Where(contact => contact.LastProbeResponse is { } report
                && (contact.IsFoundByOwnDiscovery || (localReport.HasCluster && _connectionPlanner.DialAddressOf(report.Node) == contact.Address)))
                .Select(static contact => contact.LastProbeResponse!),
        ];
        PeerDiscoveryReport[] sameClusterReports = [.. reports.Where(report => report.Node != localReport.Node && IsSameCluster(report, status))];
        if (!localReport.HasCluster && reports.Any(report => IsOtherCluster(report, status)))
        {
            _joinRequestTarget = NodeId.None;
            return "Discovery leads to two different clusters, so it joins neither.";
        }

        PeerDiscoveryReport? leaderReport = sameClusterReports.Where(static node => node.Leader == node.Node)
            .MaxBy(static node => node.LastLogPosition);
        RequestJoin(leaderReport, status);
        if (leaderReport is not null && !leaderReport.SupportedFormats.Overlaps(_options.SupportedFormats))
            return $"The leader at {leaderReport.AdvertisedAddress} supports log format {leaderReport.SupportedFormats}, "
                + $"but this build supports {_options.SupportedFormats}.";
        if (localReport.HasCluster)
        {
            return string.Join(
                ' ',
                TroubleshootingHints(sameClusterReports)
                    .Prepend(_waitReasonReporter.DescribeNoLeader(status.Configuration, [localReport, .. sameClusterReports], _nowTick)));
        }
        return leaderReport is not null
            ? $"It waits to be added by the leader, {DiscoveryLogFormatter.FormatMember(leaderReport.Node, leaderReport.AdvertisedAddress)}. "
                + $"{DiscoveryWaitReasonReporter.UnreachableAddressAdvice(localReport)}"
            : sameClusterReports.Length > 0
                ? $"It waits for the cluster at "
                    + $"{DiscoveryLogFormatter.FormatList(sameClusterReports, static node => node.AdvertisedAddress)} to elect a leader."
            : DiscoveryWaitReasonReporter.DescribeBootstrapVeto(localReport);
    }

    private IEnumerable<string> TroubleshootingHints(PeerDiscoveryReport[] sameClusterReports)
    {
        if (sameClusterReports.FirstOrDefault(node => !_contacts.IsAdvertisedAddressReachable(node)) is { } unreachableNode)
            yield return DiscoveryWaitReasonReporter.DescribeUnreachable(unreachableNode);
        if (_connectionPlanner.SkippedUnverifiedPeers.Any())
            yield return DiscoveryWaitReasonReporter.DescribeSkippedPeers([.. _connectionPlanner.SkippedUnverifiedPeers]);
        if (_discoveredReplicas.LookupFailureReason.Length > 0)
            yield return $"Discovery is incomplete: {_discoveredReplicas.LookupFailureReason}.";
    }

    private void RequestJoin(PeerDiscoveryReport? leaderReport, RaftStatus status)
    {
        if (leaderReport is null || leaderReport.Node == _joinRequestTarget)
            return;
        _joinRequestTarget = leaderReport.Node;
        foreach (PeerContact contact in _contacts.All.Where(contact => contact.LastProbeResponse?.Node == _joinRequestTarget))
            contact.IsProbeDue = true;
        if (!status.Configuration.IsMember(_options.Self))
        {
            _host.Log(DiscoveryLogKind.Decision,
                "Requesting to join the cluster whose leader is "
                    + $"{DiscoveryLogFormatter.FormatMember(leaderReport.Node, leaderReport.AdvertisedAddress)}.");
        }
    }

    private void SendDueProbes(RaftStatus status, bool needsLeader, PeerContact? movedLeader)
    {
        _discoveredReplicas.StartLookupIfDue(_nowTick, needsLeader ? LookupIntervalTicks : LeaderProbeIntervalTicks);
        PeerDiscoveryReport? request = null;
        foreach (PeerContact contact in _contacts.All)
        {
            bool isLeaderAddress = contact == movedLeader || contact.Address == movedLeader?.LastProbeResponse?.AdvertisedAddress;
            if (contact.IsProbeInFlight
                || !(needsLeader || isLeaderAddress ? ShouldProbe(contact) : ShouldProbeWhileLeaderKnown(contact, status)))
                continue;
            (contact.IsProbeInFlight, contact.IsProbeDue, contact.ProbedAtTick, contact.BindingCountAtProbe) =
                (true, false, _nowTick, _bootstrapper.ProposalBindingCount);
            ProbeDiscoveryInfo discoveryInfo = new(
                _discoveredReplicas.IsDiscovered(null, contact.Address, _nowTick) || IsPeerWhileDiscoveryIsDown(contact.Address))
            {
                DialedAddress = contact.Address,
                RunIdBehindNat = _contacts.FindRunIdBehindNat(contact),
            };
            _host.SendProbe(contact.Address, (request ??= BuildReport(status)) with { DiscoveryInfo = discoveryInfo });
        }
    }

    // Requires several responses in a row, because a load balancer sends only some probes to this node, and the rest to other replicas.
    private bool IsSelf(PeerContact contact) =>
        contact is { IsLoadBalanced: false, ProbeSuccessStreak: >= SelfResponseStreakMin }
            && contact.LastProbeResponse?.ProcessRunId == _options.ProcessRunId;

    private bool ShouldProbe(PeerContact contact)
    {
        // A restored member must notice a new leader of its old cluster before its wait ends, although those replicas connect to it.
        bool isSelfOrConnected = IsSelf(contact)
            || (_connectionPlanner.IsConnectedAt(contact.Address) && _options.RestoredMemberGuard is not { WhenCleared.IsCompleted: false });
        return contact.IsProbeDue || _nowTick - contact.ProbedAtTick >= (isSelfOrConnected ? ConnectedProbeIntervalTicks : ProbeIntervalTicks);
    }

    // A follower probes only addresses that belong to no member, such as a load balancer's.
    private bool ShouldProbeWhileLeaderKnown(PeerContact contact, RaftStatus status)
    {
        if (status.Role != Role.Leader && status.Configuration.Addresses.ToArray().Any(member => member.Address == contact.Address))
            return false;
        int intervalTicks = IsSelf(contact) ? PeerContactTable.AddressRetentionTicks : LeaderProbeIntervalTicks;
        return contact.IsProbeDue
            || (_nowTick - contact.ProbedAtTick >= intervalTicks && _nowTick - contact.LastSeenAtTick <= LeaderProbeIntervalTicks
                && !_connectionPlanner.IsConnectedAt(contact.Address));
    }

    // Forgets all probe results when probing stops. They would be stale by the time that this node loses its leader and needs them.
    private void ResetContacts()
    {
        foreach (PeerContact contact in _contacts.All)
            contact.Reset();
    }
}
