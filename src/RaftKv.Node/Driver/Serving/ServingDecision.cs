namespace RaftKv.Node.Driver.Serving;

/// <summary>What <see cref="ServingPolicy"/> lets a member do.</summary>
internal readonly record struct ServingDecision
{
    /// <summary>The refusal of new writes, reads and leadership transfers.</summary>
    public NotServingReason RequestRefusal { get; init; }

    public NotServingReason MembershipChangeRefusal { get; init; }

    /// <summary>The refusal to send the state to another member or to a backup.</summary>
    public NotServingReason SnapshotRefusal { get; init; }

    /// <summary>Whether the accepted writes and reads fail, because the member has turned out to be a witness.</summary>
    public bool FailsAcceptedRequests { get; init; }

    /// <summary>Whether the accepted writes and reads are neither submitted nor completed.</summary>
    public bool HoldsAcceptedRequests { get; init; }

    /// <summary>Whether the state must be replaced. The layers above then read nothing from it, not even without a read barrier.</summary>
    public bool IsRebuilding { get; init; }

    /// <summary>Whether the member is expected to have commands that it lacks, so that its entries cannot repair another member's log.</summary>
    public bool IsFormerWitness { get; init; }

    /// <summary>Whether nothing is in progress that needs every tick on time.</summary>
    public bool IsSettled { get; init; }

    public RaftParticipation Participation { get; init; }

    public bool MayLead { get; init; }

    public DriverAction NextAction { get; init; }

    public bool MayVote => Participation == RaftParticipation.Full;

    public bool RunsCore => NextAction >= DriverAction.Run;
}
