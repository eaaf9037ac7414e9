using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.Requests;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.Membership;

/// <summary>
/// This member's view of the group's membership. Executes change requests, detects this member's removal, and notifies removed members that are
/// unaware of theirs.
/// </summary>
/// <remarks>
/// A removed member no longer receives the log, so it rarely sees the entry that removes it. Instead, a member that receives a message from a
/// non-member responds with the configuration, and a member without a leader asks for it. The response proves a removal only if its configuration is
/// committed, and is newer than this member's last committed entry as a member. So a member that was never admitted, or is being admitted, is not
/// misled by a peer that does not know of it yet.
/// </remarks>
internal sealed class MembershipManager(DriverContext context, RaftStatus initialStatus)
{
    // Bounds the memory that a sender with many node IDs can use. Nodes beyond the limit are notified later.
    private const int NodesToNotifyMax = 64;

    // Ticks between membership queries while no leader is known.
    private const int LeaderlessQueryIntervalTicks = 10;

    private readonly NodeDriverOptions _options = context.Options;
    private readonly ConfigurationCommitNotifier _commitNotifier = new(context.Options, initialStatus, context.Core);
    private readonly MembershipChangeQuorumGuard _quorumGuard = new(context);
    private readonly RequestDeadlineQueue _requestDeadlines = new(context.Options.RequestTicks);
    private readonly List<MembershipInput> _pendingChanges = [];
    private readonly SortedSet<NodeId> _nodesToNotify = [];
    private LogIndex _configurationIndex = initialStatus.ConfigurationIndex;

    // The last entry known to be committed at which this member belonged to the group; null when there is none.
    private LogIndex? _admittedAtIndex = context.Options.AdmittedAt;

    // The configuration at that entry, unless the entry dates from before the start. It may turn out later to be a former cluster's.
    private Configuration? _admittingConfiguration;

    // Whether that configuration records this disk. If not, the member may be replaying the removal of an earlier disk, and has been added again.
    private bool _isAdmittedWithThisDisk = context.Options.AdmittedAt is { } admittedAt && RecordsDisk(context, admittedAt);
    private (LogIndex Commit, LogIndex Index, Role Role) _lastCheckedRaftState;
    private bool _hasReportedNotAdmitted;

    /// <summary>The group's log format.</summary>
    public LogFormatTracker FormatTracker { get; } = new(initialStatus, context.Core);

    /// <summary>Decides whether this member may bootstrap the group.</summary>
    public DuplicateBootstrapGuard DuplicateBootstrapGuard { get; } = new(context, initialStatus);

    /// <summary>The voters that have lost their data.</summary>
    public WipedVoterTracker WipedVoters { get; } = new();

    /// <summary>The configuration in effect, committed or not.</summary>
    public Configuration Configuration { get; private set; } = initialStatus.Configuration;

    /// <summary>The entry that holds <see cref="Configuration"/>.</summary>
    public LogIndex ConfigurationIndex => _configurationIndex;

    /// <summary>The number of pending change requests.</summary>
    public int PendingRequestCount => _requestDeadlines.Count;

    /// <summary>Whether the local configuration records this member with the given incarnation.</summary>
    public bool IsIncarnationRecorded(long incarnation) => incarnation != 0 && Configuration.IncarnationOf(_options.Self) == incarnation;

    /// <summary>Whether the current configuration is known to be committed.</summary>
    public bool IsConfigurationCommitted(LogIndex commitIndex) => commitIndex >= _configurationIndex;

    /// <summary>Called when a new configuration takes effect.</summary>
    public void OnConfigurationChanged(ConfigurationChanged change)
    {
        (_configurationIndex, Configuration) = (change.Index, change.Configuration);
        FormatTracker.OnConfigurationChanged(change);
        _commitNotifier.OnConfigurationChanged(change);
    }

    /// <summary>Reports a newly committed format or configuration.</summary>
    public void ReportCommittedChanges()
    {
        FormatTracker.ActivateIfCommitted(context.Core.Commit, context.Observer);
        _commitNotifier.NotifyIfCommitted();
    }

