using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>
/// The parts of a driver, one for each job and folder. They submit work through the <see cref="DriverContext"/> and return results to their caller.
/// Events pass from one part to another only through the driver's top-level classes, because only those see all parts.
/// </summary>
internal sealed class DriverParts(DriverContext context, RaftStatus start)
{
    /// <summary>The group's members and its log format.</summary>
    public Membership Membership { get; } = new(context, start);

    /// <summary>The first election after the start.</summary>
    public StartupElection Startup { get; } = new(context, context.Core.Term);

    /// <summary>Log retention and snapshots.</summary>
    public StateTransfer Transfer { get; } = new(context, start);

    /// <summary>Comparison of the members' states.</summary>
    public Attestation Attestation { get; } = new(context, start.Configuration);

    /// <summary>Pending requests.</summary>
    public OpenRequests Requests { get; } = new(context);

    /// <summary>Health reporting and automatic membership.</summary>
    public Autopilot Autopilot => field ??= new Autopilot(context, Requests.HandOver, Membership);

    /// <summary>Keeps this member running while other members that shut down need it for their quorum.</summary>
    public JointShutdown Shutdown => field ??= new JointShutdown(context, Membership, Requests);

    /// <summary>The repair that must finish before anything else is done, or null.</summary>
    public RepairTask? Repair { get; set; }
}
