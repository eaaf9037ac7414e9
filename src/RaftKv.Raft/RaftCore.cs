using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Raft.Roles;

namespace RaftKv.Raft;

/// <summary>
/// One member of one group: the Raft protocol as a pure, single-threaded state machine. Inputs are ticks, messages, requests and
/// completions; the output is <see cref="Ready"/>. Equal inputs give equal outputs, on every platform.
/// </summary>
/// <remarks>
/// The caller feeds inputs, takes a Ready while <see cref="HasReady"/>, and reports completions. It may take several Readys before
/// it reports the first. The core never blocks, never calls back and holds nothing that must be disposed. A caller that hands each
/// Ready back with <see cref="Return"/> allocates nothing per entry beyond the entry itself.
/// </remarks>
public sealed class RaftCore
{
    private readonly ProtocolRunner _runner;
    private readonly Protocol _protocol;

    /// <summary>Starts a member from what its disk holds.</summary>
    /// <param name="options">How it behaves.</param>
    /// <param name="restored">What it remembers.</param>
    /// <param name="random">Its own stream of randomness.</param>
    /// <exception cref="ArgumentOutOfRangeException">An option is out of its range.</exception>
    /// <exception cref="ArgumentException">What was restored contradicts itself.</exception>
    public RaftCore(RaftOptions options, RaftRestore restored, SplittableRandom random)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(restored);
        ArgumentNullException.ThrowIfNull(random);
        options.Validate();
        _runner = new ProtocolRunner(options, restored, random);
        _protocol = _runner.Protocol;
    }

    /// <summary>Whether <see cref="TakeReady"/> would return work.</summary>
    public bool HasReady => _runner.HasReady;

    /// <summary>The member's state now.</summary>
    public RaftStatus Status => _runner.Status;

    /// <summary>What the member is doing; free of cost.</summary>
    public Role Role => _protocol.Role.Kind;

    /// <summary>Its term; free of cost.</summary>
    public Term Term => _protocol.Term;

    /// <summary>The leader it knows, or nobody; free of cost.</summary>
    public NodeId Leader => _protocol.Leader;

    /// <summary>The last entry known to be committed; free of cost.</summary>
    public LogIndex Commit => _protocol.Commit;

    /// <summary>
    /// The first entry that is kept in memory; those before it are held by Readys only, if at all. One past the last entry when none
    /// is kept. Free of cost.
    /// </summary>
    public LogIndex FirstInMemory => _protocol.Log.WindowFirst;

    /// <summary>Bytes of entries that are on their way to the disk; free of cost.</summary>
    public long UnwrittenBytes => _protocol.Log.UnwrittenBytes;

    /// <summary>Bytes of the other entries in memory, and of those that are handed out to be applied, which may be the same; free of cost.</summary>
    public long HeldBytes => _protocol.Log.BytesInMemory - _protocol.Log.UnwrittenBytes + _protocol.Applier.OutstandingBytes;

    /// <summary>Whether entries that could be applied wait until others are, or until more may be handed out; free of cost.</summary>
    public bool IsHeldBack => _protocol.Applier.IsHeldBack(_protocol.Log, _protocol.Commit);

    /// <summary>For tests that compare whole logs.</summary>
    internal Protocol Protocol => _protocol;

    private static ChangeResult FaultedChange => new(ChangeStatus.Faulted, ChangeError.None, default, NodeId.None);

    /// <summary>One unit of time passed. It goes on for a member that rests with its idle group, at next to no cost.</summary>
    public void Tick() => _runner.Tick();

    /// <summary>A message arrived. Whatever is not accepted leaves the state as it was.</summary>
    /// <param name="message">Read during this call only; entries and payloads are kept.</param>
    /// <exception cref="InvalidOperationException">Its Ready was handed back; nothing has changed.</exception>
    public ReceiveStatus Receive(Message message)
    {
        ArgumentNullException.ThrowIfNull(message);
        message.ThrowIfHandedBack();
        return _runner.Receive(message);
    }

    /// <summary>Proposes one command.</summary>
    /// <param name="requestId">Increasing within one run of this member, at least 0.</param>
    /// <param name="payload">Bytes that nobody writes any more.</param>
    public ProposeResult Propose(long requestId, ReadOnlyMemory<byte> payload)
    {
        Proposal proposal = new(requestId, payload);
        return Propose(new ReadOnlySpan<Proposal>(in proposal));
    }

    /// <summary>Proposes commands that take consecutive places in the log; either all are taken or none.</summary>
    /// <param name="proposals">At least one, ascending by request number.</param>
    public ProposeResult Propose(ReadOnlySpan<Proposal> proposals)
    {
        if (!_runner.IsFaulted)
            ArgumentOutOfRangeException.ThrowIfZero(proposals.Length, nameof(proposals));
        return _runner.Request(proposals, static (role, all) => role.Propose(all), new ProposeResult(ProposeStatus.Faulted, default, NodeId.None));
    }

    /// <summary>
    /// How many bytes of entries to keep in memory from now on, in place of what the options say. May be told at any time: a caller that runs
    /// many cores shares out what it has. Only what is refused and what is read back from the log depends on it.
    /// </summary>
    public void Limit(in EntryLimits limits)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(limits.WindowBytes, nameof(limits));
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(limits.ApplyBytes, nameof(limits));
        ArgumentOutOfRangeException.ThrowIfNegative(limits.UnwrittenBytes, nameof(limits));
        _runner.Limit(limits);
    }

    /// <summary>Changes who belongs to the group; only the leader can. The change is in effect as soon as it is appended.</summary>
    /// <param name="changes">The steps, in order; at least one.</param>
    /// <param name="mode">By which way.</param>
    public ChangeResult ChangeMembership(ReadOnlySpan<MemberChange> changes, ChangeMode mode = ChangeMode.Automatic)
    {
        if (!_runner.IsFaulted)
            ArgumentOutOfRangeException.ThrowIfZero(changes.Length, nameof(changes));
        return _runner.Request(changes, (role, all) => role.Change(all, mode), FaultedChange);
    }

    /// <summary>Ends a joint configuration that is committed; only the leader can.</summary>
    public ChangeResult LeaveJoint() => _runner.Request(static role => role.LeaveJoint(), FaultedChange);

    /// <summary>
    /// What the other members speak, each by its own word to this one, in this run and on a connection that stands. Whoever is not named
    /// has not said it. By this a leader raises the format, and promotes newcomers (<see cref="RaftOptions.Formats"/>).
    /// </summary>
    /// <param name="formats">Takes the place of what was told before. Kept: nobody changes it any more.</param>
    public void PeersSpeak(IReadOnlyDictionary<NodeId, LogFormatRange> formats)
    {
        ArgumentNullException.ThrowIfNull(formats);
        _runner.Report(formats, static (protocol, heard) =>
        {
            protocol.Spoken.Heard(heard);
            protocol.Role.FormatsHeard();
        });
    }

    /// <summary>
    /// Raises the format to the newest that every member has said it speaks, whatever <see cref="RaftOptions.RaisesFormat"/> says; only the
    /// leader can. It is in effect as soon as it is appended, and for good once that is committed.
    /// </summary>
    public ChangeResult RaiseFormat() => _runner.Request(static role => role.RaiseFormat(), FaultedChange);

    /// <summary>
    /// Campaigns now instead of when this member's election timeout ends, which is drawn at random: in a new group, or where a leader is known
    /// to be gone. A leader that is heard is not disturbed.
    /// </summary>
    public CampaignStatus Campaign() => _runner.Request(static role => role.CampaignNow(), CampaignStatus.Faulted);

    /// <summary>
    /// Neither campaigns with a log that ends before an entry, nor votes for one. For a member with an empty disk that has heard how far the group
    /// has committed: with others like it, it would elect a leader of a second history.
    /// </summary>
    /// <param name="through">The entry; zero requires nothing. Takes the place of what was told before.</param>
    public void RequireLog(LogIndex through) => _runner.Report(through, static (protocol, index) => protocol.RequireLog(index));

    /// <summary>Wakes a group that rests, so that a leader hears who is there.</summary>
    public void Wake() => _runner.Report(static protocol => protocol.Rest.Disturb());

    /// <summary>
    /// Begins an empty log with the first list of members, as entry 1 of term 1, in which nobody leads. It is written and committed like any entry.
    /// </summary>
    /// <param name="founding">The list. All who begin a log of one group must be given the same.</param>
    /// <returns>False, and nothing was done, when this member has a log, a list of members or a leader.</returns>
    public bool Bootstrap(Configuration founding)
    {
        ArgumentNullException.ThrowIfNull(founding);
        return _runner.Request(founding, static (role, members) => role.Bootstrap(members), false);
    }

    /// <summary>Hands leadership over (thesis 3.10). A member that does not lead asks the leader.</summary>
    /// <param name="target">A voter that keeps data.</param>
    public TransferStatus TransferLeadership(NodeId target) =>
        _runner.Request(target, static (role, next) => role.Transfer(next), TransferStatus.Faulted);

    /// <summary>Ends a hand-over of leadership that is under way; only the leader can. <see cref="TransferAborted"/> follows.</summary>
    public TransferCancelStatus CancelTransfer() => _runner.Request(static role => role.CancelTransfer(), TransferCancelStatus.Faulted);

    /// <summary>Asks for a read index that is not older than this call; the answer arrives in <see cref="Ready.Reads"/>.</summary>
    /// <param name="requestId">Increasing within one run of this member, at least 0.</param>
    public ReadStatus Read(long requestId) => _runner.Request(requestId, static (role, id) => role.Read(id), ReadStatus.Faulted);

    /// <summary>Every Ready up to this number is durable.</summary>
    /// <param name="readyNumber">A number that was taken; smaller ones than before are ignored.</param>
    public void Persisted(long readyNumber) => _runner.Persisted(readyNumber);

    /// <summary>The state machine holds every entry up to this one.</summary>
    /// <param name="index">An entry that was handed out.</param>
    public void Applied(LogIndex index) => _runner.Applied(index);

    /// <summary>Answers <see cref="Ready.ReadLog"/>.</summary>
    /// <param name="range">The range that was asked for.</param>
    /// <param name="entries">The first entries of the range, as many as fit a page; none if they cannot be read now.</param>
    public void LogRead(LogRange range, ReadOnlyMemory<Entry> entries) =>
        _runner.Report((range, entries), static (protocol, read) => protocol.LogRead(read.range, read.entries));

    /// <summary>The log's entries up to a position were dropped from the disk, because the state machine holds them durably.</summary>
    /// <param name="newBase">A position of this log, applied here.</param>
    public void Compacted(LogPosition newBase) => _runner.Report(newBase, static (protocol, position) => protocol.CompactTo(position));

    /// <summary>The configuration that was in effect at an entry; a snapshot of the state there carries it.</summary>
    /// <param name="index">An entry of the log, or its base.</param>
    public Configuration ConfigurationAt(LogIndex index) => _protocol.Configurations.At(index);

    /// <summary>Whether fetched state would be news here; asked before the state machine is replaced.</summary>
    /// <param name="position">The position the state includes.</param>
    public bool ShouldInstallSnapshot(LogPosition position) => !_runner.IsFaulted && _protocol.ShouldInstall(position);

    /// <summary>
    /// State was fetched, is durable, and has replaced the state machine's. If the log on the disk does not hold the position,
    /// the caller has emptied it before.
    /// </summary>
    /// <param name="position">The position the state includes; <see cref="ShouldInstallSnapshot"/> was true for it.</param>
    /// <param name="configuration">The configuration as of that position.</param>
    public void SnapshotInstalled(LogPosition position, Configuration configuration) =>
        _runner.Report((position, configuration), static (protocol, state) => protocol.InstallSnapshot(state.position, state.configuration));

    /// <summary>
    /// Responds to a heartbeat of the current leader without changing the term, the log or the commit index. Call it in place of
    /// <see cref="Receive"/> while a snapshot is being installed: on a slow disk that takes longer than the leader's quorum check allows.
    /// </summary>
    /// <returns>The response, which may be sent at once, or null if the heartbeat is to be dropped.</returns>
    public HeartbeatResponse? RespondWhileInstalling(Heartbeat heartbeat)
    {
        ArgumentNullException.ThrowIfNull(heartbeat);
        return _runner.IsFaulted ? null : (_protocol.Role as FollowerRole)?.RespondWhileInstalling(heartbeat);
    }

    /// <summary>Fetching state goes on; the leader is told, so that it keeps waiting.</summary>
    /// <param name="receivedBytes">Bytes here so far.</param>
    public void SnapshotProgressed(long receivedBytes) =>
        _runner.Report(receivedBytes, static (protocol, bytes) => protocol.SnapshotReceiver.Progressed(bytes));

    /// <summary>Fetching state failed; the leader will offer it again.</summary>
    public void SnapshotFailed() => _runner.Report(static protocol => protocol.SnapshotReceiver.Failed());

    /// <summary>A message to a peer could not be delivered: streaming to it starts over from what is certain.</summary>
    public void ReportUnreachable(NodeId peer) => _runner.Report(peer, static (protocol, id) =>
    {
        protocol.Rest.Disturb();
        (protocol.Role as LeaderRole)?.Replicator.Find(id)?.Unreachable();
    });

    /// <summary>
    /// Reports evidence that a peer's process is gone: its connection closed, and a new one was refused. If the peer is this member's leader, the
    /// member campaigns and votes without waiting for the election timeout.
    /// </summary>
    /// <remarks>
    /// The evidence may be false and may be repeated: a leader stays as long as a quorum receives its heartbeats. The report has no effect with
    /// <see cref="RaftOptions.LeaseReads"/>, or without <see cref="RaftOptions.PreVote"/> or <see cref="RaftOptions.CheckQuorum"/>.
    /// </remarks>
    public void ReportGone(NodeId peer) => _runner.Report(peer, static (protocol, id) => protocol.EarlyElection.Report(id));

    /// <summary>
    /// Ends the leader lease, so that reads are confirmed by a quorum until the lease is renewed. Call it after each message while a peer runs
    /// without <see cref="RaftOptions.LeaseReads"/>, because that peer does not keep the promise that the lease relies on.
    /// </summary>
    public void EndLease() => _runner.Report(static protocol => (protocol.Role as LeaderRole)?.EndLease());

    /// <summary>Takes the work that has gathered; an empty one when there is none.</summary>
    public Ready TakeReady() => _runner.TakeReady();

    /// <summary>
    /// Hands a Ready back, so that it, its arrays and its messages are used again instead of allocated anew. The caller may do so, in
    /// any order, once it uses nothing of it any more: what was to be written is written, and the messages have been encoded, or received
    /// by cores in this process. Entries and their payloads may be kept, and <see cref="Ready.Apply"/> until it was reported applied.
    /// </summary>
    /// <param name="ready">A Ready of this core that was not handed back before.</param>
    /// <exception cref="ArgumentException">It is another core's; nothing has changed.</exception>
    /// <exception cref="InvalidOperationException">It was handed back before; nothing has changed.</exception>
    public void Return(Ready ready)
    {
        ArgumentNullException.ThrowIfNull(ready);
        if (!ready.BelongsTo(_protocol.Outbox))
            throw new ArgumentException("A Ready goes back to the core that made it.", nameof(ready));
        _protocol.Outbox.TakeBack(ready);
    }
}
