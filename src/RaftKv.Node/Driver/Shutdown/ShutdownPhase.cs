namespace RaftKv.Node.Driver.Shutdown;

/// <summary>The phase of a member's shutdown. The numbers are sent in a <see cref="ShutdownAnnouncement"/>.</summary>
internal enum ShutdownPhase : byte
{
    /// <summary>The member is not shutting down.</summary>
    Running = 0,

    /// <summary>The member's application is shutting down, and still needs a quorum.</summary>
    Draining = 1,

    /// <summary>The member's application has drained. The member keeps running for other members, or to save the last backup.</summary>
    Drained = 2,

    /// <summary>The member saves no further backup. It has exited, or will exit as soon as no other member needs it.</summary>
    Closed = 3,

    /// <summary>The member was the last leader and has saved the last backup, so it no longer needs a quorum.</summary>
    Finished = 4,
}
