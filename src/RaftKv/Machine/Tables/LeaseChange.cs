namespace RaftKv.Machine;

/// <summary>A lease that was granted, or one that is there no more.</summary>
/// <param name="Id">The lease.</param>
/// <param name="Record">What it is; null when it is gone.</param>
internal readonly record struct LeaseChange(long Id, LeaseRecord? Record);