    public void AddChangeRequest(MembershipInput request, long nowTick, RaftCore core)
    {
        if (core.Role != Role.Leader && !IsChangeCommitted(request, core))
        {
            request.Fail(CreateError(RaftKvError.NotLeader, $"Member {_options.Self} is not the leader.", WriteOutcome.NotApplied, core.Leader));
            return;
        }
        _requestDeadlines.Add(request, nowTick);
        _pendingChanges.Add(request);
        _lastCheckedRaftState = default;
    }

    /// <summary>
    /// Advances pending requests if the commit index, configuration or role has changed. Returns whether one of those three changed.
    /// </summary>
    public bool AdvanceRequests(RaftCore core)
    {
        (LogIndex, LogIndex, Role) state = (core.Commit, _configurationIndex, core.Role);
        if (state == _lastCheckedRaftState)
            return false;
        _lastCheckedRaftState = state;
        // A new disk replays the lists of an earlier one, and then that disk's removal. They count only once its log reaches its own admission.
        if (core.Commit > LogIndex.Zero && core.ConfigurationAt(core.Commit) is var list && list.IsMember(_options.Self)
            && (AdmitsThisDisk(list) || AdmitsThisDisk(Configuration)))
        {
            _admittedAtIndex = core.Commit;
            _admittingConfiguration = list;
            _isAdmittedWithThisDisk = RecordsDisk(context, core.Commit);
        }
        foreach (MembershipInput request in _pendingChanges)
            AdvanceRequest(request, core);
        _pendingChanges.RemoveAll(static request => request.IsCompleted);
        return true;
    }

    /// <summary>Records that a leader has added this member in a later entry. Only a peer's notice can then prove a removal.</summary>
    public void OnAddedAgain() => _isAdmittedWithThisDisk = false;

    /// <summary>Whether the current configuration is committed and removes this member with its current disk.</summary>
    public bool IsSelfRemoved(LogIndex commitIndex) =>
        _isAdmittedWithThisDisk && IsConfigurationCommitted(commitIndex) && IsSelfRemovedBy(_configurationIndex, Configuration);

    /// <summary>Whether the configuration committed at an index removes this member, which was admitted earlier.</summary>
    public bool IsSelfRemovedBy(LogIndex index, Configuration committedConfiguration) =>
        _options.Voters == 0 && _admittedAtIndex is { } admittedAtIndex && index > admittedAtIndex && !committedConfiguration.IsMember(_options.Self)
        && (_admittingConfiguration is null || !_options.Host.IsInherited(_admittingConfiguration));

    /// <summary>
    /// Handles another node's membership notice. Returns true if it proves that this member was removed, and completes the requests that this
    /// satisfies.
    /// </summary>
    public bool OnAnnouncement(NodeId from, MemberNotice announcement)
    {
        DuplicateBootstrapGuard.OnAnnouncement(from, announcement);
        WipedVoters.OnAnnouncement(from, announcement, Configuration);
        if (announcement.Index < _configurationIndex || (announcement.Index == _configurationIndex && !announcement.IsCommitted))
            QueueAnnouncement(from);
        bool isRemoved = announcement.IsCommittedWithout(_options.Self) && IsSelfRemovedBy(announcement.Index, announcement.Configuration)
            && (announcement.Index > _configurationIndex || !Configuration.IsMember(_options.Self))
            && (_isAdmittedWithThisDisk || context.Core.Leader == NodeId.None);
        if (!isRemoved)
            return false;
        foreach (MembershipInput request in _pendingChanges)
        {
            if (request.Change.IsInEffect(announcement.Configuration, initialStatus.Formats.Max))
                CompleteRequest(request);
        }
        return true;
    }

    /// <summary>
    /// Returns true, once, if this member is configured to bootstrap a group, but the group already exists and has never included it. The member then
    /// waits to be added.
    /// </summary>
    public bool ShouldReportNotAdmitted(MemberNotice announcement)
    {
        bool shouldReport = _options.Voters == 0
            && !_hasReportedNotAdmitted && _admittedAtIndex is null && Configuration.IsMember(_options.Self)
            && announcement.IsCommittedWithout(_options.Self);
        _hasReportedNotAdmitted |= shouldReport;
        return shouldReport;
    }

    /// <summary>Called for each message. A sender that is not a member is sent the configuration at the next tick.</summary>
    public void OnMessageFrom(NodeId node)
    {
        if (!Configuration.IsMember(node))
            QueueAnnouncement(node);
    }

