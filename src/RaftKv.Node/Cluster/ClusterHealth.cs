using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>The health of a cluster, as its leader reports it. A failure shows within two and a half election timeouts.</summary>
public sealed class ClusterHealth
{
    /// <summary>How many more voters may fail before the quorum is lost. Voters that are unreachable, lagging or stopping count as failed.</summary>
    public required int FailuresTolerated { get; init; }

    /// <summary>The number of voters.</summary>
    public required int Voters { get; init; }

    /// <summary>The members that do not respond to the leader, including learners, in ascending order.</summary>
    public required IReadOnlyList<NodeId> Absent { get; init; }

    /// <summary>Whether a member is unreachable, a voter is lagging or stopping, or there are fewer voters than configured.</summary>
    public required bool IsDegraded { get; init; }

    /// <summary>Describes what is wrong and what the cluster does about it. Empty when the cluster is not degraded.</summary>
    public required string Activity { get; init; }

    /// <summary>Describes the cluster's health.</summary>
    public override string ToString()
    {
        string toleratedFailuresText = FailuresTolerated switch { 0 => "no more failures", 1 => "1 more failure", _ =>
            $"{FailuresTolerated} more failures" };
        return $"The cluster has {Voters} {(Voters == 1 ? "voter" : "voters")} and tolerates {toleratedFailuresText}. {Activity}".TrimEnd();
    }
}
