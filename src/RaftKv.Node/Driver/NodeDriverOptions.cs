using RaftKv.Node.Driver.Membership;
using RaftKv.Node.Driver.Requests;
using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>The configuration of a node's driver.</summary>
internal sealed class NodeDriverOptions
{
    internal const long ReleaseEntriesMinDefault = 4096;

    /// <summary>This member's ID.</summary>
    public required NodeId Self { get; init; }

    /// <inheritdoc cref="Start.NewStoreChecks.DiffersBetweenMembers"/>
    public bool AwaitsAllObjections { get; init; }

    /// <inheritdoc cref="Start.NewStoreChecks.RestoresBackup"/>
    public bool IgnoresOthersObjections { get; init; }

    /// <summary>The group. Must match the core's.</summary>
    /// <value>Default 0.</value>
    public GroupId Group { get; init; }

    /// <summary>This member's incarnation, which identifies its disk.</summary>
    /// <value>Default 0, for none. Must match the core's.</value>
    public long Incarnation { get; init; }

    /// <summary>
    /// The entry of the last committed configuration found at startup that includes this member, or null if it has not been admitted yet. See
    /// <see cref="Persistence.EntryStore.AdmittedAt(NodeId)"/>.
    /// </summary>
    public LogIndex? AdmittedAt { get; init; }

    /// <summary>Whether the log, although damaged, shows that this member was removed. The log is then not repaired.</summary>
    /// <value>Default false; see <see cref="Persistence.EntryRepair.IsRemoved"/>.</value>
    public bool IsRemoved { get; init; }

    /// <summary>The target number of voters for automatic membership. In that mode a removed member keeps running and is added again.</summary>
    /// <value>Default 0, for manual membership.</value>
    public int Voters { get; init; }

    /// <inheritdoc cref="MemberOptionsBase.Zone"/>
    public string? Zone { get; init; }

    /// <summary>Identifies this run of the member. Must match the core's.</summary>
    public required long Session { get; init; }

    /// <summary>The damage found in the log. The driver repairs it first; see <see cref="NodeDriver.IsMended"/>.</summary>
    /// <value>Default: no damage.</value>
    public Persistence.GroupDamage Damage { get; init; } = Persistence.GroupDamage.None;

    /// <summary>Whether the state machine's state is untrusted. The driver rebuilds it first; see <see cref="NodeDriver.IsMended"/>.</summary>
    /// <value>Default false; see <see cref="Persistence.StateReplacement.IsDistrusted"/>.</value>
    public bool IsDistrusted { get; init; }

    /// <summary>The number of rebuilds since the whole state last matched the majority's.</summary>
    /// <value>Default 0; see <see cref="Persistence.StateReplacement.Rebuilds"/>.</value>
    public int Rebuilds { get; init; }

    /// <summary>Ticks between the comparisons of two slices of the state.</summary>
    /// <value>Ticks; default 0, which disables comparison.</value>
    public int AttestationTicks { get; init; }

    /// <summary>Ticks without a message from a leader before a member starts an election. Must match the core's.</summary>
    /// <value>Ticks; default 10.</value>
    public int ElectionTicks { get; init; } = 10;

    /// <summary>Ticks before a request times out.</summary>
    /// <value>Ticks; default 50; at least 1.</value>
    public int RequestTicks { get; init; } = 50;

    /// <summary>With <see cref="Voters"/>, ticks without a response after which a voter is replaced.</summary>
    /// <value>Ticks; default 100.</value>
    public long ReplaceVoterTicks { get; init; } = 100;

    /// <summary>With <see cref="Voters"/>, ticks without a response after which a non-voter is removed.</summary>
    /// <value>Ticks; default 1,200.</value>
    public long RemoveMemberTicks { get; init; } = 1200;

    /// <summary>Ticks between a leader's heartbeats. Must match the core's.</summary>
    /// <value>Ticks; default 1.</value>
    public int HeartbeatTicks { get; init; } = 1;

    /// <summary>How many ticks a stop waits for requests in flight and for a new leader.</summary>
    /// <value>Ticks; default 50; 0 stops at once.</value>
    public int StopTicks { get; init; } = 50;

    /// <summary>The last command that was durable in the state machine at startup.</summary>
    public LogPosition MachineDurable { get; init; }

    /// <summary>Whether the state machine can send snapshots to other members (<see cref="ISnapshotMachine"/>).</summary>
    /// <value>Default false: the log is kept for as long as any member lacks it.</value>
    public bool GivesState { get; init; }

    /// <summary>How much log is retained for lagging members that could be sent a snapshot instead.</summary>
    /// <value>Bytes of entries; default 256 MiB; 0 keeps none.</value>
    public long LogBytesKeptMax { get; init; } = 256L * 1024 * 1024;

    /// <summary>The minimum number of entries to release at a time, so that the log is not truncated entry by entry.</summary>
    /// <value>Entries; default 4,096; at least 1. Fewer are released if they total several megabytes.</value>
    public long ReleaseEntriesMin { get; init; } = ReleaseEntriesMinDefault;

    /// <summary>How much log is kept for other members while <see cref="IDriverHost.ShouldKeepLessLog"/>, in bytes.</summary>
    public long ReducedLogBytesKeptMax { get; init; } = long.MaxValue;

    /// <summary>The process that runs the driver.</summary>
    public required IDriverHost Host { get; init; }

    /// <summary>Whether the member's settings give it no way to connect to other members.</summary>
    public bool IsStandalone { get; init; }

    /// <summary>Whether other groups share the member's directory and connections, so that advice must not harm them.</summary>
    public bool SharesHost { get; init; }

    /// <summary>Whether the host had forgotten the group when the driver was created. Only a leader can then make it a member again.</summary>
    public bool WasForgotten { get; init; }

    /// <summary>Whether the member may start a <see cref="StartupElectionTrigger"/>. The core must use pre-vote.</summary>
    public bool CampaignsAtStartup { get; init; }

    /// <summary>The number at the end of the host name, as in the pods of a StatefulSet, or null. Low ordinals are preferred as voters.</summary>
    public int? PodOrdinal { get; init; }

    /// <inheritdoc cref="IStoreIntegrity.NextSliceStart"/>
    public ReadOnlyMemory<byte> FirstSliceStart { get; init; }

    /// <summary>Null if the driver does not measure its links.</summary>
    public Links.LinkMonitor? Links { get; init; }

    /// <summary>Null if the driver does not check for a split brain.</summary>
    public ISplitBrainRecords? SplitBrain { get; init; }

    /// <summary>Null if the driver does not look for missing commands.</summary>
    public Persistence.DataGapTracker? DataGap { get; init; }

    /// <summary>Null if the driver erases nothing on a witness.</summary>
    public IWitnessDataEraser? WitnessEraser { get; init; }

    /// <summary>The clock for <see cref="ReadOverlapPolicy"/>, which measures times far below a tick.</summary>
    public TimeProvider? Time { get; init; }

    /// <summary>Appends the known outages to the error of a request that found no leader.</summary>
    public string AppendOutageDescription(string message) => Host.DescribeOutages() is { Length: > 0 } outages ? $"{message} {outages}" : message;
}
