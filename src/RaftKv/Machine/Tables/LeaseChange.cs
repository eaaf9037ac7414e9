namespace RaftKv.Machine;

/// <summary>A lease that was granted, was revoked or has expired.</summary>
/// <param name="Id">The lease.</param>
/// <param name="Record">The lease's state, or null if it no longer exists.</param>
internal readonly record struct LeaseChange(long Id, LeaseRecord? Record);