    public void Tick(long nowTick, RaftCore core, Transport.ITransport transport)
    {
        while (_requestDeadlines.PeekExpired(nowTick) is MembershipInput request)
        {
            WriteOutcome outcome = request.WasAppended ? WriteOutcome.Unknown : WriteOutcome.NotApplied;
            FailRequest(request, RaftKvError.Timeout, request.Change.DescribeTimeout(Configuration), outcome, core.Leader);
        }
        _pendingChanges.RemoveAll(static request => request.IsCompleted);
        // Check pending requests on every tick, because the end of a leadership transfer and the voters' responses do not change
        // _lastCheckedRaftState.
        if (_pendingChanges.Count > 0)
            _lastCheckedRaftState = default;
        // A member that doubts its removal states its list as uncommitted, so that members with the same list respond too.
        bool isCommitted = IsConfigurationCommitted(core.Commit) && !IsSelfRemovedBy(_configurationIndex, Configuration)
            && !(_configurationIndex == LogIndex.Zero && DuplicateBootstrapGuard.HasObjection);
        SendAnnouncements(nowTick, core.Leader, isCommitted, transport);
    }

    /// <summary>Queries the members if there is no leader, and sends the configuration to nodes whose view is outdated.</summary>
    public void SendAnnouncements(long nowTick, NodeId leader, bool isCommitted, Transport.ITransport transport)
    {
        bool shouldQuery = leader == NodeId.None && nowTick % LeaderlessQueryIntervalTicks == 0;
        if (!shouldQuery && (_nodesToNotify.Count == 0 || !isCommitted))
            return;
        MemberNotice announcement = new(_options.Group, _configurationIndex, isCommitted, Configuration);
        foreach (NodeId member in shouldQuery ? Configuration.Members() : [])
        {
            if (member != _options.Self)
                _nodesToNotify.Add(member);
        }
        foreach (NodeId node in _nodesToNotify)
            transport.SendMembers(node, announcement);
        _nodesToNotify.Clear();
    }

    /// <summary>Fails all pending requests, because the node is stopping.</summary>
    public void FailPendingRequests(RaftKvException reason)
    {
        while (_requestDeadlines.First is MembershipInput request)
        {
            WriteOutcome outcome = request.WasAppended ? WriteOutcome.Unknown : WriteOutcome.NotApplied;
            FailRequest(request, reason.Error, reason.Message, outcome, NodeId.None, reason.InnerException);
        }
        _pendingChanges.Clear();
    }

    private static bool RecordsDisk(DriverContext context, LogIndex index) =>
        context.Core.ConfigurationAt(index).IncarnationOf(context.Options.Self) == context.Options.Incarnation;

    private bool AdmitsThisDisk(Configuration list) => list.IsMember(_options.Self) && list.Admits(_options.Self, _options.Incarnation);

    private bool IsChangeCommitted(MembershipInput request, RaftCore core) =>
        IsConfigurationCommitted(core.Commit) && request.Change.IsInEffect(Configuration, initialStatus.Formats.Max);

    private void AdvanceRequest(MembershipInput request, RaftCore core)
    {
        if (request.Change.IsInEffect(Configuration, initialStatus.Formats.Max))
        {
            if (IsConfigurationCommitted(core.Commit))
                CompleteRequest(request);
        }
        else if (request.Change.AwaitsWitness(Configuration))
        {
            request.WasAppended = true;
            request.HasAwaitedWitness = true;
        }
        else if (request.HasAwaitedWitness && Configuration.AddressOf(request.Change.Node) != request.Change.Address)
        {
            // Proposing the change again would undo the removal.
            RejectRequest(request, $"Witness {request.Change.Node} was removed or moved before it could vote.", core);
        }
        else if (core.Role == Role.Leader)
            ProposeChange(request, core);
        else if (!request.WasAppended)
            FailRequest(request, RaftKvError.NotLeader, $"Member {_options.Self} is no longer the leader.", WriteOutcome.NotApplied, core.Leader);
        else if (!Configuration.IsJoint && IsConfigurationCommitted(core.Commit))
        {
            // A new leader has overwritten the entry, so the caller must ask that leader. Another member may still have the entry.
            FailRequest(
                request, RaftKvError.Timeout, "The leader changed before the membership change was committed.", WriteOutcome.Unknown, core.Leader);
        }
    }

