using RaftKv.Raft.Log;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Raft.Reads;
using RaftKv.Raft.Replication;

namespace RaftKv.Raft.Roles;

/// <summary>The state that all roles share: term, vote, log, configuration and commit index. It also performs role transitions.</summary>
internal sealed class Protocol
{
    // Long enough for another voter to time out and win, if the chosen successor has lost.
    private const int AbstentionElectionTimeouts = 3;

    private readonly SplittableRandom _random;
    private readonly HardStateTracker _hardState;
    private readonly Term _restoredTerm;

    // The last index that has been found, since startup, to match the log of this term's leader.
    private LogIndex _lastIndexMatchingLeader;
    private long _readSequence;
    private long _lastLeaderContactTick;
    private long _laggingCandidateRefusalTick = long.MinValue / 2;
    private long _abstainsUntilTick;
    private WriteLatencyEstimator _diskLatency;

    // Whether there was room for new entries at any time since the last tick.
    private bool _hadWriteCapacitySinceTick = true;
    private int _electionJitterTicks;
    private bool _sharesMemory;

    public Protocol(RaftOptions options, RaftRestore restored, SplittableRandom random)
    {
        Options = options;
        _random = random;
        Log = new RaftLog(restored);
        Configurations = new ConfigurationHistory(restored);
        ApplyFlow = new ApplyFlowController(LogIndex.Max(restored.Applied, restored.Base.Index), options.ApplyBytesMax);
        Term = _restoredTerm = restored.HardState.Term;
        VotedFor = restored.HardState.VotedFor;
        CommitIndex = LogIndex.Max(LogIndex.Min(restored.HardState.Commit, restored.Last), ApplyFlow.AppliedIndex);
        Invariant.Check(CommitIndex <= restored.Last && Log.LastPosition.Term <= Term);
        Log.OnCommitted(CommitIndex);
        Limits = options.EntryLimits;
        Log.SetInMemoryTargetBytes(Limits.WindowBytes);
        _hardState = new HardStateTracker(restored.HardState);
        SnapshotReceiver = new SnapshotReceiver(this);
        Quiescence = new QuiescenceTracker(this);
        EarlyElection = new LeaderCrashElectionTracker(this);
        PeerFormats = new PeerLogFormatTracker(this);
        Role = new FollowerRole(this);
        RandomizeElectionTimeout();
    }

    public RaftOptions Options { get; }

    /// <summary>The current limits on entry bytes in memory.</summary>
    public EntryLimits Limits { get; private set; }

    public RaftLog Log { get; }

    public ConfigurationHistory Configurations { get; }

    public ApplyFlowController ApplyFlow { get; }

    public MessagePool MessagePool => Outbox.Pools.Messages;

    public ReadyOutbox Outbox { get; } = new();

    public SnapshotReceiver SnapshotReceiver { get; }

    public QuiescenceTracker Quiescence { get; }

    public LeaderCrashElectionTracker EarlyElection { get; }

    public PeerLogFormatTracker PeerFormats { get; }

    public RaftRoleBase Role { get; private set; }

    public Term Term { get; private set; }

    public NodeId VotedFor { get; private set; }

    public NodeId Leader { get; private set; }

    /// <summary>The last leader that timed out or whose process was gone, unless it has sent a message since.</summary>
    public NodeId LastUnreachableLeader { get; set; }

    public LogIndex CommitIndex { get; private set; }

    /// <summary>
    /// The highest index that this member, as the leader of this term, has reported to a follower as durable. That follower may have committed and
    /// acknowledged it, even while <see cref="CommitIndex"/> is lower.
    /// </summary>
    public LogIndex ReportedIndex { get; set; }

    /// <summary>The durable index for a heartbeat response, or null until a committed format shows that every leader can read it.</summary>
    public LogIndex? DurableIndexToShow =>
        Options.CommitsOnFollowers && Configurations.ConfigurationAt(CommitIndex).Format.Library >= DurabilityReport.FirstFormat
            ? Log.DurableIndex
            : null;

    /// <summary>
    /// The forwarded proposals that this member received as the leader of this term. Null if it has not led this term since startup.
    /// </summary>
    public ProposalDeduplicator? Deduplicator { private get; set; }

