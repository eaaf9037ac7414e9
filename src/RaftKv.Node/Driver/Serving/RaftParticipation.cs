namespace RaftKv.Node.Driver.Serving;

/// <summary>What a member does with Raft messages.</summary>
internal enum RaftParticipation : byte
{
    /// <summary>It drops them.</summary>
    None,

    /// <summary>It notes whether there is a leader. To the others, it is down.</summary>
    Observes,

    /// <summary>It responds only to heartbeats.</summary>
    HeartbeatsOnly,

    /// <summary>It votes and acknowledges.</summary>
    Full,
}
