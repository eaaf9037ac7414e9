namespace RaftKv.Images;

/// <summary>A lease in an image of a store.</summary>
/// <param name="Id">The lease ID.</param>
/// <param name="TimeToLive">The time to live that the lease was granted with.</param>
/// <param name="Remaining">The time until the lease expires.</param>
internal readonly record struct ImageLease(long Id, TimeSpan TimeToLive, TimeSpan Remaining);
