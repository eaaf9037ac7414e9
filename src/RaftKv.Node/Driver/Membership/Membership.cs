using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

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
internal sealed class Membership(DriverContext context, RaftStatus start)
{
    // Bounds the memory that a sender with many node IDs can use. Nodes beyond the limit are notified later.
    private const int NotifiedNodesMax = 64;

    // Ticks between membership queries while no leader is known.
    private const int QueryTicks = 10;

    private readonly NodeDriverOptions _options = context.Options;
    private readonly ConfigurationCommitNotifier _committed = new(context.Options, start, context.Core);
    private readonly QuorumGuard _guard = new(context);
    private readonly RequestQueue _requests = new(context.Options.RequestTicks);
    private readonly List<MembershipInput> _waiting = [];
    private readonly SortedSet<NodeId> _toNotify = [];
    private LogIndex _index = start.ConfigurationIndex;

    // The last entry known to be committed at which this member belonged to the group; null when there is none.
    private LogIndex? _admittedAt = context.Options.AdmittedAt;
    private (LogIndex Commit, LogIndex Index, Role Role) _lastState;
    private bool _hasReportedNotAdmitted;

    /// <summary>The group's log format.</summary>
    public FormatGate Formats { get; } = new(start, context.Core);

    /// <summary>Decides whether this member may bootstrap the group.</summary>
    public BootstrapGate BootstrapGate { get; } = new(context, start);

    /// <summary>The voters that have lost their data.</summary>
    public WipedVoters WipedVoters { get; } = new();

    /// <summary>The configuration in effect, committed or not.</summary>
    public Configuration Configuration { get; private set; } = start.Configuration;

    /// <summary>The entry that holds <see cref="Configuration"/>.</summary>
    public LogIndex Index => _index;

    /// <summary>The number of pending change requests.</summary>
    public int Count => _requests.Count;

    /// <summary>Whether the local configuration records this member with the given incarnation.</summary>
    public bool IsIncarnationRecorded(long incarnation) => incarnation != 0 && Configuration.IncarnationOf(_options.Self) == incarnation;

    /// <summary>Whether the current configuration is known to be committed.</summary>
    public bool IsCommitted(LogIndex commit) => commit >= _index;

    /// <summary>Called when a new configuration takes effect.</summary>
    public void Changed(ConfigurationChanged changed)
    {
        (_index, Configuration) = (changed.Index, changed.Configuration);
        Formats.Changed(changed);
        _committed.Changed(changed);
    }

    /// <summary>Reports a newly committed format or configuration.</summary>
    public void ReportCommitted()
    {
        Formats.ActivateIfCommitted(context.Core.Commit, context.Observer);
        _committed.NotifyIfCommitted();
    }

    public void Add(MembershipInput request, long nowTick, RaftCore core)
    {
        if (core.Role != Role.Leader && !IsInEffect(request, core))
        {
            request.Fail(Failure(RaftKvError.NotLeader, $"Member {_options.Self} is not the leader.", WriteOutcome.NotApplied, core.Leader));
            return;
        }
        _requests.Add(request, nowTick);
        _waiting.Add(request);
        _lastState = default;
    }

    /// <summary>
    /// Advances pending requests if the commit index, configuration or role has changed. Returns whether one of those three changed.
    /// </summary>
    public bool AdvanceRequests(RaftCore core)
    {
        (LogIndex, LogIndex, Role) state = (core.Commit, _index, core.Role);
        if (state == _lastState)
            return false;
        _lastState = state;
        if (core.Commit > LogIndex.Zero && core.ConfigurationAt(core.Commit).IsMember(_options.Self))
            _admittedAt = core.Commit;
        foreach (MembershipInput request in _waiting)
            Advance(request, core);
        _waiting.RemoveAll(static request => request.IsCompleted);
        return true;
    }

    /// <summary>Whether the current configuration is committed and removes this member.</summary>
    public bool IsRemoved(LogIndex commit) =>
        IsCommitted(commit) && IsRemovedBy(_index, Configuration);

    /// <summary>Whether the configuration committed at an index removes this member, which was admitted earlier.</summary>
    public bool IsRemovedBy(LogIndex index, Configuration committed) =>
        _options.Voters == 0 && _admittedAt is { } admitted && index > admitted && !committed.IsMember(_options.Self);

    /// <summary>
    /// Handles another node's membership notice. Returns true if it proves that this member was removed, and completes the requests that this
    /// satisfies.
    /// </summary>
    public bool OnNotice(NodeId from, MemberNotice notice)
    {
        BootstrapGate.OnNotice(from, notice);
        WipedVoters.OnNotice(from, notice, Configuration);
        if (notice.Index < _index || (notice.Index == _index && !notice.IsCommitted))
            QueueNotice(from);
        bool isRemoved = notice.Excludes(_options.Self) && IsRemovedBy(notice.Index, notice.Configuration)
            && (notice.Index > _index || !Configuration.IsMember(_options.Self));
        if (!isRemoved)
            return false;
        foreach (MembershipInput request in _waiting)
        {
            if (request.Change.IsInEffect(notice.Configuration, start.Formats.Max))
                Succeed(request);
        }
        return true;
    }

    /// <summary>
    /// Returns true, once, if this member is configured to bootstrap a group, but the group already exists and has never included it. The member then
    /// waits to be added.
    /// </summary>
    public bool ShouldReportNotAdmitted(MemberNotice notice)
    {
        bool shouldReport = _options.Voters == 0
            && !_hasReportedNotAdmitted && _admittedAt is null && Configuration.IsMember(_options.Self) && notice.Excludes(_options.Self);
        _hasReportedNotAdmitted |= shouldReport;
        return shouldReport;
    }

