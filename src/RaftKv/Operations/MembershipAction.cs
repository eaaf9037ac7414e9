namespace RaftKv.Operations;

/// <summary>The action of a <see cref="MembershipOrder"/>. Each corresponds to the <see cref="Node.MembershipChange"/> with the same name.</summary>
public enum MembershipAction
{
    /// <summary>Adds a member, which becomes a voter after it has caught up.</summary>
    Add = 1,

    /// <summary>Adds a learner, which does not vote until it is promoted.</summary>
    AddLearner = 2,

    /// <summary>Removes a member.</summary>
    Remove = 3,

    /// <summary>Replaces a member with a new one.</summary>
    Replace = 4,

    /// <summary>Promotes a learner to a voter after it has caught up.</summary>
    Promote = 5,

    /// <summary>Demotes a voter to a learner.</summary>
    Demote = 6,

    /// <summary>Changes a member's address.</summary>
    Move = 7,

    /// <summary>Activates the newest log format for the whole cluster.</summary>
    ActivateFormat = 8,
}
