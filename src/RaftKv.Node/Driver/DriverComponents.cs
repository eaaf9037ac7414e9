using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>
/// The parts of a driver, one for each job and folder. They submit work through the <see cref="DriverContext"/> and return results to their caller.
/// Events pass from one part to another only through the driver's top-level classes, because only those see all parts.
/// </summary>
internal sealed class DriverComponents(DriverContext context, RaftStatus initialStatus)
{
    /// <summary>The group's members and its log format.</summary>
    public MembershipManager Membership { get; } = new(context, initialStatus);

    /// <summary>The first election after the start.</summary>
    public StartupElectionTrigger StartupElection { get; } = new(context, context.Core.Term);

    /// <summary>Log retention and snapshots.</summary>
    public SnapshotAndRetentionCoordinator SnapshotCoordinator { get; } = new(context, initialStatus);

    /// <summary>Comparison of the members' states.</summary>
    public StateDivergenceDetector DivergenceDetector { get; } = new(context, initialStatus.Configuration);

    /// <summary>Pending requests.</summary>
    public PendingNodeRequests Requests { get; } = new(context);

    /// <summary>Health reporting and automatic membership.</summary>
    public MemberAutopilot Autopilot => field ??= new MemberAutopilot(context, Requests.LeadershipTransfers, Membership, Warnings);

    /// <summary>Warnings about a missing leader and a degraded cluster.</summary>
    public AvailabilityWarningTracker Warnings { get; } = new(context);

    /// <summary>Keeps this member running while other members that shut down need it for their quorum.</summary>
    public ClusterShutdownCoordinator ShutdownCoordinator => field ??= new ClusterShutdownCoordinator(context, Membership, Requests);

    /// <summary>The repair that must finish before anything else is done, or null.</summary>
    public LogOrStateRepairTask? ActiveRepair { get; set; }
}
