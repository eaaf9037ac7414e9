namespace RaftKv.Coordination;

/// <summary>Options for holding a lock, a leadership, partitions, a queue item or a service registration.</summary>
public class HoldOptions
{
    internal static HoldOptions Default { get; } = new();

    /// <summary>How long the hold lasts after its holder crashes or loses contact with the cluster.</summary>
    /// <value>
    /// Default 10 s; 100 ms to one day. If it is too short, the hold can be lost during a failover or a process pause. If it is too long, waiters are
    /// delayed after a holder crashes.
    /// </value>
    public TimeSpan TimeToLive { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The subject of the log messages about a leadership.</summary>
    internal string HolderName { get; init; } = "This process";
}
