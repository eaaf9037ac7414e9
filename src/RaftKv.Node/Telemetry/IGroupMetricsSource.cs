using RaftKv.Raft;

namespace RaftKv.Node.Telemetry;

/// <summary>The source of one group's observable metrics.</summary>
internal interface IGroupMetricsSource
{
    GroupId Id { get; }

    /// <summary>The last published state.</summary>
    RaftNodeStatus Status { get; }

    /// <summary>Whether disk space is so short that only commands that free space are accepted.</summary>
    bool RejectsGrowth { get; }

    /// <summary>Pages of committed entries that wait for the machine.</summary>
    int ApplyQueueLength { get; }
}
