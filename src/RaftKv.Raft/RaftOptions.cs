namespace RaftKv.Raft;

/// <summary>
/// The settings of one member. Members may use different settings, and safety does not depend on them unless a setting says otherwise.
/// </summary>
public sealed class RaftOptions
{
    /// <summary>This member's ID.</summary>
    /// <value>At least 1; no default.</value>
    public required NodeId Self { get; init; }

    /// <summary>The member's group. Messages for other groups are rejected.</summary>
    /// <value>Default 0.</value>
    public GroupId Group { get; init; }

    /// <summary>
    /// A number that identifies this run of the member. Choose a new number at each start, so that responses to an earlier run are ignored.
    /// </summary>
    /// <value>
    /// Default 0, which <see cref="RaftCore.Create"/> rejects. If a number is reused, the leader drops new proposals as duplicates, and a response to
    /// an earlier run could complete a new read.
    /// </value>
    public long Session { get; init; }

    /// <summary>The election timeout: the minimum number of ticks without a message from a leader before this member campaigns.</summary>
    /// <value>Ticks; default 10. It must exceed <see cref="HeartbeatTicks"/>, and is typically ten times as large.</value>
    /// <remarks>
    /// The actual timeout is randomized on every role change, so that split votes are rare (Raft 5.2). A member that has a leader uses [n, 1.5 n), so
    /// the first of two followers campaigns within 1.15 n in half of all cases. At startup and after a failed election, the range is [n, 2 n).
    /// <para>A value that is too small causes elections during GC or disk pauses, and split votes when message latency exceeds the random spread.
    /// Thesis chapter 9 suggests ten times the broadcast time. A value that is too large slows failover.</para>
    /// </remarks>
    public int ElectionTicks { get; init; } = 10;

    /// <summary>Ticks between a leader's heartbeats (Raft 5.2).</summary>
    /// <value>Ticks; default 1; at least 1. Too large: followers time out on one lost heartbeat.</value>
    public int HeartbeatTicks { get; init; } = 1;

    /// <summary>Whether a member checks that it could win an election before it increments its term (thesis 9.6).</summary>
    /// <value>Default true. Without it, a member that returns from a partition deposes a healthy leader.</value>
    public bool PreVote { get; init; } = true;

    /// <summary>
    /// Whether a leader that has not heard from a quorum for an election timeout steps down, and members in contact with a leader
    /// refuse to vote (thesis 6.2 and 4.2.3).
    /// </summary>
    /// <value>Default true. Without it, a partitioned leader keeps accepting proposals that it cannot commit.</value>
    public bool CheckQuorum { get; init; } = true;

    /// <summary>Extra ticks that this member waits before it campaigns, so that preferred members campaign first.</summary>
    /// <value>Ticks; default 0, which means no preference. A large value slows failover when only delayed members remain.</value>
    public int ElectionDelayTicks { get; init; }

    /// <summary>
    /// The number of idle ticks after which the leader quiesces the group. Heartbeats and elections then stop until the next proposal, read,
    /// membership change, leadership transfer or message. A group quiesces only if every member has responded recently, and has the whole log
    /// committed and applied.
    /// </summary>
    /// <value>
    /// Ticks; at least 0. The default, 0, disables quiescence. Ten times <see cref="ElectionTicks"/> is typical. If it is too small, lightly loaded
    /// groups quiesce and wake constantly, at the cost of a heartbeat round each time. If it is too large, idle groups keep sending heartbeats.
    /// </value>
    /// <remarks>
    /// This is an extension to Raft. A quiesced group does not detect a failed leader. The first request is forwarded to that leader without success,
    /// and an election follows within two election timeouts. The caller must keep ticking a quiesced member.
    /// </remarks>
    public int QuiesceTicks { get; init; }

    /// <summary>
    /// Whether the leader serves reads without a heartbeat round while it holds a lease (thesis 6.4.1). The lease is a quorum's promise not to elect
    /// another leader, and this setting also makes a member keep that promise. All members must use the same value. It requires
    /// <see cref="CheckQuorum"/>.
    /// </summary>
    /// <value>Default false. If enabled, reads are linearizable only while clock drift stays within <see cref="LeaseDriftTicks"/>.</value>
    public bool LeaseReads { get; init; }

    /// <summary>The most ticks by which two members' clocks may drift apart during one election timeout.</summary>
    /// <value>
    /// Ticks; default 2; at least 0, less than <see cref="ElectionTicks"/> - 2. Too small: a slow leader clock may serve a stale read. Too large: the
    /// lease is never valid, and each read needs a heartbeat round.
    /// </value>
    public int LeaseDriftTicks { get; init; } = 2;

