namespace RaftKv.Simulator.Application;

/// <summary>A period in which the cluster was not fully healthy. It is over after a healthy second.</summary>
internal sealed class Incident(long startMicros)
{
    public long StartMicros => startMicros;

    /// <summary>The last time at which the cluster was not healthy.</summary>
    public long EndMicros { get; set; }

    /// <summary>The first word of each fault step.</summary>
    public List<string> Steps { get; } = [];

    /// <summary>How many leaders were elected.</summary>
    public int Elections { get; set; }

    /// <summary>Whether the network, the disks and the membership were unaffected, so that every running member could respond at once.</summary>
    public bool IsOnlyDowntime { get; set; } = true;

    /// <summary>Whether a process ended without a graceful stop, or the cluster's other voters were no quorum.</summary>
    public bool IsAbrupt { get; set; }

    /// <summary>Whether this was a single transfer of leadership or graceful restart.</summary>
    public bool IsOrderly => IsOnlyDowntime && !IsAbrupt && Elections <= 1 && Steps is ["transfer" or "restart"];
}
