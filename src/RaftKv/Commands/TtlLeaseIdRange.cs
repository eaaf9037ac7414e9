namespace RaftKv.Commands;

/// <summary>
/// The range of IDs for the leases of keys with a <see cref="PutOptions.TimeToLive"/>. Downtime counts for these leases. The kind is part of the ID,
/// so that it passes unchanged through the etcd API, backups and members of earlier releases.
/// </summary>
internal static class TtlLeaseIdRange
{
    /// <summary>The start of the range: "TTL" in ASCII, followed by zeros. It is never generated.</summary>
    public const long FirstId = 0x54544CL << (8 * (sizeof(long) - SharedIdPrefixBytes));

    /// <summary>The last ID of the range.</summary>
    public const long LastId = FirstId | SuffixMask;

    /// <summary>How many leading bytes all IDs of the range share.</summary>
    public const int SharedIdPrefixBytes = 3;

    private const long SuffixMask = (1L << (8 * (sizeof(long) - SharedIdPrefixBytes))) - 1;

    public static bool Contains(long id) => (id & ~SuffixMask) == FirstId;

    /// <exception cref="InvalidRequestException">Unrelated keys share the lease.</exception>
    public static void CheckRevocation(long leaseId)
    {
        if (Contains(leaseId))
        {
            throw new InvalidRequestException(RequestError.SharedLease,
                $"The lease {leaseId} is shared by keys that were put with TimeToLive, so revoking it would delete other keys too. "
                + "Delete the key instead.");
        }
    }

    /// <summary>Maps a random number into the range.</summary>
    public static long MapIntoRange(long randomBits) => FirstId | Math.Max(1, randomBits & SuffixMask);

    /// <summary>Maps a random number to an ID outside the range. It is positive, like the IDs that etcd generates.</summary>
    public static long MapOutsideRange(long randomBits) => Math.Max(1, (randomBits & long.MaxValue) is var id && Contains(id) ? id & SuffixMask : id);
}