    /// <summary>This member's disk identity, a random number chosen when its disk was formatted.</summary>
    /// <value>
    /// Default 0, which means none. If it is set, the group detects that the member lost its disk, and ignores the member's votes and
    /// acknowledgements until the leader readmits it. <see cref="RaftCore.Create"/> requires it.
    /// </value>
    public long Incarnation { get; init; }

    /// <summary>
    /// The identity (<see cref="Membership.Configuration.Identity"/>) that this member, as the leader, assigns to a group that has none. It does so
    /// once the format can store an identity, and the disk identity of every member that has participated is recorded.
    /// </summary>
    /// <value>
    /// Default 0, which assigns none. Choose a random number at each start. If a number is reused, two groups could be mistaken for one.
    /// </value>
    public long GroupIdentity { get; init; }

    /// <summary>The formats that this build supports.</summary>
    /// <value>
    /// By default, only 1.1. The caller must check that the range contains the group's format (<see cref="Membership.Configuration.Format"/>) before
    /// it starts the member and after each configuration change, and must stop the member if it does not.
    /// </value>
    public LogFormatRange Formats { get; init; } = LogFormatRange.First;

    /// <summary>
    /// Whether this member, as the leader, automatically raises the group's format once every member supports a newer format
    /// (<see cref="RaftCore.PeersSpeak"/>). The leader does not wait for initial members that have never responded and are not connected.
    /// </summary>
    /// <value>Default true. If false, the format changes only through <see cref="RaftCore.RaiseFormat"/>, so an upgrade can be rolled back.</value>
    public bool RaisesFormat { get; init; } = true;

    /// <summary>The bound on entry bytes in one message.</summary>
    /// <value>
    /// Bytes; default 1 MiB; at least 1. One entry always fits. Too small: per-message cost dominates; too large: long head-of-line
    /// waits.
    /// </value>
    public int MessageBytesMax { get; init; } = 1 << 20;

    /// <summary>The limit on unacknowledged append messages per peer (thesis 10.2.2, pipelining).</summary>
    /// <value>Messages; default 256; at least 1. Too small: throughput bound by round trips; too large: memory at a slow peer.</value>
    public int InflightMessagesMax { get; init; } = 256;

    /// <summary>The limit on unacknowledged entry bytes per peer.</summary>
    /// <value>Bytes; default 16 MiB; at least 1. One message always fits. The trade-off is the same as for <see cref="InflightMessagesMax"/>.</value>
    public long InflightBytesMax { get; init; } = 16L << 20;

    /// <summary>
    /// The limit on a leader's uncommitted entry bytes. At the limit, proposals are rejected with <see cref="ProposeStatus.Busy"/>.
    /// </summary>
    /// <value>
    /// Bytes; default 64 MiB; at least 1. One batch is always accepted if all entries are committed. A large value lets memory grow while there is no
    /// quorum.
    /// </value>
    public long UncommittedBytesMax { get; init; } = 64L << 20;

    /// <summary>
    /// Decides from its payload whether a leader appends a proposal that another member has forwarded. If not, the proposal is rejected with
    /// <see cref="ProposeStatus.Busy"/>. Use it for a condition that a lagging member cannot check. It must not block or change the core.
    /// </summary>
    /// <value>Default null, which admits every proposal.</value>
    public Func<ReadOnlyMemory<byte>, bool>? AdmitsForwardedProposal { get; init; }

    /// <summary>
    /// Decides whether a leader offers a snapshot to a member that needs entry 1, although the log still has that entry. Use it if the state machine
    /// was not empty before entry 1. It is not called for a witness, and must not block or change the core.
    /// </summary>
    /// <value>Default null, which sends the log.</value>
    public Func<NodeId, bool>? NeedsInitialSnapshot { get; init; }

    /// <summary>
    /// Decides whether this member may campaign under a configuration that records no disk for it. It must not block or change the core.
    /// </summary>
    /// <value>Default null, which allows it, as the initial members of a new group need.</value>
    /// <remarks>
    /// Return false on a member that has joined with an empty disk, also after a restart. The oldest entries and snapshots may list its ID as an
    /// initial voter, so it could otherwise lead a second group while it catches up.
    /// </remarks>
    public Func<Membership.Configuration, bool>? MayCampaignUnrecorded { get; init; }

    /// <summary>
    /// Decides whether this member may campaign and become the leader. It still votes and acknowledges entries, and a leader does not step down.
    /// It must not block or change the core. <see cref="RaftCore"/> lists what it may read.
    /// </summary>
    /// <value>Default null, which allows it.</value>
    /// <remarks>Return false on a member whose log or state lacks commands, such as a witness that was removed and added as a full member.</remarks>
    public Func<bool>? MayLead { get; init; }

