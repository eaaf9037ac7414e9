using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>
/// This member's view of the group's membership. Executes change requests, detects this member's removal, and notifies removed members that are
/// unaware of theirs.
/// </summary>
/// <remarks>
/// A removed member no longer receives the log, so it rarely sees the entry that removes it. Instead, a member that receives a message from a
/// non-member responds with the configuration, and a member without a leader asks for it. The response proves a removal if it is committed and newer
/// than the last locally committed entry at which this member belonged to the group. So a member that was never admitted, or is being admitted, is
/// not misled by a peer that does not know of it yet.
/// </remarks>
internal sealed class Membership(DriverContext context, RaftStatus start)
{
    // Bounds the memory that a sender with many node IDs can use. Nodes beyond the limit are notified later.
    private const int StrangersMax = 64;

    // Ticks between membership queries while no leader is known.
    private const int AskTicks = 10;

    private readonly NodeDriverOptions _options = context.Options;
    private readonly CommittedMembers _committed = new(context.Options, start, context.Core);
    private readonly MajorityGuard _guard = new(context);
    private readonly RequestQueue _all = new(context.Options.RequestTicks);
    private readonly List<MembershipInput> _waiting = [];
    private readonly SortedSet<NodeId> _toTell = [];
    private LogIndex _index = start.ConfigurationIndex;

    // The last entry known to be committed at which this member belonged to the group; null when there is none.
    private LogIndex? _admittedAt = context.Options.AdmittedAt;
    private (LogIndex Commit, LogIndex Index, Role Role) _seen;
    private bool _isNotAdmittedTold;

    /// <summary>The group's log format.</summary>
    public FormatGate Formats { get; } = new(start, context.Core);

    /// <summary>Decides whether this member may bootstrap the group.</summary>
    public FoundingGate Founding { get; } = new(context, start);

    /// <summary>The voters that have lost their data.</summary>
    public EmptiedVoters Emptied { get; } = new();

    /// <summary>The configuration in effect, committed or not.</summary>
    public Configuration Configuration { get; private set; } = start.Configuration;

    /// <summary>The entry that holds <see cref="Configuration"/>.</summary>
    public LogIndex Index => _index;

    /// <summary>The number of pending change requests.</summary>
    public int Count => _all.Count;

    /// <summary>Whether the local configuration records this member with the given incarnation.</summary>
    public bool IsOnRecord(long incarnation) => incarnation != 0 && Configuration.IncarnationOf(_options.Self) == incarnation;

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
    public void Follow()
    {
        Formats.Follow(context.Core.Commit, context.Observer);
        _committed.Follow();
    }

    public void Add(MembershipInput wish, long nowTick, RaftCore core)
    {
        if (core.Role != Role.Leader && !IsReached(wish, core))
        {
            wish.Fail(Failure(RaftKvError.NotLeader, $"Member {_options.Self} is not the leader.", WriteOutcome.NotApplied, core.Leader));
            return;
        }
        _all.Add(wish, nowTick);
        _waiting.Add(wish);
        _seen = default;
    }

