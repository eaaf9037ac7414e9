using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Raft.Roles;

namespace RaftKv.Raft;

/// <summary>
/// One member of one group: the Raft protocol as a pure, single-threaded state machine. Inputs are ticks, messages, requests and
/// completions; the output is <see cref="Ready"/>. Equal inputs give equal outputs, on every platform.
/// </summary>
/// <remarks>
/// The caller feeds inputs, takes a Ready whenever <see cref="HasReady"/> is true, and reports completions. It may take several Readys before it
/// reports the first. The core never blocks and holds nothing that must be disposed. If the caller passes each Ready to
/// <see cref="Return"/>, the core allocates nothing per entry beyond the entry itself.
/// <para>
/// The core calls no code of the caller, except the four optional predicates of <see cref="RaftOptions"/>, whose results count as inputs. They run
/// on the caller's thread, in the middle of a call to the core. So they must not block, feed an input, or take or return a Ready. They may read
/// <see cref="Role"/>, <see cref="Commit"/> and <see cref="ConfigurationAt"/>, which may reflect only a part of the current input.
/// </para>
/// </remarks>
public sealed class RaftCore
{
    private readonly ProtocolRunner _runner;
    private readonly Protocol _protocol;
    private readonly CompletionMonitor? _completionMonitor;
    private readonly RequestIdMonitor? _requestIdMonitor;
    private readonly LostEntriesMonitor? _lostEntriesMonitor;

