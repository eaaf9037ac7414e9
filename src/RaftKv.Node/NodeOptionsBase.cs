namespace RaftKv.Node;

/// <summary>The settings of a member that runs your own state machine, with or without a .NET host.</summary>
public abstract class NodeOptionsBase : MemberOptionsBase
{
    private protected NodeOptionsBase()
    {
    }

    /// <summary>How many ticks without a heartbeat make this node start an election (Raft 5.2).</summary>
    /// <value>Ticks; default 10. It must exceed <see cref="HeartbeatTicks"/>, usually by a factor of ten.</value>
    /// <remarks>
    /// The actual timeout is random, so that split votes resolve. It is up to 1.5 times this value while the node has a leader, and up to twice this
    /// value at the start and after a failed election. With two followers, the median time to the first election is 1.15 times this value. The spread
    /// should be at least ten times the network latency (Raft thesis 9).
    /// </remarks>
    public int ElectionTicks { get; set; } = 10;

    /// <summary>Ticks between a leader's heartbeats (Raft 5.2).</summary>
    /// <value>Ticks; default 1.</value>
    [Setting(Min = 1)]
    public int HeartbeatTicks { get; set; } = 1;

    /// <summary>
    /// Idle ticks after which a leader quiesces its group: heartbeats and elections stop until the next request. Use this on hosts with many idle
    /// groups.
    /// </summary>
    /// <value>Ticks; default 0, which never quiesces; at least 0. Ten times <see cref="ElectionTicks"/> is usual.</value>
    /// <remarks>
    /// A quiesced group does not notice that its leader is unreachable, so the next request triggers the election. Too small: a group with little
    /// work keeps quiescing and waking. Too large: idle groups keep sending heartbeats.
    /// </remarks>
    [Setting(Min = 0)]
    public int QuiesceTicks { get; set; }

    /// <summary>The largest payload of one proposal.</summary>
    /// <value>Bytes; default 1.5 MiB; 1 to 64 MiB. Larger ones fail with <see cref="RaftKvError.TooLarge"/>.</value>
    [Setting(Min = 1, Max = Command.ConfigurablePayloadBytesMax)]
    public int PayloadBytesMax { get; set; } = PayloadBytesMaxDefault;

    /// <summary>How many proposals may wait on this node for their results.</summary>
    /// <value>Default 65,536. Further proposals fail immediately with <see cref="RaftKvError.Busy"/>.</value>
    /// <remarks>
    /// The node sends only as many as the cluster completes quickly. The others wait in order, and count toward this limit. One that can no longer
    /// finish within <see cref="MemberOptionsBase.RequestTimeout"/> fails with <see cref="RaftKvError.Busy"/>, and is never sent.
    /// </remarks>
    [Setting(Min = 1)]
    public int PendingProposalsMax { get; set; } = 65_536;

    /// <summary>How many reads may wait on this node for their confirmation.</summary>
    /// <value>Default 65,536. Further reads fail immediately with <see cref="RaftKvError.Busy"/>.</value>
    [Setting(Min = 1)]
    public int PendingReadsMax { get; set; } = 65_536;

    /// <summary>The minimum rate at which log entries may be read for lagging members, across all groups.</summary>
    /// <value>Bytes per second; default 32 MiB; 0 for no limit.</value>
    /// <remarks>
    /// Eight times the rate of live writes is allowed too, so a lagging member always catches up. Too small: members lag for longer. Too large: live
    /// writes slow down while a member catches up.
    /// </remarks>
    [Setting(Min = 0)]
    public long CatchUpBytesPerSecond { get; set; } = 32L * 1024 * 1024;

    /// <summary>The oldest command format that this build's state machines can read.</summary>
    /// <value>
    /// 1 to 65,535; default 1. A new cluster uses this format until a newer one is active. A member that must apply commands of an older format stops
    /// with <see cref="RaftKvError.FormatNotSpoken"/>.
    /// </value>
    public int FormatMin { get; set; } = 1;

    /// <summary>The newest command format that this build's state machines can read. They write it once it is active.</summary>
    /// <value>1 to 65,535; default 1; at least <see cref="FormatMin"/>.</value>
    /// <remarks>
    /// For rolling upgrades, increase this when the encoding or effect of commands, or the snapshot format, changes. Once all members support a newer
    /// format, the leader activates it with a log entry. <see cref="RaftNodeStatus.ActiveFormat"/> then reports that it may be proposed, and
    /// <see cref="Command.Format"/> reports the format that was active for each command. A build that does not support the active format stops, or is
    /// rejected, with <see cref="RaftKvError.FormatNotSpoken"/>.
    /// </remarks>
    public int FormatMax { get; set; } = 1;
}