    /// <inheritdoc cref="RaftCore.OverlapReads"/>
    public bool OverlapsReads { private get; set; } = true;

    /// <summary>How many heartbeat rounds or read index requests may be in flight for reads.</summary>
    public int ReadRoundsInFlightMax => OverlapsReads ? LeaderReadQueue.RoundsInFlightMax : 1;

    /// <summary>Ticks since the start.</summary>
    public long CurrentTick { get; private set; }

    /// <summary>
    /// Whether this member must refuse to vote because a leader may hold a lease (thesis 6.4.1). That lasts for an election timeout after a leader's
    /// message, even across term and role changes. It also applies after startup, because the promise is not persisted. An earlier vote could elect a
    /// new leader while the old leader still serves reads.
    /// </summary>
    public bool MustRefuseVotesForLease => Options.LeaseReads && CurrentTick - _lastLeaderContactTick < Options.ElectionTicks;

    /// <summary>
    /// Whether the disk has completed no pending write for an election timeout. Time without room for new entries counts too: if other groups have
    /// filled a stalled disk's queue, this group has no pending write but still needs another leader.
    /// </summary>
    public bool IsDiskStuck => _diskLatency.TicksWithoutWriteProgress >= Options.ElectionTicks;

    /// <summary>How fast this member's disk is.</summary>
    public WriteLatencyEstimator DiskLatency => _diskLatency;

    /// <summary>
    /// The time to allow, in addition to a timeout, for a step that waits for up to three flushes in a row. It is capped, because the last flush may
    /// have been a stall that has ended.
    /// </summary>
    public int ExtraTimeoutTicksForFlushes(int flushTicks) => (int)Math.Min(3L * flushTicks, 20L * Options.ElectionTicks);

    /// <summary>
    /// The randomized election timeout (Raft 5.2). With n = ElectionTicks, it is in [n, 1.5 n) while a leader is known, for fast failover. Otherwise
    /// it is in [n, 2 n), so that split votes resolve.
    /// </summary>
    public int ElectionTimeoutTicks =>
        Options.ElectionTicks + (Leader == NodeId.None ? _electionJitterTicks : _electionJitterTicks / 2) + Options.ElectionDelayTicks;

    public NodeId Self => Options.Self;

    public Configuration Configuration => Configurations.Current;

    /// <summary>Whether an entry of this term is committed. Until then, a leader's commit index may lag behind its predecessor's (Raft 8).</summary>
    public bool HasCommittedInTerm => Log.TermAt(CommitIndex) == Term;

    /// <summary>Whether the whole log is durable, committed and applied on this member.</summary>
    public bool IsFullyApplied =>
        ApplyFlow.AppliedIndex == Log.LastIndex && Log.DurableIndex == Log.LastIndex && !IsWritingToDisk && !SnapshotReceiver.IsInProgress;

    /// <summary>
    /// Whether this member may campaign. Two kinds of non-voter may campaign too, because otherwise no member might be able to win. The first is a
    /// member that an uncommitted change has demoted or removed. It may have the only copy of that change (thesis 4.2.2). The second is a learner
    /// that does not know of its promotion, but has a more up-to-date log than the candidates that need its vote. Traces: demoted_leader_returns,
    /// learner_is_needed.
    /// </summary>
    public bool MayCampaign =>
        (Configuration.IsVoter(Self) || Configurations.ConfigurationAt(CommitIndex).IsVoter(Self) || RecentlyRefusedLaggingCandidate)
        && !Configuration.IsWitness(Self) && !IsDiskStuck && !IsAwaitingAdmission && Log.LastIndex >= CandidateLastIndexMin
        && !MayBeListedForOtherDisk && MayLead && !IsAbstaining;

    /// <summary>Whether this member has just handed over as a slow leader. See <see cref="AbstainFromElections"/>.</summary>
    public bool IsAbstaining => CurrentTick < _abstainsUntilTick;

    /// <inheritdoc cref="RaftOptions.MayLead"/>
    public bool MayLead => Options.MayLead?.Invoke() != false;

