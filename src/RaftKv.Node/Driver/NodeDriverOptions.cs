using System.ComponentModel;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>What a driver needs to know of its node.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class NodeDriverOptions
{
    internal const long ReleaseEntriesMinDefault = 4096;

    /// <summary>This member.</summary>
    public required NodeId Self { get; init; }

    /// <summary>The group; the same as the core's.</summary>
    /// <value>Default 0.</value>
    public GroupId Group { get; init; }

    /// <summary>This member's disk identity.</summary>
    /// <value>Default 0: none is stated; the same as the core's.</value>
    public long Incarnation { get; init; }

    /// <summary>
    /// The entry of the last committed configuration found at start that has this member; null when there was none, because it has
    /// not been admitted yet. See <see cref="Persistence.EntryStore.AdmittedAt"/>.
    /// </summary>
    public LogIndex? AdmittedAt { get; init; }

    /// <summary>Whether a damaged log tells all the same that this member was removed; then it is not mended.</summary>
    /// <value>Default false; see <see cref="Persistence.EntryRepair.IsRemoved"/>.</value>
    public bool IsRemoved { get; init; }

    /// <summary>
    /// Hears of every configuration that takes effect, the first one included, on the driver's thread: whoever owns the transport keeps
    /// its peers by it. Must not call back into the driver.
    /// </summary>
    /// <value>Default null.</value>
    public Action<Configuration>? MembersChanged { get; init; }

    /// <summary>
    /// Hears of every configuration once it is known to be committed, the last one found at the start included, on the driver's thread. Must not
    /// call back into the driver.
    /// </summary>
    /// <value>Default null.</value>
    public Action<Configuration>? MembersCommitted { get; init; }

    /// <summary>Says in sentences which members cannot be reached and why; requests that found no leader end with it.</summary>
    /// <value>Default null: nothing is known of that.</value>
    public Func<string>? Outages { get; init; }

    /// <summary>Gives the members that have said in a handshake, since the last call, that they have the group.</summary>
    internal Func<IReadOnlyCollection<NodeId>>? TakeHolders { get; init; }

    /// <summary>Tells whether a process accepts connections at a member's address, and has not said yet whether it has the group.</summary>
    internal Func<NodeId, bool>? IsResponseDue { get; init; }

    /// <summary>How many members are to vote where membership is automatic. There a member that was removed goes on, and is added again.</summary>
    /// <value>Default 0: members are changed by hand.</value>
    public int Voters { get; init; }

    /// <inheritdoc cref="RaftNodeOptions.Zone"/>
    public string? Zone { get; init; }

    /// <summary>The number at the end of the host's name, as the pods of a StatefulSet have one; null for none. Votes prefer low ones.</summary>
    internal int? Ordinal { get; init; }

    /// <summary>This run of the member; the same as the core's.</summary>
    public required long Session { get; init; }

    /// <summary>What damage took from the log; the driver has it mended first, see <see cref="NodeDriver.IsMended"/>.</summary>
    /// <value>Default nothing.</value>
    public Persistence.GroupDamage Damage { get; init; } = Persistence.GroupDamage.None;

    /// <summary>Whether the machine's state is not to be trusted; the driver has it rebuilt first, see <see cref="NodeDriver.IsMended"/>.</summary>
    /// <value>Default false; see <see cref="Persistence.StateReplacement.IsDistrusted"/>.</value>
    public bool IsDistrusted { get; init; }

    /// <summary>How often the machine's state was rebuilt since the whole of it was last found sound.</summary>
    /// <value>Default 0; see <see cref="Persistence.StateReplacement.Rebuilds"/>.</value>
    public int Rebuilds { get; init; }

    /// <summary>Ticks between two slices of the state that a leader has the members compare.</summary>
    /// <value>Ticks; default 0: none are compared.</value>
    public int AttestationTicks { get; init; }

    /// <summary>Ticks without word from a leader before a member campaigns; the same as the core's.</summary>
    /// <value>Ticks; default 10.</value>
    public int ElectionTicks { get; init; } = 10;

    /// <summary>Ticks before a request is given up.</summary>
    /// <value>Ticks; default 50; at least 1.</value>
    public int RequestTicks { get; init; } = 50;

    /// <summary>With <see cref="Voters"/>, ticks of silence after which a voter is replaced.</summary>
    /// <value>Ticks; default 100.</value>
    public long ReplaceVoterTicks { get; init; } = 100;

    /// <summary>With <see cref="Voters"/>, ticks of silence after which a member without a vote is removed.</summary>
    /// <value>Ticks; default 1,200.</value>
    public long RemoveMemberTicks { get; init; } = 1200;

    /// <summary>Ticks between a leader's heartbeats; the same as the core's.</summary>
    /// <value>Ticks; default 1.</value>
    public int HeartbeatTicks { get; init; } = 1;

    /// <summary>Ticks before a stop no longer waits for requests under way and for another leader.</summary>
    /// <value>Ticks; default 50; 0 stops at once.</value>
    public int StopTicks { get; init; } = 50;

    /// <summary>The last command the machine held durably at start.</summary>
    public LogPosition MachineDurable { get; init; }

    /// <summary>Whether the machine gives its state to other members (<see cref="ISnapshotMachine"/>).</summary>
    /// <value>Default false: the log is kept for as long as any member lacks it.</value>
    public bool GivesState { get; init; }

    /// <summary>How much log is kept for members that lag, if they can be given state instead.</summary>
    /// <value>Bytes of entries; default 256 MiB; 0 keeps none.</value>
    public long LogBytesKeptMax { get; init; } = 256L * 1024 * 1024;

    /// <summary>How many entries at least are given up at a time, so that the log is not cut by single entries.</summary>
    /// <value>Entries; default 4,096; at least 1. Fewer go when they have some megabytes together.</value>
    public long ReleaseEntriesMin { get; init; } = ReleaseEntriesMinDefault;

    /// <summary>Whether the disk has little room left: then the log is given up as soon as that is safe.</summary>
    internal Func<bool>? IsShortOfRoom { get; init; }

    /// <summary>Whether the log's disk will soon be short of space. Only <see cref="LogBytesKeptWhenLow"/> are then kept for other members.</summary>
    internal Func<bool>? IsLowOnSpace { get; init; }

    /// <summary>How much log is kept for other members while <see cref="IsLowOnSpace"/>, in bytes.</summary>
    internal long LogBytesKeptWhenLow { get; init; } = long.MaxValue;

    /// <inheritdoc cref="IDamageAwareMachine.Damage"/>
    internal Func<Storage.StorageCorruptException?>? StateDamage { get; init; }

    /// <summary>Whether <see cref="StateDamage"/> has failed a batch, so that nothing is applied until the state is replaced.</summary>
    internal Func<bool>? IsApplyHalted { get; init; }

    /// <summary>What is said to whom no leader was found for.</summary>
    internal string WithOutages(string sentence) => Outages?.Invoke() is { Length: > 0 } outages ? $"{sentence} {outages}" : sentence;
}