    /// <summary>Advances pending requests if the commit index, configuration or role has changed. Returns whether any of them had.</summary>
    public bool Work(RaftCore core)
    {
        (LogIndex, LogIndex, Role) now = (core.Commit, _index, core.Role);
        if (now == _seen)
            return false;
        _seen = now;
        if (core.Commit > LogIndex.Zero && core.ConfigurationAt(core.Commit).IsMember(_options.Self))
            _admittedAt = core.Commit;
        foreach (MembershipInput wish in _waiting)
            CarryOn(wish, core);
        _waiting.RemoveAll(static wish => wish.IsOver);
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
    public bool Heard(NodeId from, MemberNotice notice)
    {
        Founding.Heard(from, notice);
        Emptied.Heard(from, notice, Configuration);
        if (notice.Index < _index || (notice.Index == _index && !notice.IsCommitted))
            Tell(from);
        bool isRemoved = notice.IsCommitted && IsRemovedBy(notice.Index, notice.Configuration)
            && (notice.Index > _index || !Configuration.IsMember(_options.Self));
        if (!isRemoved)
            return false;
        foreach (MembershipInput wish in _waiting)
        {
            if (wish.Change.IsReached(notice.Configuration, start.Formats.Max))
                Succeed(wish);
        }
        return true;
    }

    /// <summary>
    /// Returns true, once, if this member is configured to bootstrap a group that already exists and has never included it. The member then waits to
    /// be added.
    /// </summary>
    public bool FindsNotAdmitted(MemberNotice notice)
    {
        bool isNews = _options.Voters == 0
            && !_isNotAdmittedTold && _admittedAt is null && notice.IsCommitted && Configuration.IsMember(_options.Self)
            && !notice.Configuration.Voters.IsEmpty && !notice.Configuration.IsMember(_options.Self);
        _isNotAdmittedTold |= isNews;
        return isNews;
    }

    /// <summary>Called for each message. A sender that is not a member is sent the configuration at the next tick.</summary>
    public void HeardFrom(NodeId node)
    {
        if (!Configuration.IsMember(node))
            Tell(node);
    }

    public void Tick(long nowTick, RaftCore core, Transport.ITransport transport)
    {
        while (_all.Expired(nowTick) is MembershipInput wish)
        {
            WriteOutcome outcome = wish.WasAppended ? WriteOutcome.Unknown : WriteOutcome.NotApplied;
            Fail(wish, RaftKvError.Timeout, "The membership was not changed before the deadline.", outcome, core.Leader);
        }
        _waiting.RemoveAll(static wish => wish.IsOver);
        // Check pending requests on every tick, because the end of a leadership transfer and the voters' responses do not change _seen.
        if (_waiting.Count > 0)
            _seen = default;
        Speak(nowTick, core.Leader, IsCommitted(core.Commit), transport);
    }

    /// <summary>Queries the members if there is no leader, and sends the configuration to nodes whose view is outdated.</summary>
    public void Speak(long nowTick, NodeId leader, bool isCommitted, Transport.ITransport transport)
    {
        bool asks = leader == NodeId.None && nowTick % AskTicks == 0;
        if (!asks && (_toTell.Count == 0 || !isCommitted))
            return;
        MemberNotice notice = new(_options.Group, _index, isCommitted, Configuration);
        foreach (NodeId member in asks ? Configuration.Members() : [])
        {
            if (member != _options.Self)
                _toTell.Add(member);
        }
        foreach (NodeId node in _toTell)
            transport.SendMembers(node, notice);
        _toTell.Clear();
    }

    /// <summary>Fails all pending requests, because the node is stopping.</summary>
    public void Stop(RaftKvException reason)
    {
        while (_all.First is MembershipInput wish)
        {
            WriteOutcome outcome = wish.WasAppended ? WriteOutcome.Unknown : WriteOutcome.NotApplied;
            Fail(wish, reason.Error, reason.Message, outcome, NodeId.None, reason.InnerException);
        }
        _waiting.Clear();
    }

    private bool IsReached(MembershipInput wish, RaftCore core) =>
        IsCommitted(core.Commit) && wish.Change.IsReached(Configuration, start.Formats.Max);

    private void CarryOn(MembershipInput wish, RaftCore core)
    {
        if (wish.Change.IsReached(Configuration, start.Formats.Max))
        {
            if (IsCommitted(core.Commit))
                Succeed(wish);
        }
        else if (core.Role == Role.Leader)
            Propose(wish, core);
        else if (!wish.WasAppended)
            Fail(wish, RaftKvError.NotLeader, $"Member {_options.Self} is no longer the leader.", WriteOutcome.NotApplied, core.Leader);
    }

    private void Tell(NodeId node)
    {
        if (_toTell.Count < StrangersMax)
            _toTell.Add(node);
    }

    private void Succeed(MembershipInput wish)
    {
        _all.End(wish);
        wish.Succeed();
    }

    private void Propose(MembershipInput wish, RaftCore core)
    {
        string? contradiction = wish.Change.IsActivation ? Unspoken(core.Status) : wish.Change.Contradiction(Configuration);
        if (contradiction is not null)
        {
            Refuse(wish, contradiction, core);
            return;
        }
        if (!wish.Change.IsActivation && !IsAllowed(wish, core))
            return;
        ChangeResult result =
            wish.Change.IsActivation ? core.RaiseFormat() : core.ChangeMembership(wish.Change.Steps(), wish.Change.Mode);
        wish.WasAppended |= result.Status == ChangeStatus.Appended;
        if (result.Status == ChangeStatus.Refused)
            Refuse(wish, Words(result.Error), core);
    }

    // A change waits until the previous one has finished, and is then checked against the resulting voters.
    private bool IsAllowed(MembershipInput wish, RaftCore core)
    {
        if (!IsCommitted(core.Commit) || Configuration.IsJoint || !ReferenceEquals(Configuration, core.Status.Configuration))
        {
            wish.Judged = null;
            return false;
        }
        if (_guard.Allows(wish, Configuration, out RaftKvException? refusal))
            return true;
        if (refusal is not null)
            Fail(wish, refusal.Error, refusal.Message, wish.WasAppended ? WriteOutcome.Unknown : WriteOutcome.NotApplied, core.Leader);
        return false;
    }

    // Describes the member that prevents activating this build's newest format, or returns null if none does.
    private static string? Unspoken(RaftStatus status)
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

    private void Refuse(MembershipInput wish, string reason, RaftCore core) =>
        Fail(wish, RaftKvError.MembershipRefused, reason, WriteOutcome.NotApplied, core.Leader);

    private static string Words(ChangeError error) => error switch
    {
        ChangeError.NoVoterLeft => "The change would leave no voter that stores data.",
        ChangeError.InvalidMember => "A member ID must be 1 or more.",
        ChangeError.WitnessHoldsNoData =>
            "A witness has no data, so its role cannot change. Remove it, and add a member with an empty directory and a new ID.",
        ChangeError.HoldsData =>
            "The member stores data that others may lack. Remove it, and add a witness with an empty directory and a new ID.",
        ChangeError.FormatNotSpoken => "The member's build does not support the active log format. Install a build that does.",
        _ => $"The membership change is invalid: {error}.",
    };

    private void Fail(
        MembershipInput wish, RaftKvError error, string message, WriteOutcome outcome, NodeId leader, Exception? inner = null)
    {
        _all.End(wish);
        wish.Fail(Failure(error, message, outcome, leader, inner));
    }

    private static RaftKvException Failure(
        RaftKvError error, string message, WriteOutcome outcome, NodeId leader, Exception? inner = null) =>
        new(message, outcome, leader == NodeId.None ? null : leader, inner) { Error = error };
}
