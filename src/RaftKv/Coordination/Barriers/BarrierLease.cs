using System.Globalization;

namespace RaftKv.Coordination;

/// <summary>The lease of one participant of a barrier, or of several participants of a burst.</summary>
/// <remarks>
/// Every release recognizes a participant's key by the lease ID at its end (<see cref="LockKeyMatcher"/>). The keys of one lease therefore differ
/// only in their number of leading zeros. No key is used twice, so a delayed write cannot affect another participant.
/// </remarks>
internal sealed class BarrierLease(LeasePool leasePool, string barrierName, TimeSpan timeToLive, int keysMax)
{
    private readonly Lock _lock = new();
    private Task<HeldLease>? _grantTask;
    private int _keyCount;
    private int _participantCount;
    private bool _isRevoked;

    public bool IsShared => keysMax > 1;

    public string KeyOf(HeldLease lease, int keyIndex) =>
        $"{barrierName}/{new string('0', keyIndex)}{lease.Id.ToString("x", CultureInfo.InvariantCulture)}";

    /// <summary>Adds a user, and returns the index of its key. Returns null if the lease is full or has ended.</summary>
    public int? TryAddParticipant()
    {
        lock (_lock)
        {
            if (_isRevoked || _keyCount == keysMax)
                return null;
            _participantCount++;
            return _keyCount++;
        }
    }

    /// <summary>Removes a user. Returns true for the last one, which must call <see cref="RevokeAsync"/>.</summary>
    public bool RemoveParticipant()
    {
        lock (_lock)
        {
            if (--_participantCount > 0)
                return false;
            _keyCount = keysMax;
            return true;
        }
    }

    /// <summary>Grants the lease at the first call.</summary>
    public Task<HeldLease> GetOrGrantAsync(CancellationToken cancellationToken)
    {
        lock (_lock)
            return _grantTask ??= leasePool.ReuseOrGrantAsync(timeToLive, forceNew: true, cancellationToken).AsTaskInPlace();
    }

    /// <summary>Deletes the keys of all users. Those that are still waiting arrive again. A second call does nothing.</summary>
    public async ValueTask RevokeAsync()
    {
        lock (_lock)
        {
            if (_isRevoked)
                return;
            _isRevoked = true;
        }
        if (_grantTask is not { IsCompletedSuccessfully: true })
            return;
        HeldLease lease = await _grantTask.InPlace();
        KeyRange[] keys = [.. Enumerable.Range(0, keysMax).Select(keyIndex => KeyRange.Single(KeyOf(lease, keyIndex)))];
        await leasePool.DiscardAndRevokeAsync(lease, keys).InPlace();
    }
}
