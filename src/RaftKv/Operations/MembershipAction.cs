namespace RaftKv.Operations;

/// <summary>What a <see cref="MembershipOrder"/> asks for. Each is the <see cref="Node.MembershipChange"/> of that name.</summary>
public enum MembershipAction
{
    /// <summary>A member more, which votes once it has caught up.</summary>
    Add = 1,

    /// <summary>A member more, which gets no vote until it is promoted.</summary>
    AddLearner = 2,

    /// <summary>A member less.</summary>
    Remove = 3,

    /// <summary>A member in the place of another.</summary>
    Replace = 4,

    /// <summary>A learner becomes a voter once it has caught up.</summary>
    Promote = 5,

    /// <summary>A voter becomes a learner.</summary>
    Demote = 6,

    /// <summary>A member is reached elsewhere.</summary>
    Move = 7,

    /// <summary>The newest log format becomes active. It is about no member.</summary>
    ActivateFormat = 8,
}
