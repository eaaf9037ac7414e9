namespace RaftKv.Leases;

/// <summary>
/// Marks the renewal of a lock, leadership or claim. A flood of other renewals neither delays it nor gets it refused, and the leader checks that the
/// holder's keys still exist.
/// </summary>
/// <remarks>
/// The mark flows with the execution context, because the renewal passes through the application's decorators. These renewals need no limit,
/// because each held lease limits its own.
/// </remarks>
internal sealed class HoldRenewalScope
{
    private static readonly AsyncLocal<HoldRenewalScope?> _current = new();

    private readonly long _leaseId;
    private volatile bool _isKeyGone;

    private HoldRenewalScope(long leaseId, HeldKeys keys) => (_leaseId, Keys) = (leaseId, keys);

    public static bool IsActive => _current.Value is not null;

    /// <summary>The keys that the leader checks.</summary>
    public HeldKeys Keys { get; }

    /// <summary>Returns the caller's scope, unless it is that of another lease.</summary>
    public static HoldRenewalScope? Find(long leaseId) => _current.Value is { } scope && scope._leaseId == leaseId ? scope : null;

    /// <summary>Renews a lease. Returns false if the leader has found that the lease lacks one of the keys.</summary>
    public static async ValueTask<bool> KeepAliveAsync(ILeases leases, long id, HeldKeys keys = default)
    {
        HoldRenewalScope scope = _current.Value = new HoldRenewalScope(id, keys);
        await leases.KeepAliveAsync(id).InPlace();
        return !scope._isKeyGone;
    }

    public void ReportKeyGone() => _isKeyGone = true;
}
