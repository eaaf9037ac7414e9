using RaftKv.Raft.Membership;
using RaftKv.Raft.Replication;

namespace RaftKv.Raft.Roles;

/// <summary>
/// The leader's side of membership changes. It leaves joint configurations and promotes learners automatically. It allows one change at a time,
/// because overlapping changes could produce quorums that do not intersect (thesis 4.1).
/// </summary>
internal sealed class LeaderMembershipManager(Protocol protocol, LogReplicator replicator)
{
    private readonly SortedList<NodeId, LearnerCatchUpRound> _catchUpRounds = [];
    private readonly SortedList<NodeId, long> _incarnationsToReadmit = [];
    private bool _mayRecordIncarnations = protocol.Options.Incarnation != 0;
    private bool _mayRaiseLogFormat = protocol.Options.RaisesFormat;
    private bool _mayAssignGroupIdentity = protocol.Options.GroupIdentity != 0;

    /// <summary>Whether the current configuration and an entry of this term are committed, so that the next change may start.</summary>
    private bool CanStartChange => protocol.Configurations.CurrentEntryIndex <= protocol.CommitIndex && protocol.HasCommittedInTerm;

    /// <summary>
    /// Whether the leader must step down, because a committed configuration no longer has it as a voter (thesis 4.2.2). If it stepped down before the
    /// commit, the others might still need it to win an election.
    /// </summary>
    public bool IsLeaderRemoved =>
        !protocol.Configuration.IsVoter(protocol.Self) && protocol.Configurations.CurrentEntryIndex <= protocol.CommitIndex
            && protocol.HasCommittedInTerm;

    /// <summary>Whether no membership work is pending.</summary>
    public bool IsIdle =>
        CanStartChange && !protocol.Configuration.IsJoint && protocol.Configuration.Joining.IsEmpty && _incarnationsToReadmit.Count == 0;

    public ChangeResult ChangeMembership(ReadOnlySpan<MemberChange> changes, ChangeMode mode)
    {
        if (!protocol.HasCommittedInTerm)
            return Refuse(ChangeStatus.NoCommitInTerm, ChangeError.None);
        if (!CanStartChange || protocol.Configuration.IsJoint)
            return Refuse(ChangeStatus.InFlight, ChangeError.None);
        if (AddsIncompatibleMember(changes))
            return Refuse(ChangeStatus.Refused, ChangeError.FormatNotSpoken);
        Configuration currentConfiguration = protocol.Configuration;
        Configuration nextConfiguration = currentConfiguration;
        ChangeError error = mode == ChangeMode.Automatic
            ? Changer.Simple(currentConfiguration, changes, out nextConfiguration)
            : ChangeError.NeedsJoint;
        if (error == ChangeError.NeedsJoint)
            error = Changer.EnterJoint(currentConfiguration, mode != ChangeMode.JointUntilLeft, changes, out nextConfiguration);
        return error == ChangeError.None ? AppendConfiguration(nextConfiguration) : Refuse(ChangeStatus.Refused, error);
    }

    public ChangeResult LeaveJoint()
    {
        if (!protocol.HasCommittedInTerm)
            return Refuse(ChangeStatus.NoCommitInTerm, ChangeError.None);
        if (!CanStartChange)
            return Refuse(ChangeStatus.InFlight, ChangeError.None);
        ChangeError error = Changer.LeaveJoint(protocol.Configuration, out Configuration nextConfiguration);
        return error == ChangeError.None ? AppendConfiguration(nextConfiguration) : Refuse(ChangeStatus.Refused, error);
    }

    /// <summary>Raises the format to the newest that every member supports.</summary>
    public ChangeResult RaiseLogFormat(bool ignoreNeverSeenVoters = false)
    {
        if (!protocol.HasCommittedInTerm)
            return Refuse(ChangeStatus.NoCommitInTerm, ChangeError.None);
        if (!CanStartChange || protocol.Configuration.IsJoint)
            return Refuse(ChangeStatus.InFlight, ChangeError.None);
        if (protocol.PeerFormats.FindNewerCommonFormat(ignoreNeverSeenVoters) is not { } newerFormat)
            return Refuse(ChangeStatus.Refused, ChangeError.NoNewerFormat);
        ChangeError error = Changer.Raise(protocol.Configuration, newerFormat, out Configuration nextConfiguration);
        Invariant.Check(error == ChangeError.None);
        return AppendConfiguration(WithGroupIdentityIfDue(nextConfiguration) ?? nextConfiguration);
    }

