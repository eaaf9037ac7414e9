using RaftKv.Leases;

namespace RaftKv.Load.Applications;

/// <summary>Counts the renewals that pass through it.</summary>
internal sealed class RenewalCounter(ILeases leases) : ILeases
{
    private long _count;

    public long Count => Interlocked.Read(ref _count);

    public ValueTask<LeaseGrant> KeepAliveAsync(long id, CancellationToken cancellationToken = default)
    {
        Interlocked.Increment(ref _count);
        return leases.KeepAliveAsync(id, cancellationToken);
    }

    public ValueTask<LeaseGrant> GrantAsync(TimeSpan timeToLive, long id = 0, CancellationToken cancellationToken = default) =>
        leases.GrantAsync(timeToLive, id, cancellationToken);

    public ValueTask RevokeAsync(long id, CancellationToken cancellationToken = default) => leases.RevokeAsync(id, cancellationToken);

    public ValueTask<LeaseStatus?> GetAsync(long id, bool withKeys = false, CancellationToken cancellationToken = default) =>
        leases.GetAsync(id, withKeys, cancellationToken);

    public ValueTask<IReadOnlyList<long>> ListAsync(CancellationToken cancellationToken = default) => leases.ListAsync(cancellationToken);
}
