using System.Globalization;
using System.Text;
using RaftKv.Etcd.Errors;
using RaftKv.Leases;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Etcd.Elections;

/// <summary>
/// Manages the keys with which etcd clients compete for a lock or for leadership. Each contender has one key under a common name, and that key ends
/// in its lease ID. The contender with the oldest key is the holder. Other keys under the name are ordinary data, and block nobody.
/// </summary>
internal sealed class LockContenderQueue(KeyValueStore store)
{
    private static readonly TimeSpan DefaultLeaseTtl = TimeSpan.FromSeconds(60);

    /// <summary>Creates a contender's key, unless it exists.</summary>
    /// <param name="lockName">The name of the lock or election.</param>
    /// <param name="leaseId">The lease to attach the key to. 0 grants a one-minute lease that is never renewed.</param>
    /// <param name="value">The key's value.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public async Task<LockContender> EnqueueAsync(
        ReadOnlyMemory<byte> lockName, long leaseId, ReadOnlyMemory<byte> value, CancellationToken cancellationToken)
    {
        if (leaseId == 0)
            leaseId = (await store.Leases.GrantAsync(DefaultLeaseTtl, 0, cancellationToken).ConfigureAwait(false)).Id;
        byte[] key = [.. lockName.Span, (byte)'/', .. Encoding.ASCII.GetBytes(FormatLeaseId(leaseId))];
        KeyRange keyRange = KeyRange.Single(key);
        TransactionResult result = await store.TransactAsync(
            Transaction.When(Compare.CreateRevision(keyRange).Equal(0))
                .Then(Operation.Put(key, value, new PutOptions { Lease = leaseId }))
                .Else(Operation.Range(keyRange)),
            cancellationToken).ConfigureAwait(false);
        KeyValue? existingPair = result.Results[0] is RangeResult { Items: [KeyValue foundPair] } ? foundPair : null;
        return new LockContender(lockName, key, leaseId, existingPair?.CreateRevision ?? result.Revision, result.Revision, existingPair);
    }

    /// <summary>Waits until a contender is the holder. Returns a revision that has all that the previous holder wrote.</summary>
    /// <param name="contender">The contender.</param>
    /// <param name="authorize">Throws if the caller has lost its permission during the wait.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public async Task<long> AcquireAsync(LockContender contender, Func<ValueTask> authorize, CancellationToken cancellationToken)
    {
        KeyRange key = KeyRange.Single(contender.Key);
        try
        {
            await WaitUntilFirstAsync(contender, cancellationToken).ConfigureAwait(false);
            await authorize().ConfigureAwait(false);
        }
        catch (Exception)
        {
            // Delete the key, so that a contender that gave up or lost its permission does not become the holder later.
            Transaction deletion = Transaction.When(Compare.CreateRevision(key).Equal(contender.CreateRevision)).Then(Operation.Delete(key));
            await store.TransactAsync(deletion, CancellationToken.None).ConfigureAwait(false);
            throw;
        }

        // The later contenders do not wait for a key that has expired, was created again, or has lost its lease.
        RangeResult result = await store.RangeAsync(key, null, cancellationToken).ConfigureAwait(false);
        return result.Items is [var pair] && pair.CreateRevision == contender.CreateRevision && LockKeyMatcher.Matches(pair)
            ? result.Revision
            : throw EtcdErrorStatus.SessionExpired.ToException();
    }

    // Watches only the preceding contender's key, so that a release wakes only one contender. A put can detach that key from its lease.
    private async Task WaitUntilFirstAsync(LockContender contender, CancellationToken cancellationToken)
    {
        while (true)
        {
            (KeyValue? predecessor, long revision) = await FindPredecessorOrHolderAsync(
                contender.LockName, contender.CreateRevision, cancellationToken).ConfigureAwait(false);
            if (predecessor is null)
                return;
            WatchOptions watchOptions = new() { FromRevision = revision + 1 };
            KeyRange predecessorKey = KeyRange.Single(predecessor.Key);
            await foreach (WatchBatch _ in store.WatchAsync(predecessorKey, watchOptions, cancellationToken).ConfigureAwait(false))
                break;
        }
    }

    /// <summary>Finds the holder's key, which is null if there is no contender.</summary>
    public Task<(KeyValue? Holder, long Revision)> FindHolderAsync(ReadOnlyMemory<byte> lockName, CancellationToken cancellationToken) =>
        FindPredecessorOrHolderAsync(lockName, createdBeforeRevision: null, cancellationToken);

    /// <summary>Returns the range of keys under a name.</summary>
    public static KeyRange KeysUnder(ReadOnlyMemory<byte> lockName) => KeyRange.Prefix((byte[])[.. lockName.Span, (byte)'/']);

    // Finds the newest contender that was created before the given revision. If no revision is given, finds the oldest contender.
    private async Task<(KeyValue? Contender, long Revision)> FindPredecessorOrHolderAsync(
        ReadOnlyMemory<byte> lockName, long? createdBeforeRevision, CancellationToken cancellationToken)
    {
        while (true)
        {
            RangeResult rangeResult = await ListByCreateRevisionAsync(limit: 1).ConfigureAwait(false);
            if (rangeResult.Items is not [var firstPair] || LockKeyMatcher.Matches(firstPair))
                return (rangeResult.Items is [var contender] ? contender : null, rangeResult.Revision);
            // The key is ordinary data. List all keys to find a contender, but without their values, which may be large.
            rangeResult = await ListByCreateRevisionAsync(limit: 0).ConfigureAwait(false);
            if (rangeResult.Items.FirstOrDefault(LockKeyMatcher.Matches) is not { } pairWithoutValue)
                return (null, rangeResult.Revision);
            KeyValue? pairWithValue = await store.GetAsync(pairWithoutValue.Key, null, cancellationToken).ConfigureAwait(false);
            if (pairWithValue?.ModRevision == pairWithoutValue.ModRevision)
                return (pairWithValue, rangeResult.Revision);
        }

        ValueTask<RangeResult> ListByCreateRevisionAsync(int limit) => store.RangeAsync(
            KeysUnder(lockName),
            new RangeOptions
            {
                SortBy = SortBy.CreateRevision,
                Descending = createdBeforeRevision is not null,
                CreateRevisionMax = createdBeforeRevision - 1 ?? 0,
                Limit = limit,
                KeysOnly = limit == 0,
            },
            cancellationToken);
    }

    // Formats a lease ID as Go does: a negative number gets a minus sign instead of two's complement.
    private static string FormatLeaseId(long leaseId) =>
        leaseId < 0
            ? "-" + unchecked((ulong)-leaseId).ToString("x", CultureInfo.InvariantCulture)
            : leaseId.ToString("x", CultureInfo.InvariantCulture);
}