    /// <summary>Starts a member from a summary of its persisted state, which the core must trust. Prefer <see cref="Create"/>.</summary>
    /// <param name="options">The member's settings.</param>
    /// <param name="restored">The state read from the disk.</param>
    /// <param name="random">A random number generator that only this core uses.</param>
    /// <exception cref="ArgumentOutOfRangeException">An option is out of its range.</exception>
    /// <exception cref="ArgumentException">The restored state is inconsistent.</exception>
    public RaftCore(RaftOptions options, RaftRestore restored, SplittableRandom random)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(restored);
        ArgumentNullException.ThrowIfNull(random);
        options.Validate();
        _runner = new ProtocolRunner(options, restored, random);
        _protocol = _runner.Protocol;
    }

    // The seed includes the member, so that members that count their sessions do not draw the same election timeouts.
    private RaftCore(RaftOptions options, RaftRestore restored)
        : this(options, restored, new SplittableRandom(unchecked((ulong)options.Session)).Fork($"{options.Group}/{options.Self}"))
    {
        _completionMonitor = new CompletionMonitor(_protocol, Warn);
        _requestIdMonitor = new RequestIdMonitor(Warn);
        _lostEntriesMonitor = new LostEntriesMonitor(_protocol, Warn);
    }

    /// <summary>Whether <see cref="TakeReady"/> would return work.</summary>
    public bool HasReady => _runner.HasReady;

    /// <summary>The member's state now.</summary>
    public RaftStatus Status => _runner.Status;

    /// <summary>The member's role. Cheap to read.</summary>
    public Role Role => _protocol.Role.Kind;

    /// <summary>The current term. Cheap to read.</summary>
    public Term Term => _protocol.Term;

    /// <summary>The known leader, or <see cref="NodeId.None"/>. Cheap to read.</summary>
    public NodeId Leader => _protocol.Leader;

    /// <summary>The commit index. Cheap to read.</summary>
    public LogIndex Commit => _protocol.CommitIndex;

    /// <summary>
    /// The index of the first entry in memory, or the last index plus one if there is none. Only Readys can still reference earlier entries. Cheap to
    /// read.
    /// </summary>
    public LogIndex FirstInMemory => _protocol.Log.FirstIndexInMemory;

    /// <summary>The bytes of entries that are not durable yet. Cheap to read.</summary>
    public long UnwrittenBytes => _protocol.Log.UnwrittenBytes;

    /// <summary>The bytes of durable entries in memory, plus the bytes handed out for applying. An entry may count twice. Cheap to read.</summary>
    public long HeldBytes => _protocol.Log.BytesInMemory - _protocol.Log.UnwrittenBytes + _protocol.ApplyFlow.OutstandingBytes;

    /// <summary>Whether the apply limit is delaying entries that are ready to apply. Cheap to read.</summary>
    public bool IsHeldBack => _protocol.ApplyFlow.IsThrottled(_protocol.Log, _protocol.CommitIndex);

    /// <summary>For tests that compare whole logs.</summary>
    internal Protocol Protocol => _protocol;

    /// <summary>Whether <see cref="Persisted"/> could give the core work. If not, that call may wait until the core's next input.</summary>
    internal bool IsWaitingForWrite => _protocol.IsWaitingForWrite;

    /// <summary>Whether this member leads, and no read waits for the responses to its heartbeats.</summary>
    internal bool IsLeaderWithoutReads => _protocol.Role is LeaderRole { HasPendingReads: false };

    /// <summary>Null unless this member follows a leader, has written everything, and knows its whole log to be committed.</summary>
    internal IdleFollower? AsIdleFollower =>
        _protocol is { Role: FollowerRole, IsVoteDurable: true, IsWritingToDisk: false, Quiescence.IsQuiesced: false } && Leader != NodeId.None
            && Commit == _protocol.Log.LastIndex && !_runner.IsFaulted
            ? new IdleFollower(_protocol.HeaderTo(Leader), Commit, _protocol.DurableIndexToShow)
            : null;

    /// <inheritdoc cref="Protocol.ReportedIndex"/>
    internal LogIndex Reported => _protocol.ReportedIndex;

    /// <summary>The last entry of the log, and the last durable one.</summary>
    internal (LogIndex Last, LogIndex Durable) LogEnd => (_protocol.Log.LastIndex, _protocol.Log.DurableIndex);

    private static ChangeResult FaultedChangeResult => new(ChangeStatus.Faulted, ChangeError.None, default, NodeId.None);

    /// <summary>Starts a member from what its disk holds. The core reports likely mistakes of its caller as <see cref="LoopWarning"/>.</summary>
    /// <param name="options">
    /// The member's settings. <see cref="RaftOptions.Session"/> must be new at each start, and also seeds the election timeouts.
    /// <see cref="RaftOptions.Incarnation"/> must be stored once for each disk. Neither may be zero.
    /// </param>
    /// <param name="hardState">The last stored hard state; default on an empty disk.</param>
    /// <param name="logBase">The position through which the log was compacted or replaced by a snapshot; zero if it never was.</param>
    /// <param name="baseConfiguration">
    /// The configuration at <paramref name="logBase"/>. At zero, it is the group's initial configuration on its initial members, and
    /// <see cref="Configuration.Empty"/> on a member that joined or lost its disk.
    /// </param>
    /// <param name="entries">
    /// All stored entries, in order. They are enumerated once and not kept. Entries up to the base are skipped, and commands need no payload.
    /// </param>
    /// <param name="applied">The last index that the state machine includes; at least that of <paramref name="logBase"/>.</param>
    /// <exception cref="ArgumentException">An option is invalid, or the stored parts do not fit together. The message says what to do.</exception>
    public static RaftCore Create(
        RaftOptions options, HardState hardState, LogPosition logBase, Configuration baseConfiguration, IEnumerable<Entry> entries, LogIndex applied)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(baseConfiguration);
        ArgumentNullException.ThrowIfNull(entries);
        if (options.Session == 0)
        {
            throw new ArgumentException(
                "RaftOptions.Session is 0. Choose a new random number at each start. Otherwise the leader drops a restarted member's proposals as "
                + "duplicates, and its reads can be stale.", nameof(options));
        }
        if (options.Incarnation == 0)
        {
            throw new ArgumentException(
                "RaftOptions.Incarnation is 0. Store a random number on the empty disk, and pass it at each start. Otherwise a member that loses its "
                + "disk can vote twice in one term.", nameof(options));
        }
        return new RaftCore(options, StoredLogScanner.Scan(hardState, logBase, baseConfiguration, entries, applied));
    }

    /// <summary>Advances time by one tick. Call it for a quiesced member too, where it costs almost nothing.</summary>
    public void Tick()
    {
        _runner.Tick();
        _completionMonitor?.Tick();
    }

    /// <summary>
    /// Processes a message. The result tells whether the message was accepted; see <see cref="ReceiveStatus"/> for the effects of a rejected message.
    /// </summary>
    /// <param name="message">The message. The core keeps its entries and payloads, but not the message itself.</param>
    /// <exception cref="InvalidOperationException">The message's Ready was already returned. Nothing has changed.</exception>
    public ReceiveStatus Receive(Message message)
    {
        ArgumentNullException.ThrowIfNull(message);
        message.ThrowIfReturnedToPool();
        ReceiveStatus status = _runner.Receive(message);
        if (_lostEntriesMonitor is not null && message is Heartbeat heartbeat)
            _lostEntriesMonitor.OnHeartbeat(heartbeat, status);
        return status;
    }

    /// <summary>Proposes one command.</summary>
    /// <param name="requestId">A non-negative ID that increases with each request until the member restarts.</param>
    /// <param name="payload">The command, which must not be modified afterwards.</param>
    public ProposeResult Propose(long requestId, ReadOnlyMemory<byte> payload)
    {
        Proposal proposal = new(requestId, payload);
        return Propose(new ReadOnlySpan<Proposal>(in proposal));
    }

    /// <summary>Proposes commands for consecutive log indexes. Either all are accepted or none.</summary>
    /// <param name="proposals">At least one, ascending by request number.</param>
    public ProposeResult Propose(ReadOnlySpan<Proposal> proposals)
    {
        if (!_runner.IsFaulted)
            ArgumentOutOfRangeException.ThrowIfZero(proposals.Length, nameof(proposals));
        ProposeResult result = _runner.RunRequestOnCurrentRole(
            proposals, static (role, items) => role.Propose(items), new ProposeResult(ProposeStatus.Faulted, default, NodeId.None));
        if (result.Status == ProposeStatus.Forwarded)
            _requestIdMonitor?.OnForwarded(Term, proposals);
        return result;
    }

    /// <summary>
    /// Replaces the memory limits from the options. It may be called at any time, for example to divide a budget among many cores. The limits affect
    /// only which entries are rejected and which are read back from the disk.
    /// </summary>
    public void Limit(in EntryLimits limits)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(limits.WindowBytes, nameof(limits));
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(limits.ApplyBytes, nameof(limits));
        ArgumentOutOfRangeException.ThrowIfNegative(limits.UnwrittenBytes, nameof(limits));
        _runner.SetLimits(limits);
    }

    /// <summary>Changes the group's membership. Only the leader can do this. The change takes effect as soon as it is appended (Raft 6).</summary>
    /// <param name="changes">The steps, in order; at least one.</param>
    /// <param name="mode">Whether to use joint consensus, and how to leave it.</param>
    public ChangeResult ChangeMembership(ReadOnlySpan<MemberChange> changes, ChangeMode mode = ChangeMode.Automatic)
    {
        if (!_runner.IsFaulted)
            ArgumentOutOfRangeException.ThrowIfZero(changes.Length, nameof(changes));
        return _runner.RunRequestOnCurrentRole(changes, (role, items) => role.ChangeMembership(items, mode), FaultedChangeResult);
    }

    /// <summary>Leaves a committed joint configuration. Only the leader can do this.</summary>
    public ChangeResult LeaveJoint() => _runner.RunRequestOnCurrentRole(static role => role.LeaveJoint(), FaultedChangeResult);

    /// <summary>
    /// Sets the formats that each peer has reported directly to this member on a connection that is still open. Omit peers that have not reported. A
    /// leader uses this to raise the format and to promote new members (<see cref="RaftOptions.Formats"/>).
    /// </summary>
    /// <param name="formats">Replaces the previous reports. The core keeps the dictionary, so do not modify it afterwards.</param>
    public void PeersSpeak(IReadOnlyDictionary<NodeId, LogFormatRange> formats)
    {
        ArgumentNullException.ThrowIfNull(formats);
        _runner.ReportEvent(formats, static (protocol, peerFormats) =>
        {
            protocol.PeerFormats.Update(peerFormats);
            protocol.Role.OnPeerFormatsChanged();
        });
    }

    /// <summary>
    /// Raises the format to the newest that every member supports, regardless of <see cref="RaftOptions.RaisesFormat"/>. Only the leader can do this.
    /// The format takes effect when its entry is appended, and is permanent once that entry is committed.
    /// </summary>
    public ChangeResult RaiseFormat() => _runner.RunRequestOnCurrentRole(static role => role.RaiseLogFormat(), FaultedChangeResult);

    /// <summary>
    /// Starts an election without waiting for the randomized election timeout. Use it in a new group, or when the leader is known to be gone. It has
    /// no effect while this member is in contact with a leader.
    /// </summary>
    public CampaignStatus Campaign() => _runner.RunRequestOnCurrentRole(static role => role.CampaignNow(), CampaignStatus.Faulted);

    /// <summary>
    /// Prevents this member from campaigning with, or voting for, a log that ends before an index. Use it when a member with an empty disk has
    /// learned the group's commit index. Otherwise several such members could elect a leader that lacks the committed entries.
    /// </summary>
    /// <param name="through">The required index, which replaces any earlier value. Zero removes the requirement.</param>
    public void RequireLog(LogIndex through) => _runner.ReportEvent(through, static (protocol, index) => protocol.SetCandidateLastIndexMin(index));

    /// <summary>Wakes a quiesced group, so that the leader learns which members are reachable.</summary>
    public void Wake() => _runner.ReportEvent(static protocol => protocol.Quiescence.RecordActivity());

    /// <summary>
    /// Writes the initial configuration to an empty log, as entry 1 of term 1. That term has no leader. The entry is persisted and committed like any
    /// other entry.
    /// </summary>
    /// <param name="founding">The initial configuration. It must be identical on all members that bootstrap the group.</param>
    /// <returns>False if this member already has a log, a configuration or a leader. Nothing has changed in that case.</returns>
    public bool Bootstrap(Configuration founding)
    {
        ArgumentNullException.ThrowIfNull(founding);
        return _runner.RunRequestOnCurrentRole(founding, static (role, initialConfiguration) => role.Bootstrap(initialConfiguration), false);
    }

    /// <summary>Transfers leadership (thesis 3.10). A follower forwards the request to the leader.</summary>
    /// <param name="target">A voter that keeps data.</param>
    public TransferStatus TransferLeadership(NodeId target) =>
        _runner.RunRequestOnCurrentRole(target, static (role, transferTarget) => role.TransferLeadership(transferTarget), TransferStatus.Faulted);

    /// <summary>Cancels the leadership transfer in progress, and emits <see cref="TransferAborted"/>. Only the leader can do this.</summary>
    public TransferCancelStatus CancelTransfer() =>
        _runner.RunRequestOnCurrentRole(static role => role.CancelLeadershipTransfer(), TransferCancelStatus.Faulted);

    /// <summary>Requests a read index that is not older than this call (thesis 6.4). The result arrives in <see cref="Ready.Reads"/>.</summary>
    /// <param name="requestId">A non-negative ID that increases with each request until the member restarts.</param>
    public ReadStatus Read(long requestId) =>
        _runner.RunRequestOnCurrentRole(requestId, static (role, id) => role.RequestReadIndex(id), ReadStatus.Faulted);

    /// <summary>
    /// Sets whether a read's confirmation may start while earlier ones are in flight, which is the default. Turn it off while round trips are so
    /// short that larger batches save more than the wait costs. It may be called at any time, and affects only speed.
    /// </summary>
    public void OverlapReads(bool isOn) => _runner.ReportEvent(isOn, static (protocol, overlaps) => protocol.OverlapsReads = overlaps);

    /// <summary>Reports that every Ready up to this number is durable.</summary>
    /// <param name="readyNumber">The number of a Ready that was taken. A number below an earlier report is ignored.</param>
    public void Persisted(long readyNumber)
    {
        _runner.OnPersisted(readyNumber);
        _completionMonitor?.OnPersisted(readyNumber);
    }

    /// <summary>Reports that the state machine has applied every entry up to an index.</summary>
    /// <param name="index">An entry that was handed out.</param>
    public void Applied(LogIndex index) => _runner.OnApplied(index);

    /// <summary>Delivers the entries requested by <see cref="Ready.ReadLog"/>.</summary>
    /// <param name="range">The range that was asked for.</param>
    /// <param name="entries">The first entries of the range, as many as fit a page; none if they cannot be read now.</param>
    public void LogRead(LogRange range, ReadOnlyMemory<Entry> entries)
    {
        _runner.ReportEvent((range, entries), static (protocol, readResult) => protocol.OnLogRead(readResult.range, readResult.entries));
        _completionMonitor?.OnLogRead(range);
    }

    /// <summary>Reports that the log on disk was compacted through a position, which the state machine has stored durably.</summary>
    /// <param name="newBase">A position of this log, applied here.</param>
    public void Compacted(LogPosition newBase) => _runner.ReportEvent(newBase, static (protocol, position) => protocol.CompactTo(position));

    /// <summary>Returns the configuration that was in effect at an index. A snapshot at that index must include it.</summary>
    /// <param name="index">An entry of the log, or its base.</param>
    public Configuration ConfigurationAt(LogIndex index) => _protocol.Configurations.ConfigurationAt(index);

    /// <summary>Whether a fetched snapshot should be installed. Call this before replacing the state machine's state.</summary>
    /// <param name="position">The last position that the snapshot includes.</param>
    public bool ShouldInstallSnapshot(LogPosition position) => !_runner.IsFaulted && _protocol.ShouldInstallSnapshot(position);

    /// <summary>
    /// Reports that a fetched snapshot is durable and has replaced the state machine's state. If the log on disk does not contain the position, the
    /// caller must empty that log first.
    /// </summary>
    /// <param name="position">
    /// The last position that the snapshot includes. <see cref="ShouldInstallSnapshot"/> must have returned true for it.
    /// </param>
    /// <param name="configuration">The configuration as of that position.</param>
    public void SnapshotInstalled(LogPosition position, Configuration configuration)
    {
        _runner.ReportEvent(
            (position, configuration), static (protocol, snapshot) => protocol.InstallSnapshot(snapshot.position, snapshot.configuration));
        _completionMonitor?.OnSnapshotEnded();
    }

    /// <summary>
    /// Responds to a heartbeat of the current leader without changing the term, the log or the commit index. Call it in place of
    /// <see cref="Receive"/> while a snapshot is being installed: on a slow disk that takes longer than the leader's quorum check allows.
    /// </summary>
    /// <returns>The response, which may be sent at once, or null if the heartbeat is to be dropped.</returns>
    internal HeartbeatResponse? RespondWhileInstalling(Heartbeat heartbeat)
    {
        ArgumentNullException.ThrowIfNull(heartbeat);
        return _runner.RespondDuringSnapshotInstall(heartbeat);
    }

    /// <summary>Reports progress in fetching a snapshot. The core notifies the leader, so that the leader keeps waiting.</summary>
    /// <param name="receivedBytes">The bytes received so far.</param>
    public void SnapshotProgressed(long receivedBytes)
    {
        _runner.ReportEvent(receivedBytes, static (protocol, bytes) => protocol.SnapshotReceiver.OnProgress(bytes));
        _completionMonitor?.OnSnapshotProgressed(receivedBytes);
    }

    /// <summary>Reports that fetching a snapshot failed. The leader will offer it again.</summary>
    public void SnapshotFailed()
    {
        _runner.ReportEvent(static protocol => protocol.SnapshotReceiver.OnFailed());
        _completionMonitor?.OnSnapshotEnded();
    }

    /// <summary>
    /// Reports that a message to a peer could not be delivered. Replication to that peer restarts from its last acknowledged entry.
    /// </summary>
    public void ReportUnreachable(NodeId peer) => _runner.ReportEvent(peer, static (protocol, id) =>
    {
        protocol.Quiescence.RecordActivity();
        (protocol.Role as LeaderRole)?.Replicator.FindPeer(id)?.OnUnreachable();
    });

    /// <summary>
    /// Reports evidence that a peer's process is gone: its connection closed, and a new one was refused. If the peer is this member's leader, the
    /// member campaigns and votes without waiting for the election timeout. On the leader, a witness may replace the peer at once.
    /// </summary>
    /// <remarks>
    /// The evidence may be false and may be repeated: a leader stays as long as a quorum receives its heartbeats. The report starts no election with
    /// <see cref="RaftOptions.LeaseReads"/>, or without <see cref="RaftOptions.PreVote"/> or <see cref="RaftOptions.CheckQuorum"/>.
    /// </remarks>
    public void ReportGone(NodeId peer) => _runner.ReportEvent(peer, static (protocol, id) =>
    {
        (protocol.Role as LeaderRole)?.Replicator.FindPeer(id)?.DownDetector.MarkUnreachable();
        protocol.EarlyElection.ReportPeerGone(id);
    });

    /// <summary>
    /// Reports that this leader's links hold up its commits, and which links between other members do much better. If those connect a quorum, the
    /// leader hands over to one of its members that has every committed entry. The report is valid for five election timeouts.
    /// </summary>
    /// <remarks>
    /// The handover waits for no entries. Let its <see cref="MessageKind.TimeoutNow"/> pass the messages that are queued for the successor.
    /// </remarks>
    /// <param name="links">The faster links, each in one direction. The core keeps the set, so do not change it.</param>
    public void ReportFasterLinks(IReadOnlySet<(NodeId From, NodeId To)> links)
    {
        ArgumentNullException.ThrowIfNull(links);
        _runner.ReportEvent(links, static (protocol, fasterLinks) => (protocol.Role as LeaderRole)?.OnFasterLinks(fasterLinks));
    }

    /// <summary>
    /// Ends the leader lease, so that reads are confirmed by a quorum until the lease is renewed. While a peer runs without
    /// <see cref="RaftOptions.LeaseReads"/>, call this after each message, because that peer may vote for another leader during the lease.
    /// </summary>
    public void EndLease() => _runner.ReportEvent(static protocol => (protocol.Role as LeaderRole)?.RevokeLease());

    /// <summary>Takes the pending work. The result is empty if there is none.</summary>
    public Ready TakeReady()
    {
        Ready ready = _runner.TakeReady();
        _completionMonitor?.OnTaken(ready);
        return ready;
    }

    /// <summary>
    /// Returns a Ready to the core, which reuses the instance, its arrays and its messages. Readys may be returned in any order. The data must have
    /// been written, and the messages encoded or received by cores in this process. The caller may keep entries and their payloads, and may keep
    /// <see cref="Ready.Apply"/> until it reports those entries as applied.
    /// </summary>
    /// <param name="ready">A Ready from this core that has not been returned yet.</param>
    /// <exception cref="ArgumentException">The Ready belongs to another core. Nothing has changed.</exception>
    /// <exception cref="InvalidOperationException">The Ready was already returned. Nothing has changed.</exception>
    public void Return(Ready ready)
    {
        ArgumentNullException.ThrowIfNull(ready);
        if (!ready.BelongsTo(_protocol.Outbox))
            throw new ArgumentException("This Ready was created by another RaftCore. Return it to the core that created it.", nameof(ready));
        _protocol.Outbox.Return(ready);
    }

    /// <summary>
    /// Makes the core one of many that take turns. It uses their pools, and evicts an entry as soon as neither it nor a follower needs it.
    /// </summary>
    internal void ShareMemory(CorePools pools) => _protocol.ShareMemory(pools);

    /// <summary>Whether this member leads, and every peer has an entry and has responded within the election timeout.</summary>
    internal bool DoAllPeersKeepUp(LogIndex index) => _protocol.Role is LeaderRole leader && leader.Replicator.DoAllPeersKeepUp(index);

    private void Warn(LoopWarningKind kind, string message) => _runner.ReportEvent(
        new LoopWarning { Term = Term, Kind = kind, Message = message }, static (protocol, warning) => protocol.Outbox.Add(warning));
}
