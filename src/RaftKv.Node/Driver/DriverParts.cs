using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>
/// The parts of a driver, one for each job and folder. They hand work to the <see cref="DriverContext"/> and answer whoever calls them; what
/// happens in one and matters to another goes through the driver's own classes, which alone see them all.
/// </summary>
internal sealed class DriverParts(DriverContext context, RaftStatus start)
{
    /// <summary>Who belongs to the group, and in which format it writes.</summary>
    public Membership Membership { get; } = new(context, start);

    /// <summary>Where the log begins, and state in the place of what was before.</summary>
    public StateTransfer Transfer { get; } = new(context, start);

    /// <summary>Whether the members' states are the same.</summary>
    public Attestation Attestation { get; } = new(context, start.Configuration);

    /// <summary>What was asked of this member and has not ended.</summary>
    public OpenRequests Requests { get; } = new(context);

    /// <summary>How the cluster is, and who votes where that is automatic.</summary>
    public Autopilot Autopilot => field ??= new Autopilot(context, Requests.HandOver, Membership);

    /// <summary>Whether other members that shut down still need this one.</summary>
    public JointShutdown Shutdown => field ??= new JointShutdown(context, Membership, Requests);

    /// <summary>What must be mended before anything else is done; null while nothing must.</summary>
    public RepairTask? Repair { get; set; }
}
