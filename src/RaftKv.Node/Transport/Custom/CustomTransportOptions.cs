using Microsoft.Extensions.Logging;
using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>What a <see cref="CustomTransportAdapter"/> needs from its host.</summary>
internal sealed class CustomTransportOptions
{
    public required NodeId Self { get; init; }

    public required bool UsesLeaseReads { get; init; }

    public required TimeSpan TickInterval { get; init; }

    public required int ElectionTicks { get; init; }

    public required TimeSpan RequestTimeout { get; init; }

    public required Scheduler Scheduler { get; init; }

    public required StampClock Stamps { get; init; }

    public required IClusterIdentityTracker IdentityTracker { get; init; }

    public required IMembershipHandler MembershipHandler { get; init; }

    public required ILogger Logger { get; init; }

    public TimeSpan ElectionTimeout => TickInterval * ElectionTicks;
}