    private void QueueAnnouncement(NodeId node)
    {
        if (_nodesToNotify.Count < NodesToNotifyMax)
            _nodesToNotify.Add(node);
    }

    private void CompleteRequest(MembershipInput request)
    {
        _requestDeadlines.Complete(request);
        request.Succeed();
    }

    private void ProposeChange(MembershipInput request, RaftCore core)
    {
        string? rejectionReason = request.Change.IsFormatActivation
            ? DescribeUnsupportedFormat(core.Status)
            : request.Change.FindRejectionReason(Configuration) ?? RefuseEmptyMember(request.Change);
        if (rejectionReason is not null)
        {
            RejectRequest(request, rejectionReason, core);
            return;
        }
        if (!request.Change.IsFormatActivation && !MayProposeNow(request, core))
            return;
        ChangeResult result = request.Change.IsFormatActivation
            ? core.RaiseFormat()
            : core.ChangeMembership(request.Change.ToMemberChanges(Configuration), request.Change.Mode);
        request.WasAppended |= result.Status == ChangeStatus.Appended;
        if (result.Status == ChangeStatus.Refused)
            RejectRequest(request, DescribeChangeError(result.Error), core);
    }

    private string? RefuseEmptyMember(MembershipChange change)
    {
        bool addsMemberWithData = change.ToMemberChanges(Configuration).Any(step =>
            step.Kind is MemberChangeKind.Join or MemberChangeKind.AddLearner or MemberChangeKind.AddVoter && !Configuration.IsMember(step.Node));
        return addsMemberWithData ? _options.Host.RefuseEmptyMember() : null;
    }

    // A change waits until the previous one has finished, and is then checked against the resulting voters.
    private bool MayProposeNow(MembershipInput request, RaftCore core)
    {
        if (!IsConfigurationCommitted(core.Commit) || Configuration.IsJoint || !ReferenceEquals(Configuration, core.Status.Configuration))
        {
            request.QuorumCheckStart = null;
            return false;
        }
        if (_quorumGuard.AllowsChange(request, Configuration, out RaftKvException? refusal))
            return true;
        if (refusal is not null)
            FailRequest(request, refusal.Error, refusal.Message, request.WasAppended ? WriteOutcome.Unknown : WriteOutcome.NotApplied, core.Leader);
        return false;
    }

    // Describes the member that prevents activating this build's newest format, or returns null if none does.
    private static string? DescribeUnsupportedFormat(RaftStatus status)
    {
        LogFormat newestFormat = status.Formats.Max;
        foreach (PeerStatus peer in status.Peers)
        {
            if (peer.Formats is not { } formats)
                return $"Member {peer.Peer} is not connected, so its support for log format {newestFormat} is unknown.";
            if (!formats.Covers(newestFormat))
                return $"Member {peer.Peer} supports log format {formats}, not {newestFormat}.";
        }
        return null;
    }

    private void RejectRequest(MembershipInput request, string reason, RaftCore core) =>
        FailRequest(request, RaftKvError.MembershipRefused, reason, WriteOutcome.NotApplied, core.Leader);

    private static string DescribeChangeError(ChangeError error) => error switch
    {
        ChangeError.NoVoterLeft => "The change would leave no voter that stores data.",
        ChangeError.InvalidMember => "A member ID must be 1 or more.",
        ChangeError.WitnessHoldsNoData =>
            "A witness has no data, so its role cannot change. Remove it, and add a member with an empty directory and a new ID.",
        ChangeError.HoldsData =>
            "The member cannot become a witness, because it stores data that others may lack. Remove it, and add a witness with an empty directory "
            + "and a new ID.",
        ChangeError.FormatNotSpoken => "The member's build does not support the active log format. Install a build that does.",
        _ => $"The membership change is invalid: {error}.",
    };

    private void FailRequest(
        MembershipInput request, RaftKvError error, string message, WriteOutcome outcome, NodeId leader, Exception? inner = null)
    {
        _requestDeadlines.Complete(request);
        request.Fail(CreateError(error, message, outcome, leader, inner));
    }

    private static RaftKvException CreateError(
        RaftKvError error, string message, WriteOutcome outcome, NodeId leader, Exception? inner = null) =>
        new(message, outcome, leader == NodeId.None ? null : leader, inner) { Error = error };
}
