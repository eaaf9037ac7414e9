namespace RaftKv.Raft.Tests.Schedules;

/// <summary>The rare states that a random schedule is steered toward.</summary>
internal enum ScheduleBias
{
    /// <summary>No bias.</summary>
    Even,

    /// <summary>Successive leaders are partitioned with uncommitted entries, as in Raft figure 8.</summary>
    Deposing,

    /// <summary>During joint configurations, the old and new voters are partitioned and leaders crash.</summary>
    Splitting,

    /// <summary>Messages are delayed across terms and rounds, during reads and leadership transfers.</summary>
    Lagging,
}