    /// <summary>Handles new reports of supported formats. It wakes a quiesced group only if the format can be raised.</summary>
    public void OnPeerFormatsChanged()
    {
        if (!protocol.Options.RaisesFormat || protocol.PeerFormats.FindNewerCommonFormat(ignoreNeverSeenVoters: true) is null)
            return;
        _mayRaiseLogFormat = true;
        protocol.Quiescence.RecordActivity();
    }

    public void OnConfigurationChanged()
    {
        OnIncarnationReported();
        _mayRaiseLogFormat = protocol.Options.RaisesFormat;
        _mayAssignGroupIdentity = protocol.Options.GroupIdentity != 0;
    }

    /// <summary>
    /// Handles a member whose disk identity differs from the recorded identity. A former identity is ignored while the member responds with the
    /// recorded identity. The former identity then comes from a delayed message, and readmitting it would lock out a healthy member.
    /// </summary>
    public void OnDiskLost(NodeId node, long incarnation)
    {
        if (replicator.FindPeer(node) is { IsRecentlyActive: true } && protocol.Configurations.IsFormerIncarnation(node, incarnation))
            return;
        if (!_incarnationsToReadmit.TryGetValue(node, out long knownIncarnation) || knownIncarnation != incarnation)
            protocol.Outbox.Add(new AmnesiaFound { Term = protocol.Term, Node = node });
        _incarnationsToReadmit[node] = incarnation;
    }

    /// <summary>Notes that there may be a disk identity to record in the configuration.</summary>
    public void OnIncarnationReported() => _mayRecordIncarnations = protocol.Options.Incarnation != 0;

    public void Tick()
    {
        foreach (LearnerCatchUpRound round in _catchUpRounds.Values)
            round.ElapsedTicks++;
    }

    /// <summary>Starts the next automatic configuration change, if one is due.</summary>
    public void StartAutomaticChangeIfDue()
    {
        Configuration configuration = protocol.Configuration;
        if (!configuration.IsJoint && configuration.Joining.IsEmpty && _incarnationsToReadmit.Count == 0 && !_mayRecordIncarnations
            && !_mayRaiseLogFormat
            && !_mayAssignGroupIdentity)
            return;
        if (configuration.IsJoint)
        {
            // A joint configuration that waits for the caller may last indefinitely, so disks are tracked meanwhile. Trace: joint_readmission.
            if (configuration.AutoLeave && CanStartChange)
                LeaveJoint();
            else if (CanStartChange && !TryReadmitMemberWithNewDisk())
                TryRecordIncarnations();
            return;
        }
        if (!CanStartChange || TryReadmitMemberWithNewDisk() || TryRecordIncarnations() || TryRaiseLogFormat() || TryAssignGroupIdentity())
            return;
        foreach (NodeId joiningMember in configuration.Joining)
        {
            if (!HasCaughtUp(joiningMember))
                continue;
            _catchUpRounds.Remove(joiningMember);
            MemberChangeKind kind = configuration.IsWitness(joiningMember) ? MemberChangeKind.AddWitness : MemberChangeKind.AddVoter;
            ChangeMembership([new MemberChange(kind, joiningMember)], ChangeMode.Automatic);
            return;
        }
    }

    // Readmits a member that lost its disk, under its new disk identity. A voter becomes a joining learner, because it may have lost entries that it
    // acknowledged (thesis 3.8). A witness rejoins as a witness.
    private bool TryReadmitMemberWithNewDisk()
    {
        while (_incarnationsToReadmit.Count > 0)
        {
            (NodeId node, long incarnation) = (_incarnationsToReadmit.GetKeyAtIndex(0), _incarnationsToReadmit.GetValueAtIndex(0));
            _incarnationsToReadmit.RemoveAt(0);
            if (protocol.Configuration.Admits(node, incarnation))
                continue;
            MutableConfiguration draft = new(protocol.Configuration);
            draft.ReadmitWithNewDisk(node, incarnation);
            if (!draft.HasNonWitnessVoter)
                continue;
            replicator.ForgetPeer(node);
            AppendConfiguration(draft.ToConfiguration(autoLeave: false));
            return true;
        }
        return false;
    }

    // Records each member's first disk identity in the configuration, so that a replaced disk can be detected.
    private bool TryRecordIncarnations()
    {
        if (!_mayRecordIncarnations)
            return false;
        MutableConfiguration? draft = null;
        foreach (PeerProgress peer in replicator.Peers)
        {
            if (peer.Incarnation == 0 || protocol.Configuration.IncarnationOf(peer.Id) != 0)
                continue;
            draft ??= new MutableConfiguration(protocol.Configuration);
            draft.SetIncarnation(peer.Id, peer.Incarnation);
        }
        if (protocol.Configuration.IncarnationOf(protocol.Self) == 0 && protocol.Configuration.IsMember(protocol.Self))
        {
            draft ??= new MutableConfiguration(protocol.Configuration);
            draft.SetIncarnation(protocol.Self, protocol.Options.Incarnation);
        }
        _mayRecordIncarnations = false;
        if (draft is null)
            return false;
        AppendConfiguration(draft.ToConfiguration(autoLeave: false));
        return true;
    }

