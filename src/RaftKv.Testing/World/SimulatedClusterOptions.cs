using Microsoft.Extensions.Logging;
using RaftKv.Backups;
using RaftKv.Node;
using RaftKv.Node.Driver;
using RaftKv.Node.Limits;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Testing.World;

/// <summary>How a simulated cluster is set up.</summary>
internal sealed class SimulatedClusterOptions
{
    private static readonly RaftNodeOptions NodeDefaults = new();

    /// <summary>The seed for all random choices.</summary>
    public required ulong Seed { get; init; }

    /// <summary>Opens a member's machine in its directory <c>store</c>; called at every start of a member.</summary>
    public required Func<NodeId, IStorageDirectory, IStateMachine> OpenMachine { get; init; }

    /// <summary>How many members vote.</summary>
    /// <value>Default 3; at least 1.</value>
    public int Members { get; init; } = 3;

    /// <inheritdoc cref="Node.Driver.NodeDriverOptions.Voters"/>
    public int Voters { get; init; }

    /// <summary>The length of a Raft tick.</summary>
    /// <value>Microseconds; default 100,000. Each member's clock runs up to 2 % fast or slow.</value>
    public long TickMicros { get; init; } = 100_000;

    /// <summary>With <see cref="Voters"/>, the zone of each member.</summary>
    /// <value>Default null, for no zones.</value>
    public Func<NodeId, string?>? ZoneOf { get; init; }

    /// <summary>The request timeout for proposals and reads, in ticks.</summary>
    /// <value>Ticks; default 50.</value>
    public int RequestTicks { get; init; } = 50;

    /// <summary>The longest time a write of the log takes.</summary>
    /// <value>Microseconds; default 2,000.</value>
    public long DiskMicrosMax { get; init; } = 2_000;

    /// <summary>The size of a log segment.</summary>
    /// <value>Bytes; default and minimum 64 KiB, so that short runs switch segments.</value>
    public long SegmentBytes { get; init; } = 64 * 1024;

    /// <summary>The minimum number of log entries that are released at a time.</summary>
    /// <value>Entries; default 32, so that short runs release some.</value>
    public long ReleaseEntriesMin { get; init; } = 32;

    /// <summary>How much of the log is kept for lagging members, if the state machine is an <see cref="ISnapshotMachine"/>.</summary>
    /// <value>Bytes of entries; default 256 MiB.</value>
    public long LogBytesKeptMax { get; init; } = 256L * 1024 * 1024;

    /// <summary>The log formats that members support at their first start (<see cref="SimulatedNode.Formats"/>).</summary>
    /// <value>Default: only format 1.1.</value>
    public LogFormatRange Formats { get; init; } = LogFormatRange.First;

    /// <summary>Whether a leader activates a newer log format as soon as every member supports it.</summary>
    /// <value>Default true.</value>
    public bool RaisesFormat { get; init; } = true;

    /// <summary>
    /// The interval at which the members compare the next slice of their states. It requires an <see cref="IAttestedMachine"/>, and library format 2
    /// in <see cref="Formats"/>.
    /// </summary>
    /// <value>Ticks; default 0: none are compared.</value>
    public int AttestationTicks { get; init; }

    /// <summary>Entry bytes that a member keeps in memory once they are committed (<see cref="RaftOptions.EntryWindowBytes"/>).</summary>
    /// <value>Bytes; default 1 MiB, as in production. With less, more is read back from the log.</value>
    public long EntryWindowBytes { get; init; } = DefaultEntryWindowBytes;

    internal const long DefaultEntryWindowBytes = 1L << 20;

    /// <summary>How many <see cref="ExtraRaftGroupWorkload"/>s share the process of each initial member.</summary>
    internal int ExtraGroupCount { get; init; }

    /// <summary>Whether the members are hosts for a <see cref="GroupPlacementWorkload"/>.</summary>
    internal bool PlacesGroups { get; init; }

    /// <summary>With <see cref="Voters"/>, the ordinal of each member's pod.</summary>
    internal Func<NodeId, int?>? PodOrdinalOf { get; init; }

    /// <summary>If set, the members find each other by discovery, and <see cref="Members"/> is the number of initial replicas.</summary>
    internal PeersSettings? Peers { get; init; }

    /// <inheritdoc cref="MemberOptionsBase.LeaseReads"/>
    internal bool LeaseReads { get; init; }

    /// <summary>Whether two members in three keep their log in a <see cref="SimulatedLogStore"/>.</summary>
    internal bool UsesCustomLogStores { get; init; }

    /// <summary>
    /// The name of a cluster that is forced from a survivor's key-value store, or null. Its members open their directories as in production, which
    /// completes an interrupted <see cref="StoreRecovery.ForceNewCluster(IStorageDirectory, string)"/>.
    /// </summary>
    internal string? ForcedClusterId { get; init; }

