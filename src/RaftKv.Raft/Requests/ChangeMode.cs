namespace RaftKv.Raft;

/// <summary>Selects whether a configuration change uses joint consensus.</summary>
public enum ChangeMode : byte
{
    /// <summary>Changes directly if at most one voter is added or removed. Otherwise acts as <see cref="Joint"/>.</summary>
    Automatic = 0,

    /// <summary>Uses a joint configuration, which the leader leaves automatically once it is committed.</summary>
    Joint = 1,

    /// <summary>Uses a joint configuration, which stays in effect until <see cref="RaftCore.LeaveJoint"/> is called.</summary>
    JointUntilLeft = 2,
}
