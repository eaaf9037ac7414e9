namespace RaftKv.Node.Driver.Serving;

/// <summary>What readiness depends on besides the <see cref="ServingFacts"/>. These facts refuse no request, so they are read less often.</summary>
internal readonly record struct ReadinessFacts
{
    /// <summary>Whether the latest configuration, committed or not, makes the member a witness.</summary>
    public bool IsListedAsWitness { get; init; }

    /// <summary>Whether a leader is known, and has made contact within an election timeout.</summary>
    public bool HasLeader { get; init; }

    public bool IsPartiallyRestored { get; init; }

    public bool IsCaughtUp { get; init; }

    public bool IsMember { get; init; }

    /// <summary>Whether the member has ever been a voter, or a learner that waits for no promotion.</summary>
    public bool HasHadIntendedRole { get; init; }
}
