using RaftKv.Leases;

namespace RaftKv.Coordination;

/// <summary>Finds the holds of one lease whose keys are gone. The leader only responds whether a range of them is complete.</summary>
/// <remarks>All arrays of holds are sorted by create revision.</remarks>
internal sealed class LostKeySearch(ILeases leases, long leaseId)
{
    // Into how many parts each step divides the holds. Two steps suffice for any set of partitions.
    private const int PartCount = 65;

    /// <summary>Selects the expected keys from the oldest to the newest hold that still runs.</summary>
    /// <remarks>
    /// A hold that is stopping has been notified, and may delete its key during the renewal. It is checked only if it lies between running holds,
    /// because the leader would otherwise count its key in place of a lost one.
    /// </remarks>
    public static WaitQueueEntry[] SelectChecked(IEnumerable<WaitQueueEntry> holds)
    {
        WaitQueueEntry[] expected = [.. holds.Where(static hold => hold.IsKeyExpected).SkipWhile(static hold => hold.Lease.EndReason is not null)];
        return expected[..(Array.FindLastIndex(expected, static hold => hold.Lease.EndReason is null) + 1)];
    }

    /// <summary>Renews the lease, and returns whether the keys of all these holds exist.</summary>
    public ValueTask<bool> KeepAliveAsync(WaitQueueEntry[] holds) => HoldRenewalScope.KeepAliveAsync(
        leases, leaseId, holds.Length == 0 ? default : new HeldKeys(holds[0].CreateRevision, holds[^1].CreateRevision, holds.Length));

    /// <summary>Asks about ever smaller parts of an incomplete range, and notifies the holders whose keys are gone.</summary>
    /// <param name="incomplete">The holds of which the leader has missed a key.</param>
    /// <param name="mayRepeat">Whether to ask again if holds have ended meanwhile. That happens once, so that releases cannot delay a loss.</param>
    public async Task MarkLossesAsync(WaitQueueEntry[] incomplete, bool mayRepeat = true)
    {
        if (incomplete is [var hold])
        {
            if (!hold.IsHolderDeletingKey)
                hold.MarkLost();
            return;
        }
        WaitQueueEntry[] remaining = SelectChecked(incomplete);
        if (mayRepeat && remaining.Length < incomplete.Length)
            await CheckAsync(remaining, mayRepeat: false).InPlace();
        else if (remaining.Length > 0)
            await Task.WhenAll(remaining.Chunk((remaining.Length + PartCount - 1) / PartCount).Select(CheckPartAsync)).InPlace();
    }

    private Task CheckPartAsync(WaitQueueEntry[] part) => CheckAsync(SelectChecked(part), mayRepeat: true);

    private async Task CheckAsync(WaitQueueEntry[] holds, bool mayRepeat)
    {
        if (holds.Length > 0 && !await KeepAliveAsync(holds).InPlace())
            await MarkLossesAsync(holds, mayRepeat).InPlace();
    }
}
