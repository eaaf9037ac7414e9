using RaftKv.Leases;

namespace RaftKv.Hosting.Caching;

/// <summary>
/// Leases that many entries hang on, so that the cluster removes those that ended without a lease for each. A lease of a class of times takes entries
/// for half of its life, and so outlives all of them.
/// </summary>
internal sealed class SharedLeases(ILeases leases, TimeProvider time)
{
    // From a second to 34 years.
    private const int Classes = 31;

    private readonly Lock _lock = new();
    private readonly (Task<LeaseGrant>? Granted, long At)[] _shared = new (Task<LeaseGrant>?, long)[Classes];

    /// <summary>A lease that lives at least as long as is said; 0 when that is for ever, near enough.</summary>
    /// <param name="life">How long.</param>
    /// <param name="isNew">Whether the last one given for that time was found to have ended.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async ValueTask<long> TakeAsync(TimeSpan life, bool isNew, CancellationToken cancellationToken)
    {
        int @class = Math.Max(0, (int)Math.Ceiling(Math.Log2(Math.Max(1, life.TotalSeconds))));
        if (@class >= Classes)
            return 0;
        TimeSpan longest = TimeSpan.FromSeconds(1L << @class);
        Task<LeaseGrant> granted;
        lock (_lock)
        {
            (Task<LeaseGrant>? last, long at) = _shared[@class];
            if (last is null || isNew || last.IsFaulted || last.IsCanceled || time.GetElapsedTime(at) >= longest)
            {
                // Counted from before the lease is granted: it lives at least as long from then on.
                _shared[@class].At = time.GetTimestamp();
                _shared[@class].Granted = last = leases.GrantAsync(2 * longest, cancellationToken: CancellationToken.None).AsTask();
            }
            granted = last;
        }
        return (await granted.WaitAsync(cancellationToken).InPlace()).Id;
    }
}
