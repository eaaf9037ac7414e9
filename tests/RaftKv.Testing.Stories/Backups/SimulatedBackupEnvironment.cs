using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Backups;

/// <summary>
/// The backup environment of a simulated cluster: the target, the members' wall clocks, and the ledger of the states that the cluster really had.
/// </summary>
internal sealed class SimulatedBackupEnvironment
{
    public const int FullBackupsKept = 2;

    public static readonly TimeSpan BackupInterval = TimeSpan.FromMilliseconds(250);
    public static readonly TimeSpan FullBackupInterval = TimeSpan.FromSeconds(3);

    private readonly DateTimeOffset _startTime;
    private readonly SplittableRandom _random;

    public SimulatedBackupEnvironment(SimulatedCluster cluster, SimulatedBackupTarget target, ExpectedStateLedger ledger, DateTimeOffset start)
    {
        (Cluster, Target, Ledger, _startTime, _random) = (cluster, target, ledger, start, cluster.Random.Fork("backups"));
        cluster.InvariantChecker.OnCommitted = ledger.AddCommittedCommand;
    }

    public SimulatedCluster Cluster { get; }

    public SimulatedBackupTarget Target { get; }

    public ExpectedStateLedger Ledger { get; }

    /// <summary>The true time of day.</summary>
    public DateTimeOffset TrueWallTime => _startTime.AddMicroseconds(Cluster.NowMicros);

    /// <summary>The error of each member's wall clock.</summary>
    public SortedDictionary<NodeId, TimeSpan> WallClockOffsets { get; } = [];

    public Func<SimulatedNode, bool> IsNodeStateTrusted { get; init; } = static _ => true;

    public bool IsClockCorrect(SimulatedNode node) => WallClockOffsets.GetValueOrDefault(node.Id) == TimeSpan.Zero;

    /// <summary>The options for a member's current process.</summary>
    public BackupOptions CreateBackupOptions(SimulatedNode node) => new()
    {
        Target = new SimulatedBackupConnection(this, node, _random),
        Interval = BackupInterval,
        FullInterval = FullBackupInterval,
        Keep = FullBackupsKept,
        Timeout = TimeSpan.FromSeconds(1),
    };

    /// <summary>The clock of a member's current process.</summary>
    public TimeProvider CreateClock(SimulatedNode node) => new SkewedWallClock(this, node.Id, node.Requests!.Time);

    private sealed class SkewedWallClock(SimulatedBackupEnvironment environment, NodeId member, TimeProvider processClock) : TimeProvider
    {
        public override long TimestampFrequency => processClock.TimestampFrequency;

        public override long GetTimestamp() => processClock.GetTimestamp();

        public override DateTimeOffset GetUtcNow() => environment.TrueWallTime + environment.WallClockOffsets.GetValueOrDefault(member);

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            processClock.CreateTimer(callback, state, dueTime, period);
    }
}