    /// <summary>Called for each message. A sender that is not a member is sent the configuration at the next tick.</summary>
    public void OnMessageFrom(NodeId node)
    {
        if (!Configuration.IsMember(node))
            QueueNotice(node);
    }

    public void Tick(long nowTick, RaftCore core, Transport.ITransport transport)
    {
        while (_requests.PeekExpired(nowTick) is MembershipInput request)
        {
            WriteOutcome outcome = request.WasAppended ? WriteOutcome.Unknown : WriteOutcome.NotApplied;
            Fail(request, RaftKvError.Timeout, "The membership was not changed before the deadline.", outcome, core.Leader);
        }
        _waiting.RemoveAll(static request => request.IsCompleted);
        // Check pending requests on every tick, because the end of a leadership transfer and the voters' responses do not change _seen.
        if (_waiting.Count > 0)
            _lastState = default;
        SendNotices(nowTick, core.Leader, IsCommitted(core.Commit), transport);
    }

    /// <summary>Queries the members if there is no leader, and sends the configuration to nodes whose view is outdated.</summary>
    public void SendNotices(long nowTick, NodeId leader, bool isCommitted, Transport.ITransport transport)
    {
        bool shouldQuery = leader == NodeId.None && nowTick % QueryTicks == 0;
        if (!shouldQuery && (_toNotify.Count == 0 || !isCommitted))
            return;
        MemberNotice notice = new(_options.Group, _index, isCommitted, Configuration);
        foreach (NodeId member in shouldQuery ? Configuration.Members() : [])
        {
            if (member != _options.Self)
                _toNotify.Add(member);
        }
        foreach (NodeId node in _toNotify)
            transport.SendMembers(node, notice);
        _toNotify.Clear();
    }

    /// <summary>Fails all pending requests, because the node is stopping.</summary>
    public void Stop(RaftKvException reason)
    {
        while (_requests.First is MembershipInput request)
        {
            WriteOutcome outcome = request.WasAppended ? WriteOutcome.Unknown : WriteOutcome.NotApplied;
            Fail(request, reason.Error, reason.Message, outcome, NodeId.None, reason.InnerException);
        }
        _waiting.Clear();
    }

    private bool IsInEffect(MembershipInput request, RaftCore core) =>
        IsCommitted(core.Commit) && request.Change.IsInEffect(Configuration, start.Formats.Max);

    private void Advance(MembershipInput request, RaftCore core)
    {
        if (request.Change.IsInEffect(Configuration, start.Formats.Max))
        {
            if (IsCommitted(core.Commit))
                Succeed(request);
        }
        else if (core.Role == Role.Leader)
            Propose(request, core);
        else if (!request.WasAppended)
            Fail(request, RaftKvError.NotLeader, $"Member {_options.Self} is no longer the leader.", WriteOutcome.NotApplied, core.Leader);
    }

    private void QueueNotice(NodeId node)
    {
        if (_toNotify.Count < NotifiedNodesMax)
            _toNotify.Add(node);
    }

    private void Succeed(MembershipInput request)
    {
        _requests.Complete(request);
        request.Succeed();
    }

    private void Propose(MembershipInput request, RaftCore core)
    {
        string? conflict = request.Change.IsActivation ? DescribeUnsupportedFormat(core.Status) : request.Change.FindConflict(Configuration);
        if (conflict is not null)
        {
            Refuse(request, conflict, core);
            return;
        }
        if (!request.Change.IsActivation && !IsAllowed(request, core))
            return;
        ChangeResult result =
            request.Change.IsActivation ? core.RaiseFormat() : core.ChangeMembership(request.Change.Steps(), request.Change.Mode);
        request.WasAppended |= result.Status == ChangeStatus.Appended;
        if (result.Status == ChangeStatus.Refused)
            Refuse(request, Describe(result.Error), core);
    }

    // A change waits until the previous one has finished, and is then checked against the resulting voters.
    private bool IsAllowed(MembershipInput request, RaftCore core)
    {
        if (!IsCommitted(core.Commit) || Configuration.IsJoint || !ReferenceEquals(Configuration, core.Status.Configuration))
        {
            request.QuorumCheckStart = null;
            return false;
        }
        if (_guard.Allows(request, Configuration, out RaftKvException? refusal))
            return true;
        if (refusal is not null)
            Fail(request, refusal.Error, refusal.Message, request.WasAppended ? WriteOutcome.Unknown : WriteOutcome.NotApplied, core.Leader);
        return false;
    }

    // Describes the member that prevents activating this build's newest format, or returns null if none does.
    private static string? DescribeUnsupportedFormat(RaftStatus status)
    {
        LogFormat newest = status.Formats.Max;
        foreach (PeerStatus peer in status.Peers)
        {
            if (peer.Formats is not { } formats)
                return $"Member {peer.Peer} is not connected, so its support for log format {newest} is unknown.";
            if (!formats.Covers(newest))
                return $"Member {peer.Peer} supports log format {formats}, not {newest}.";
        }
        return null;
    }

    private void Refuse(MembershipInput request, string reason, RaftCore core) =>
        Fail(request, RaftKvError.MembershipRefused, reason, WriteOutcome.NotApplied, core.Leader);

    private static string Describe(ChangeError error) => error switch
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

    private void Fail(
        MembershipInput request, RaftKvError error, string message, WriteOutcome outcome, NodeId leader, Exception? inner = null)
    {
        _requests.Complete(request);
        request.Fail(Failure(error, message, outcome, leader, inner));
    }

    private static RaftKvException Failure(
        RaftKvError error, string message, WriteOutcome outcome, NodeId leader, Exception? inner = null) =>
        new(message, outcome, leader == NodeId.None ? null : leader, inner) { Error = error };
}
