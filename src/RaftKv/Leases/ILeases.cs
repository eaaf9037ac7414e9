namespace RaftKv.Leases;

/// <summary>
/// Manages leases. A lease has a time to live, and the keys attached to it (<see cref="PutOptions.Lease"/>) are deleted when it expires or is
/// revoked.
/// </summary>
/// <remarks>
/// A lease lasts at least its time to live, measured from when the last grant or keep-alive was sent, even across leader changes. It may last
/// slightly longer, because the leader checks for expiry several times a second. A crash of the leader can extend it by up to a minute. Time
/// without a leader does not count. To be sure that a lease is still valid, start your timer before the keep-alive call.
/// </remarks>
public interface ILeases
{
    /// <summary>The longest time to live: 9 billion seconds, as in etcd.</summary>
    static readonly TimeSpan TimeToLiveMax = Transactions.StoreRequestValidator.TimeToLiveMax;

    /// <summary>Creates a lease.</summary>
    /// <param name="timeToLive">
    /// How long the lease lasts without a keep-alive: whole milliseconds, from 1 ms to <see cref="TimeToLiveMax"/>. If it is too short, the lease can
    /// expire during a failover or a process pause. If it is too long, the keys of a crashed holder remain for that long.
    /// </param>
    /// <param name="id">The lease ID. Default 0, which generates one.</param>
    /// <param name="cancellationToken">Cancels the wait. The lease may still be granted.</param>
    /// <exception cref="InvalidRequestException">The time to live is out of range; nothing was granted.</exception>
    /// <exception cref="RaftKvException">
    /// With <see cref="RaftKvError.LeaseTaken"/>, a lease with this ID already exists, and is unchanged.
    /// </exception>
    ValueTask<LeaseGrant> GrantAsync(TimeSpan timeToLive, long id = 0, CancellationToken cancellationToken = default);

    /// <summary>Renews a lease for its full time to live. Frequent renewals need no log write.</summary>
    /// <exception cref="RaftKvException">
    /// With <see cref="RaftKvError.LeaseNotFound"/>, the lease has expired, was revoked or never existed. With any other error, no leader responded
    /// in time, and the lease may still be valid.
    /// </exception>
    ValueTask<LeaseGrant> KeepAliveAsync(long id, CancellationToken cancellationToken = default);

    /// <summary>Revokes a lease, and deletes its keys at one revision.</summary>
    /// <exception cref="InvalidRequestException">
    /// The lease is that of a key with a <see cref="PutOptions.TimeToLive"/>, which other keys share. Delete the key instead.
    /// </exception>
    /// <exception cref="RaftKvException">
    /// With <see cref="RaftKvError.LeaseNotFound"/>, the lease has expired, was revoked or never existed.
    /// </exception>
    ValueTask RevokeAsync(long id, CancellationToken cancellationToken = default);

    /// <summary>Returns a lease's remaining time and, optionally, its keys. Returns null if the lease does not exist.</summary>
    ValueTask<LeaseStatus?> GetAsync(long id, bool withKeys = false, CancellationToken cancellationToken = default);

    /// <summary>Lists the IDs of all leases, sorted as unsigned numbers, so negative IDs come last.</summary>
    ValueTask<IReadOnlyList<long>> ListAsync(CancellationToken cancellationToken = default);
}
