using RaftKv.Raft.Membership;

namespace RaftKv.Raft.Tests.Traces;

/// <summary>The arguments of the "nodes" command: the group's members and their options.</summary>
internal sealed class TraceSettings(TraceArguments arguments)
{
    public bool LeaseReads => arguments.Is("leases", false);

    public bool Incarnations => arguments.Is("incarnations", false);

    /// <summary>Whether Readys are returned to their cores after use.</summary>
    public bool HandsBack => arguments.Is("handback", true);

    /// <summary>Whether members begin with the first format, and each start of one after that is an upgrade.</summary>
    public bool Upgrades => arguments.Is("upgrades", false);

    /// <summary>Whether members report their supported formats to each other.</summary>
    public bool Speaks => Upgrades || Library > 1;

    /// <summary>Whether writes wait for the command "persist".</summary>
    public bool SlowDisks => arguments.Named("disks") == "slow";

    /// <summary>Whether applying waits for the "apply" command, and log reads wait for "logread".</summary>
    public bool SlowMachines => arguments.Named("machines") == "slow";

    /// <summary>The seed for the election timeouts.</summary>
    public ulong Seed => (ulong)arguments.Number("seed", 1);

    public Configuration Bootstrap()
    {
        string voters = string.Join(' ', Enumerable.Range(1, arguments.Count(0)));
        string witnesses = arguments.Named("witness") is { } witness ? $" witnesses=({witness})" : "";
        return Configuration.Parse($"voters=({voters}){witnesses}");
    }

    public RaftOptions OptionsOf(NodeId id, long run, long incarnation) => new()
    {
        Self = id,
        Session = run,
        Incarnation = incarnation,
        // The last two digits count the disks that the member has lost.
        MayCampaignUnrecorded = incarnation % 100 != 0 && arguments.Is("joiners", false) ? static _ => false : null,
        Formats = new LogFormatRange(LogFormat.First, Upgrades ? NewestOf(run) : new LogFormat(Library, 1)),
        GroupIdentity = arguments.Is("identities", false) ? 1000 * id.Value + run : 0,
        RaisesFormat = arguments.Is("raises", true),
        HeartbeatTicks = arguments.Number("heartbeat", 1),
        PreVote = arguments.Is("prevote", true),
        CheckQuorum = arguments.Is("checkquorum", true),
        LeaseReads = LeaseReads,
        CommitsOnFollowers = arguments.Is("reports", false),
        LeaseDriftTicks = arguments.Number("drift", 2),
        QuiesceTicks = arguments.Number("quiesce", 0),
        ElectionDelayTicks = arguments.Named("delayed") == id.ToString() ? 20 : 0,
        EntryWindowBytes = arguments.Number("window", 1 << 20),
        MessageBytesMax = arguments.Number("message", 1 << 20),
        InflightMessagesMax = arguments.Number("inflight", 256),
        InflightBytesMax = arguments.Number("bytes", 1 << 20),
        UncommittedBytesMax = arguments.Number("uncommitted", 1 << 20),
        ForwardedProposalsMax = arguments.Number("forwarded", 1 << 10),
        ApplyBytesMax = arguments.Number("page", 1 << 20),
        Audit = arguments.Is("audit", true),
        PendingReadsMax = arguments.Number("reads", 1 << 10),
    };

    private int Library => arguments.Number("library", 1);

    // Returns 1.1, 1.2, 2.2, 2.3 and so on, raising the state machine's and the library's number in turn.
    private static LogFormat NewestOf(long run) => new(1 + (int)run / 2, 1 + (int)(run + 1) / 2);
}