    // Whether the voter with this member's ID may be an earlier disk. A lagging candidate that needs this member shows that the configuration is
    // still in use, and no other member might be able to win. Search: growth_lost_disk.
    private bool MayBeListedForOtherDisk =>
        Configuration.IsVoter(Self) && Configuration.IncarnationOf(Self) == 0 && Options.MayCampaignUnrecorded?.Invoke(Configuration) == false
        && (Configuration.Voters.Length == 1 || !RecentlyRefusedLaggingCandidate);

    /// <summary>The index that a log must reach before this member campaigns with it or votes for it.</summary>
    public LogIndex CandidateLastIndexMin { get; private set; }

    // Whether this member recently refused a candidate whose log is behind. Such a candidate retries within two election timeouts.
    private bool RecentlyRefusedLaggingCandidate => CurrentTick - _laggingCandidateRefusalTick <= 2 * Options.ElectionTicks;

    /// <summary>
    /// Whether this member has no configuration yet, or its configuration records a different disk identity for it. It must then neither vote nor
    /// campaign, because it may be a voter that lost its disk, including votes and acknowledgements (thesis 3.8). A candidate whose log predates the
    /// recorded identity would count its vote, and a partly replicated log may list it as the only voter. A normally promoted voter already has the
    /// log, so it is not affected. Tests: trace stranger, scenario alone_by_an_old_state.
    /// </summary>
    public bool IsAwaitingAdmission =>
        Options.Incarnation != 0 && (Configuration.Voters.IsEmpty || !Configuration.Admits(Self, Options.Incarnation));

    /// <summary>Whether the current term and vote are durable.</summary>
    public bool IsVoteDurable => _hardState.IsDurable(Term, VotedFor);

    /// <summary>Whether new entries are rejected because too many bytes wait for the disk.</summary>
    public bool IsWriteBacklogFull => Log.UnwrittenBytes >= Limits.UnwrittenBytes;

    public bool HasUnwrittenState => Log.HasUnwrittenEntries || _hardState.MustWrite(Term, VotedFor);

    public bool IsWritingToDisk => Log.IsWriting || _hardState.IsWriting;

    /// <inheritdoc cref="RaftCore.IsWaitingForWrite"/>
    public bool IsWaitingForWrite => CommitIndex > Log.DurableIndex || _hardState.IsWriting || Role.AwaitsWriteForReport
        || (Role is LeaderRole leader
            && (Configuration.Voters.Length == 1 || !Configuration.Witnesses.IsEmpty || leader.Replicator.HighestMatchIndex > CommitIndex));

    /// <inheritdoc cref="RaftCore.ShareMemory"/>
    public void ShareMemory(CorePools pools) => (Outbox.Pools, _sharesMemory) = (pools, true);

    public void OnLeaderContact()
    {
        (_lastLeaderContactTick, _abstainsUntilTick) = (CurrentTick, 0);
        EarlyElection.EndEarlyElection();
    }

    /// <summary>Keeps a leader that hands over from campaigning until a successor leads, for a while. Its longer log would win again.</summary>
    public void AbstainFromElections() => _abstainsUntilTick = CurrentTick + (AbstentionElectionTimeouts * Options.ElectionTicks);

    /// <summary>Records that a candidate counted on this member as a voter, but was refused because its log is behind.</summary>
    public void OnRefusedLaggingCandidate() => _laggingCandidateRefusalTick = CurrentTick;

    /// <summary>Sets <see cref="CandidateLastIndexMin"/>, and ends this member's campaign if its log is shorter.</summary>
    public void SetCandidateLastIndexMin(LogIndex index)
    {
        CandidateLastIndexMin = index;
        if (Role is CampaignRole && Log.LastIndex < index)
            TransitionTo(Raft.Role.Follower, Term, NodeId.None);
    }

    /// <summary>Returns a number that increases until the member restarts.</summary>
    public long NextReadSequence() => ++_readSequence;