    private bool TryRaiseLogFormat()
    {
        bool mayRaiseFormat = _mayRaiseLogFormat && protocol.PeerFormats.FindNewerCommonFormat(ignoreNeverSeenVoters: true) is not null;
        _mayRaiseLogFormat = false;
        return mayRaiseFormat && RaiseLogFormat(ignoreNeverSeenVoters: true).Status == ChangeStatus.Appended;
    }

    private bool TryAssignGroupIdentity()
    {
        Configuration? nextConfiguration = _mayAssignGroupIdentity ? WithGroupIdentityIfDue(protocol.Configuration) : null;
        _mayAssignGroupIdentity = false;
        return nextConfiguration is not null && AppendConfiguration(nextConfiguration).Status == ChangeStatus.Appended;
    }

    // Returns the configuration with the group identity added, or null if that is not due. The disk identity of every member that has participated
    // must be recorded first. A member whose log lacks the group identity can then be recognized by its disk identity.
    private Configuration? WithGroupIdentityIfDue(Configuration configuration)
    {
        bool needsGroupIdentity = protocol.Options.GroupIdentity != 0 && configuration.Identity == 0
            && configuration.Format.Library >= ConfigurationCodec.IdentityFormat
            && Array.TrueForAll(
                configuration.Members(), member => configuration.IncarnationOf(member) != 0 || protocol.PeerFormats.IsNeverSeenVoter(member));
        if (!needsGroupIdentity)
            return null;
        MutableConfiguration draft = new(configuration);
        draft.SetGroupIdentity(protocol.Options.GroupIdentity, protocol.Configurations.HasChangedSinceBootstrap);
        return draft.ToConfiguration(autoLeave: false);
    }

    // Whether a change adds a member that is known not to support the active format. It would acknowledge entries that it cannot read.
    private bool AddsIncompatibleMember(ReadOnlySpan<MemberChange> changes)
    {
        foreach (MemberChange change in changes)
        {
            bool isNewMember = change.Kind is not (MemberChangeKind.Remove or MemberChangeKind.Readdress)
                && !protocol.Configuration.IsMember(change.Node);
            if (isNewMember && protocol.PeerFormats.SupportedFormatsOf(change.Node) is not null
                && !protocol.PeerFormats.SupportsActiveFormat(change.Node))
                return true;
        }
        return false;
    }

    // Whether a learner has caught up enough to vote (thesis 4.2.1). Promoting a lagging learner could stall commits. Each round replicates the log
    // as it was when the round began. If a round takes at most an election timeout, the remaining stall is no longer than an election. Slow disks
    // extend the allowed time.
    private bool HasCaughtUp(NodeId joiningMember)
    {
        if (replicator.FindPeer(joiningMember) is not { } peer || !protocol.PeerFormats.SupportsActiveFormat(joiningMember))
            return false;
        if (!_catchUpRounds.TryGetValue(joiningMember, out LearnerCatchUpRound? round))
        {
            _catchUpRounds.Add(joiningMember, new LearnerCatchUpRound(protocol.Log.LastIndex));
            return false;
        }
        if (peer.MatchIndex < round.TargetIndex)
            return false;
        if (round.ElapsedTicks <= protocol.Options.ElectionTicks + protocol.ExtraTimeoutTicksForFlushes(
            protocol.DiskLatency.CompletedWriteLatencyTicks))
            return true;
        _catchUpRounds[joiningMember] = new LearnerCatchUpRound(protocol.Log.LastIndex);
        return false;
    }

    private ChangeResult AppendConfiguration(Configuration nextConfiguration)
    {
        LogPosition position = new(protocol.Term, protocol.Log.LastIndex.Next);
        protocol.Append(new Entry(position, EntryKind.Configuration, ConfigurationCodec.Encode(nextConfiguration)));
        return new ChangeResult(ChangeStatus.Appended, ChangeError.None, position, protocol.Self);
    }

    private ChangeResult Refuse(ChangeStatus status, ChangeError error) => new(status, error, default, protocol.Self);

    private sealed class LearnerCatchUpRound(LogIndex targetIndex)
    {
        public LogIndex TargetIndex { get; } = targetIndex;

        public int ElapsedTicks { get; set; }
    }
}
