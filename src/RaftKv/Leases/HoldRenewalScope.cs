namespace RaftKv.Leases;

/// <summary>
/// Marks the renewal of a lock, leadership or claim. A flood of other renewals neither delays it nor gets it refused, and the leader checks that the
/// holder's key still exists.
/// </summary>
/// <remarks>
/// The mark flows with the execution context, because the renewal passes through the application's decorators. A decorator may rename keys, so the
/// key is identified by its lease and its create revision. These renewals need no limit, because each held lease limits its own.
/// </remarks>
internal sealed class HoldRenewalScope
{
    private static readonly AsyncLocal<HoldRenewalScope?> _current = new();

    private readonly long _leaseId;
    private volatile bool _isKeyGone;

    private HoldRenewalScope(long leaseId, long keyCreateRevision) => (_leaseId, KeyCreateRevision) = (leaseId, keyCreateRevision);

    public static bool IsActive => _current.Value is not null;

    /// <summary>The create revision of the holder's key, or 0 if the lease has no single key to check.</summary>
    public long KeyCreateRevision { get; }

    /// <summary>Returns the caller's scope, unless it is that of another lease.</summary>
    public static HoldRenewalScope? Find(long leaseId) => _current.Value is { } scope && scope._leaseId == leaseId ? scope : null;

    /// <summary>Renews a lease. Returns false if the leader has found that the lease has no key with that create revision.</summary>
    public static async ValueTask<bool> KeepAliveAsync(ILeases leases, long id, long keyCreateRevision = 0)
    {
        HoldRenewalScope scope = _current.Value = new HoldRenewalScope(id, keyCreateRevision);
        await leases.KeepAliveAsync(id).InPlace();
        return !scope._isKeyGone;
    }

    public void ReportKeyGone() => _isKeyGone = true;
}