    /// <summary>
    /// Performs every role transition. A new term is persisted before any message of that term is sent. Otherwise a restart could take the member
    /// back to an earlier term (Raft figure 2).
    /// </summary>
    public void TransitionTo(Role nextRole, Term term, NodeId leader, bool isLeadershipTransfer = false)
    {
        Role previousRole = Role.Kind;
        Invariant.Check(term >= Term);
        Invariant.Check(IsLegalTransition(previousRole, nextRole));
        Role.Leave();
        if (term > Term)
        {
            (Term, VotedFor, _lastIndexMatchingLeader, Deduplicator) = (term, NodeId.None, LogIndex.Zero, null);
            ReportedIndex = LogIndex.Zero;
            EarlyElection.EndEarlyElection();
        }
        RandomizeElectionTimeout();
        Role = nextRole switch
        {
            Raft.Role.Follower => new FollowerRole(this),
            Raft.Role.PreCandidate => new PreCandidateRole(this, (Role as CampaignRole)?.Votes),
            Raft.Role.Candidate => new CandidateRole(this, isLeadershipTransfer),
            _ => new LeaderRole(this),
        };
        if (previousRole != nextRole)
            Outbox.Add(new RoleChanged { Term = Term, Previous = previousRole, Current = nextRole });
        SetLeader(leader);
        Role.Enter();
    }

    public void SetLeader(NodeId leader)
    {
        if (Leader == leader)
            return;
        Leader = leader;
        Outbox.Add(new LeaderChanged { Term = Term, Leader = leader });
        Role.OnLeaderChanged();
    }

    public void VoteFor(NodeId candidate)
    {
        Invariant.Check(VotedFor == NodeId.None || VotedFor == candidate);
        VotedFor = candidate;
    }

    public void Append(Entry entry)
    {
        Log.Append(entry, Outbox.Pools.Chunks);
        if (entry.Kind != EntryKind.Configuration)
            return;
        bool isDecoded = ConfigurationCodec.TryDecode(entry.Payload.Span, out Configuration configuration);
        Invariant.Check(isDecoded);
        // Fault on a foreign cluster identity, as the last defense against a leader from another cluster. Continuing would mix two histories.
        Invariant.Check(
            Configuration.Identity == 0 || configuration.Identity == 0 || configuration.Identity == Configuration.Identity,
            "the leader's log and this member's are of two different clusters; one of the members has another cluster's data directory");
        Configurations.Append(entry.Index, configuration);
        OnConfigurationChanged();
    }

    public void TruncateFrom(LogIndex index)
    {
        Invariant.Check(index > CommitIndex);
        Log.TruncateFrom(index);
        if (Configurations.TruncateFrom(index))
            OnConfigurationChanged();
    }

    public void CommitTo(LogIndex index)
    {
        Invariant.Check(index <= Log.LastIndex);
        if (index <= CommitIndex)
            return;
        // Persist the commit index once the group identity is committed, so that the next start knows its cluster without contacting a peer.
        if (CommitIndex < Configurations.FirstIndexWithGroupIdentity && index >= Configurations.FirstIndexWithGroupIdentity)
            _hardState.ForceCommitIndexWrite();
        CommitIndex = index;
        Log.OnCommitted(CommitIndex);
    }

    /// <summary>Sets the memory limits. Returns true if the new limits release entries that were waiting to be applied.</summary>
    public bool SetLimits(in EntryLimits limits)
    {
        bool wasThrottled = ApplyFlow.IsThrottled(Log, CommitIndex);
        Limits = limits;
        ApplyFlow.OutstandingBytesMax = limits.ApplyBytes;
        Log.SetInMemoryTargetBytes(limits.WindowBytes);
        _hadWriteCapacitySinceTick |= !IsWriteBacklogFull;
        EvictEntriesFromMemory();
        return wasThrottled && !ApplyFlow.IsThrottled(Log, CommitIndex);
    }

    /// <summary>Records that the log matches the current leader's log up to an index.</summary>
    public void RecordMatchWithLeader(LogIndex index) => _lastIndexMatchingLeader = LogIndex.Max(_lastIndexMatchingLeader, index);

    /// <summary>
    /// The highest index that this member can have acknowledged to the current leader with its current disk. A heartbeat must not commit beyond it,
    /// because the leader may still rely on acknowledgements from a lost disk. If the term began after startup, only matches seen since then count.
    /// Trace: heartbeat_to_a_new_disk.
    /// </summary>
    public LogIndex PossiblyAcknowledgedIndexMax => Term == _restoredTerm ? Log.LastIndex : _lastIndexMatchingLeader;

