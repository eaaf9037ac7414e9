namespace RaftKv.Commands;

/// <summary>Why a command may put keys or grant a lease while the store or its disk is full.</summary>
internal enum ReservedSpaceAccessReason : byte
{
    /// <summary>It may not.</summary>
    None = 0,

    /// <summary>The command is a step of work that frees space, such as the claim of a queue item. It is accepted while the reserve lasts.</summary>
    CleanupStep = 1,

    /// <summary>The command deletes more live data than it writes. The quota never rejects it, and it extends the reserve.</summary>
    FreesSpace = 2,
}
