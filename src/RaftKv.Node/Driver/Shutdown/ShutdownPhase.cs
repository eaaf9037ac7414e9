namespace RaftKv.Node.Driver;

/// <summary>How far a member's shutdown is. The numbers are sent in a <see cref="ShutdownNotice"/>.</summary>
internal enum ShutdownPhase : byte
{
    /// <summary>It is not shutting down.</summary>
    Running = 0,

    /// <summary>Its application is shutting down, and still needs a quorum.</summary>
    Draining = 1,

    /// <summary>Its application is done. It stays for other members, or saves the last backup.</summary>
    Drained = 2,

    /// <summary>It saves no further backup. It exits as soon as no other member needs it, or has exited.</summary>
    Closed = 3,

    /// <summary>As the last leader, it has saved the last backup, and needs no quorum any more.</summary>
    Finished = 4,
}