    /// <summary>
    /// Whether this member may have appended a forwarded proposal while it was the leader of this term. A duplicate of the request can arrive after
    /// it has stepped down.
    /// </summary>
    public bool MayHaveAppendedProposal(NodeId origin, long sessionId, long requestId) =>
        Deduplicator is { } deduplicator && deduplicator.MayHaveSeen(origin, sessionId, requestId);

    /// <summary>Creates the header for a message from this member. The term defaults to the current term.</summary>
    public MessageHeader HeaderTo(NodeId to, Term? term = null) => new(Options.Group, Self, to, term ?? Term, Options.Incarnation);

    /// <summary>Sends a message that does not depend on the log being durable. It waits only if the term or the vote is not durable yet.</summary>
    public void Send(Message message)
    {
        if (IsVoteDurable)
            Outbox.Send(message);
        else
            Outbox.SendAfterPersist(message);
    }

    /// <summary>
    /// Sends a message after all state changes so far are durable. Otherwise a crash could undo a vote or an acknowledgement (Raft figure 2).
    /// </summary>
    public void SendAfterPersist(Message message) => Outbox.SendAfterPersist(message);

    public bool HasApplyBatch => ApplyFlow.HasBatch(Log, CommitIndex);

    /// <summary>Adds the data to persist and the entries to apply to a Ready.</summary>
    public void FillReady(Ready ready)
    {
        if (HasUnwrittenState)
            ready.SetPersistBatch(Log, _hardState.TakeIfChanged(ready.Number, new HardState(Term, VotedFor, CommitIndex)));
        else if (!IsWritingToDisk)
            ready.MoveAfterPersistToSendNow();
        if (HasApplyBatch)
            ready.SetEntriesToApply(ApplyFlow.TakeBatch(Log, CommitIndex));
        EvictEntriesFromMemory();
    }

    public void Tick()
    {
        // Time advances during quiescence too, so that leases and vote promises expire.
        CurrentTick++;
        if (Quiescence.IsQuiesced)
            return;
        Quiescence.Tick();
        _diskLatency.Tick(hasPendingWrites: IsWritingToDisk || !_hadWriteCapacitySinceTick);
        _hadWriteCapacitySinceTick = !IsWriteBacklogFull;
        ApplyFlow.Tick();
        Role.Tick();
    }

    public void EmitPendingOutput()
    {
        Role.EmitPendingOutput();
        if (ApplyFlow.TakeNextRangeToRead(Log, CommitIndex) is { } range)
            Outbox.Add(range);
    }

    public void OnLogRead(LogRange range, ReadOnlyMemory<Entry> entries)
    {
        if (!IsStillInLog(range, entries.Span))
            return;
        ApplyFlow.OnEntriesRead(range, entries);
        Role.OnLogRead(range, entries);
    }

    public void CompactTo(LogPosition newBase)
    {
        if (newBase.Index <= Log.Base.Index)
            return;
        if (newBase.Index > ApplyFlow.AppliedIndex || !Log.Contains(newBase))
        {
            throw new InvariantViolationException(
                $"the loop called Compacted({newBase}), which is not an applied entry of the log. Call Applied first, and pass the entry's own term "
                + $"and index. The applied index is {ApplyFlow.AppliedIndex}.");
        }
        Configurations.CompactTo(newBase.Index);
        Log.CompactTo(newBase);
    }

    /// <summary>
    /// Whether a snapshot is newer than the commit index and can be installed. Its source may have advanced to a later term. This member must learn
    /// of that term first, or its log would be ahead of its own term. Trace: snapshot_from_a_later_term.
    /// </summary>
    public bool ShouldInstallSnapshot(LogPosition position) =>
        position.Term <= Term && position.Index > CommitIndex && Role.Kind != Raft.Role.Leader;

