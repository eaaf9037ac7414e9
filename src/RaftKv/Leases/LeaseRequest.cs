namespace RaftKv.Leases;

/// <summary>What a <see cref="LeaseCall"/> asks of the leader.</summary>
internal readonly record struct LeaseRequest(long LeaseId, bool IsKeepAlive, HeldKeys Keys = default);
