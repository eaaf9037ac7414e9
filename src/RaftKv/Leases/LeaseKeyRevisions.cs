using RaftKv.Storage.Mvcc;

namespace RaftKv.Leases;

/// <summary>The create revisions of the keys that a lease had at one revision.</summary>
internal sealed class LeaseKeyRevisions
{
    // A smaller lease is cheap to read. It may also be reused for a key that already exists, which these revisions would lack.
    private const int ReusedCountMin = 32;

    private readonly long _readAtRevision;
    private readonly long[] _sorted;

    public LeaseKeyRevisions(MvccReadTransaction view, long leaseId)
    {
        _readAtRevision = view.Revision;
        _sorted = [.. view.KeysOfLease(leaseId).Select(key => view.Get(key.Span)?.CreateRevision ?? 0).Order()];
    }

    /// <summary>Whether to keep these revisions for later renewals. The search for a lost key asks thousands of times about one lease.</summary>
    public bool IsReusable => _sorted.Length >= ReusedCountMin;

    /// <summary>Whether they were read after the last of the keys was created, and after the lease last lost a key.</summary>
    public bool AreCurrentFor(HeldKeys keys, long keyDetachedRevision) => _readAtRevision >= Math.Max(keys.LastRevision, keyDetachedRevision);

    public bool Contain(HeldKeys keys)
    {
        int count = 0;
        foreach (long revision in _sorted)
            count += keys.Includes(revision) ? 1 : 0;
        return count >= keys.Count;
    }
}
