namespace RaftKv;

/// <summary>What a process uses one of its leases for. The keys do not tell, because locks, semaphores, barriers and services share a form.</summary>
/// <param name="Lease">The lease's ID.</param>
/// <param name="Kind">One of this type's constants, or null for any other use. Later releases may add kinds.</param>
/// <param name="Slots">The size of a semaphore, and otherwise 0.</param>
/// <param name="KeyRevision">The create revision of the key that the kind describes, because leases are reused. A barrier's is 0.</param>
internal sealed record LeaseUse(long Lease, string? Kind = null, int Slots = 0, long KeyRevision = 0)
{
    /// <summary>An exclusive or shared lock, or an election.</summary>
    public const string LockKind = "lock";

    public const string SemaphoreKind = "semaphore";
    public const string ServiceKind = "service";
    public const string BarrierKind = "barrier";
}