    /// <summary>
    /// Updates the log after a snapshot was installed. If the log contains the snapshot's last position, the later entries are kept. Otherwise the
    /// whole log is discarded, because it may conflict with the snapshot (Raft 7).
    /// </summary>
    public void InstallSnapshot(LogPosition position, Configuration configuration)
    {
        if (!ShouldInstallSnapshot(position))
        {
            throw new InvariantViolationException(
                $"the loop called SnapshotInstalled({position}) for a snapshot that this member cannot use. Check ShouldInstallSnapshot first, and "
                + "give the core no tick or message until the snapshot is installed.");
        }
        if (Log.Contains(position))
        {
            // Keep the later entries even if the position was not durable yet. Acknowledgements for them may be queued behind their write.
            Configurations.CompactTo(position.Index);
            if (Log.DurableIndex >= position.Index)
                Log.CompactTo(position);
            else
                Log.MarkUnwrittenAfter(position);
        }
        else
        {
            Configurations.ResetTo(position.Index, configuration);
            Log.ResetTo(position);
            OnConfigurationChanged();
        }
        CommitIndex = position.Index;
        Log.OnCommitted(CommitIndex);
        ApplyFlow.ResetTo(position.Index);
        SnapshotReceiver.OnInstalled(position);
    }

    /// <summary>
    /// Records that batches up to a number are durable. Returns true if there may be new work other than applying entries. That is always possible
    /// with witnesses, which are sent only durable entries.
    /// </summary>
    public bool OnPersisted(long readyNumber)
    {
        _diskLatency.OnWriteCompleted();
        bool hasDurableIndexAdvanced = Log.OnPersisted(readyNumber);
        bool isVoteWritten = _hardState.OnPersisted(readyNumber);
        if (!hasDurableIndexAdvanced && !isVoteWritten)
            return false;
        EvictEntriesFromMemory();
        (RaftRoleBase previousRole, LogIndex previousCommitIndex) = (Role, CommitIndex);
        Role.OnPersisted();
        return isVoteWritten || previousRole != Role || previousCommitIndex != CommitIndex || Configuration.Witnesses.Length > 0
            || !Log.IsInMemory(ApplyFlow.LastIndexSentToApply.Next) || Role.AwaitsWriteForReport;
    }

    private static bool IsLegalTransition(Role from, Role to) => (from, to) switch
    {
        (_, Raft.Role.Follower) => true,
        (not Raft.Role.Leader, Raft.Role.PreCandidate or Raft.Role.Candidate) => true,    // a timed-out candidate asks for pre-votes again
        (Raft.Role.Candidate or Raft.Role.PreCandidate, Raft.Role.Leader) => true,      // and may still win by late votes
        _ => false,                                                         // a leader never campaigns, and a follower must campaign to lead
    };

    // Whether entries read from the disk are still in the log. They may have been overwritten since the read.
    private bool IsStillInLog(LogRange range, ReadOnlySpan<Entry> entries)
    {
        for (int i = 0; i < entries.Length; i++)
        {
            if (entries[i].Index.Value != range.First.Value + i || !Log.Contains(entries[i].Position))
                return false;
        }
        return true;
    }

    // Evicts entries from memory. Entries handed out for applying are kept, up to the window size, for slightly lagging followers. Entries that wait
    // to be committed or applied have a higher limit, because they would soon have to be read back.
    private void EvictEntriesFromMemory()
    {
        // A host's many windows would outlive the garbage collector's young generation, and add nothing while all followers keep up.
        if (_sharesMemory && Log.BytesInMemory > 0)
        {
            LogIndex lastReplicated = Role is LeaderRole leader ? leader.Replicator.LowestMatchIndex : CommitIndex;
            Log.EvictDurableEntries(0, LogIndex.Min(ApplyFlow.LastIndexSentToApply, lastReplicated));
        }
        Log.EvictDurableEntries(Limits.WindowBytes, ApplyFlow.LastIndexSentToApply);
        Log.EvictDurableEntries(Limits.WindowBytes + Limits.ApplyBytes, Log.DurableIndex);
    }

    private void RandomizeElectionTimeout() => _electionJitterTicks = _random.Range(0, Options.ElectionTicks);

    private void OnConfigurationChanged()
    {
        Outbox.Add(new ConfigurationChanged { Term = Term, Index = Configurations.CurrentEntryIndex, Configuration = Configuration });
        Role.OnConfigurationChanged();
    }
}