    /// <summary>If set, the entry bytes in one message, so that a short log takes several messages too.</summary>
    internal int? MessageBytesMax { get; init; }

    /// <summary>Receives the members' log messages.</summary>
    internal ILoggerFactory? LoggerFactory { get; init; }

    /// <summary>Whether the log prepares its next segment early, as in production. Otherwise it finds a full disk only when a write fails.</summary>
    internal bool HasLogReserve { get; init; }

    /// <summary>The application's code that throws, or null if the scenario has none.</summary>
    internal ApplicationFaults? ApplicationFaults { get; init; }

    /// <inheritdoc cref="Node.Start.NewStoreChecks"/>
    internal Node.Start.NewStoreChecks NewStoreChecks { get; init; } = new();

    /// <summary>Returns a member's own checks, which replace <see cref="NewStoreChecks"/>.</summary>
    internal Func<NodeId, Node.Start.NewStoreChecks>? NewStoreChecksOf { get; init; }

    /// <summary>The options of a member's process. Timeouts that this class does not set have their default number of ticks.</summary>
    internal RaftNodeOptions CreateNodeOptions(
        SimulatedNode node, bool isInitialMember, TimeProvider scheduler, INodeTestHooks? testHooks, Func<TransportSetup, ITransport>? openTransport,
        Func<string, ILogStore>? openLog = null)
    {
        TimeSpan tickInterval = TimeSpan.FromMicroseconds(TickMicros);
        TimeSpan ScaleToTickInterval(TimeSpan defaultValue) => tickInterval * (defaultValue / NodeDefaults.TickInterval);
        return new RaftNodeOptions
        {
            NodeId = node.Id,
            ClusterId = ForcedClusterId ?? NodeDefaults.ClusterId,
            StoreRecovery = ForcedClusterId is null ? null : ForcedClusterStore.CreateNodeOptions(new()).StoreRecovery,
            Storage = node.Disk.Root,
            LogDirectory = node.LogDirectory,
            NewStoreChecks = NewStoreChecksOf?.Invoke(node.Id) ?? NewStoreChecks,
            Members = Enumerable.Range(1, isInitialMember && Peers is null ? Members : 0).Select(static id => new NodeId(id))
                .ToDictionary(static id => id, SimulatedCluster.AddressOf),
            JoinsExisting = !isInitialMember && Peers is null,
            Peers = Peers is null ? null : string.Join(',', Enumerable.Range(1, Peers.IsListed ? Members : 1).Select(static id => $"node{id}:7001")),
            Voters = Peers?.Voters ?? NodeDefaults.Voters,
            LeaseReads = LeaseReads,
            AutomaticVoterCount = Voters,
            Zone = node.Zone ?? ZoneOf?.Invoke(node.Id),
            PodOrdinal = Peers?.OrdinalOf(node.Id) ?? PodOrdinalOf?.Invoke(node.Id),
            SupportedLogFormats = node.ProcessSupportedFormats,
            ActivatesFormats = RaisesFormat,
            TickInterval = tickInterval,
            RequestTimeout = tickInterval * RequestTicks,
            AttestationInterval = tickInterval * AttestationTicks,
            StopTimeout = ScaleToTickInterval(NodeDefaults.StopTimeout),
            ReplaceVoterAfter = Peers is null ? ScaleToTickInterval(NodeDefaults.ReplaceVoterAfter) : tickInterval * PeersSettings.ReplaceTicks,
            RemoveMemberAfter = Peers is null ? ScaleToTickInterval(NodeDefaults.RemoveMemberAfter) : tickInterval * PeersSettings.RemoveTicks,
            PayloadBytesMax = Command.ConfigurablePayloadBytesMax,
            MemoryBytesMax = MemoryBudget.MinimumBytes(Command.ConfigurablePayloadBytesMax, peerCount: 0),
            LogBytesKeptMax = LogBytesKeptMax,
            LogSegmentBytes = Math.Max(SegmentBytes, RaftNodeOptions.LogSegmentBytesMin),
            ReleaseEntriesMin = ReleaseEntriesMin,
            TimeProvider = scheduler,
            OpenTransport = openTransport,
            OpenLog = openLog,
            TestHooks = testHooks,
            LoggerFactory = LoggerFactory ?? ApplicationFaults,
        };
    }

    // As in production, a log that is recreated at a later start gets a different identity.
    internal WalOptions WalOptionsFor(NodeId member, long bootNumber) => new()
    {
        SegmentBytes = SegmentBytes,
        Identity = (bootNumber << 32) | member.Value,
        PreparesAhead = HasLogReserve,
        PreparesSegmentsInline = HasLogReserve,
        KeepWhatFollowsDamage = true,
    };
}
