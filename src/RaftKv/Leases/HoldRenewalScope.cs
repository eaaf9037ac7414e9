namespace RaftKv.Leases;

/// <summary>Marks the renewal of a lock, leadership or claim, so that a flood of other renewals neither delays it nor gets it refused.</summary>
/// <remarks>
/// The mark flows with the execution context, because the renewal passes through the application's decorators. These renewals need no limit, because
/// each held lease limits its own.
/// </remarks>
internal static class HoldRenewalScope
{
    private static readonly AsyncLocal<bool> _isActive = new();

    public static bool IsActive => _isActive.Value;

    public static async ValueTask KeepAliveAsync(ILeases leases, long id)
    {
        _isActive.Value = true;
        await leases.KeepAliveAsync(id).InPlace();
    }
}
