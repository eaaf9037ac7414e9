namespace RaftKv.Node.Driver.Serving;

/// <summary>What <see cref="ServingPolicy"/> knows about a running member. No fact is derived from another.</summary>
internal readonly record struct ServingFacts
{
    /// <inheritdoc cref="MemberLifecycle.StopReason"/>
    public bool IsStopped { get; init; }

    /// <inheritdoc cref="MemberLifecycle.IsStopRequested"/>
    public bool IsStopRequested { get; init; }

    /// <inheritdoc cref="MemberLifecycle.IsDraining"/>
    public bool IsDraining { get; init; }

    /// <inheritdoc cref="MemberLifecycle.IsApplicationDrained"/>
    public bool IsApplicationDrained { get; init; }

    public bool IsLeader { get; init; }

    public MemberListCheck ListCheck { get; init; }

    public RepairKind Repair { get; init; }

    public bool IsRepairFinished { get; init; }

    /// <summary>Whether the driver began with a state that the log marks as untrusted.</summary>
    public bool StartedDistrusted { get; init; }

    /// <summary>Whether this driver has found that the state differs from the majority's, or is damaged and has another copy.</summary>
    public bool IsStateUntrusted { get; init; }

    /// <summary>Whether the state has been rebuilt too often since it last matched the majority's.</summary>
    public bool HasUsedUpRebuilds { get; init; }

    public bool IsInstallingSnapshot { get; init; }

    /// <summary>Whether the committed configuration makes the member a witness.</summary>
    public bool IsWitness { get; init; }

    /// <summary>Whether the log or the state lacks commands.</summary>
    public bool HasGap { get; init; }

    /// <summary>Whether the member lacks commands, and the latest configuration expects it to have them.</summary>
    public bool LacksExpectedData { get; init; }

    /// <summary>Whether a former witness is finding out if the group can do without it.</summary>
    public bool IsOnTrial { get; init; }
}