    /// <summary>The bound on one proposal's payload.</summary>
    /// <value>Bytes; default 16 MiB; at least 1; larger ones are <see cref="ProposeStatus.TooLarge"/>.</value>
    public int EntryBytesMax { get; init; } = 16 << 20;

    /// <summary>The bound on entry bytes handed out for applying and not reported applied.</summary>
    /// <value>
    /// Bytes; default 8 MiB; at least 1. One entry always fits. A small value leaves the state machine idle, and a large value costs memory. Entries
    /// that wait to be committed or applied may use this much memory in addition to <see cref="EntryWindowBytes"/>. The rest are read back from the
    /// log when needed.
    /// </value>
    public long ApplyBytesMax { get; init; } = 8L << 20;

    /// <summary>Entry bytes kept in memory after they were handed out for applying, to serve followers without reading the log.</summary>
    /// <value>Bytes; default 32 MiB; at least 0. If it is too small, slightly lagging followers cause disk reads.</value>
    public long EntryWindowBytes { get; init; } = 32L << 20;

    /// <summary>The number of ticks without a progress report after which the leader restarts a snapshot transfer.</summary>
    /// <value>
    /// Ticks; default 100; at least 1. If it is too small, members with slow disks get a second offer. If it is too large, a lost report delays the
    /// member.
    /// </value>
    public int SnapshotTicks { get; init; } = 100;

    /// <summary>The limit on reads that wait for confirmation. At the limit, reads are rejected with <see cref="ReadStatus.Busy"/>.</summary>
    /// <value>Reads; default 65,536; at least 1.</value>
    public int PendingReadsMax { get; init; } = 65_536;

    /// <summary>
    /// The limit on forwarded proposals that wait for a response. At the limit, proposals are rejected with <see cref="ProposeStatus.Busy"/>.
    /// </summary>
    /// <value>Proposals; default 65,536; at least 1.</value>
    public int ForwardedProposalsMax { get; init; } = 65_536;

    /// <summary>How far ahead of this member's term a message may be before it is refused as damaged.</summary>
    /// <value>Terms; default 2^40; at least 1. Too small: a member that was away for long is locked out.</value>
    public long TermLeapMax { get; init; } = 1L << 40;

    /// <summary>
    /// Whether to check the whole in-memory log and its related state before each <see cref="Ready"/> is returned. The audit checks consistency, and
    /// that no committed entry or payload has changed. A violation faults the member (<see cref="CoreFaulted"/>) before it produces any output.
    /// Constant-time checks are always on.
    /// </summary>
    /// <value>
    /// The default is the <see cref="AppContext"/> switch <c>RaftKv.Audit</c>, which is off unless the host sets it. The audit costs time
    /// proportional to <see cref="EntryWindowBytes"/> for each Ready, so use it for tests and debugging, not in production.
    /// </value>
    public bool Audit { get; init; } = AppContext.TryGetSwitch("RaftKv.Audit", out bool isOn) && isOn;

    /// <summary>
    /// Whether followers may commit their own writes (<c>DurabilityReporter</c>). It is not public, because the format numbers of an
    /// application's own loop do not show whether its peers can read a <c>DurabilityReport</c>.
    /// </summary>
    internal bool CommitsOnFollowers { get; init; }

    /// <summary>The memory limits that apply until <see cref="RaftCore.Limit"/> is called.</summary>
    public EntryLimits EntryLimits => new(EntryWindowBytes, ApplyBytesMax, UnwrittenBytes: long.MaxValue);

    /// <summary>Checks that every option is within its range.</summary>
    /// <exception cref="ArgumentOutOfRangeException">An option is out of its range.</exception>
    public void Validate()
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(Self.Value, nameof(Self));
        ArgumentOutOfRangeException.ThrowIfNegative(Group.Value, nameof(Group));
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(HeartbeatTicks);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(ElectionTicks, HeartbeatTicks);
        ArgumentOutOfRangeException.ThrowIfNegative(ElectionDelayTicks);
        ArgumentOutOfRangeException.ThrowIfNegative(QuiesceTicks);
        ArgumentOutOfRangeException.ThrowIfNegative(LeaseDriftTicks);
        ArgumentOutOfRangeException.ThrowIfNotEqual(Formats.IsValid, true, nameof(Formats));
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(MessageBytesMax);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(InflightMessagesMax);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(InflightBytesMax);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(UncommittedBytesMax);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(EntryBytesMax);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(ApplyBytesMax);
        ArgumentOutOfRangeException.ThrowIfNegative(EntryWindowBytes);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(SnapshotTicks);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(PendingReadsMax);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(ForwardedProposalsMax);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(TermLeapMax);
    }
}
