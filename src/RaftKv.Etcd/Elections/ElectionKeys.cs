using System.Globalization;
using System.Text;
using RaftKv.Leases;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Etcd.Elections;

/// <summary>
/// Manages the keys with which etcd clients compete for a lock or for leadership. Each contender has one key under a common name, and that key ends
/// in its lease ID. The contender with the oldest key is the holder. Other keys under the name are ordinary data, and block nobody.
/// </summary>
internal sealed class ElectionKeys(KeyValueStore store)
{
    private static readonly TimeSpan OwnLeaseTime = TimeSpan.FromSeconds(60);

    /// <summary>Creates a contender's key, unless it exists.</summary>
    /// <param name="name">The name of the lock or election.</param>
    /// <param name="lease">The lease to attach the key to. 0 grants a one-minute lease that is never renewed.</param>
    /// <param name="value">The key's value.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public async Task<Contender> EnterAsync(
        ReadOnlyMemory<byte> name, long lease, ReadOnlyMemory<byte> value, CancellationToken cancellationToken)
    {
        if (lease == 0)
            lease = (await store.Leases.GrantAsync(OwnLeaseTime, 0, cancellationToken).ConfigureAwait(false)).Id;
        byte[] key = [.. name.Span, (byte)'/', .. Encoding.ASCII.GetBytes(Hexadecimal(lease))];
        KeyRange own = KeyRange.Single(key);
        TransactionResult result = await store.TransactAsync(
            Transaction.When(Compare.CreateRevision(own).Equal(0))
                .Then(Operation.Put(key, value, new PutOptions { Lease = lease }))
                .Else(Operation.Range(own)),
            cancellationToken).ConfigureAwait(false);
        KeyValue? before = result.Results[0] is RangeResult { Items: [KeyValue found] } ? found : null;
        return new Contender(name, key, lease, before?.CreateRevision ?? result.Revision, result.Revision, before);
    }

    /// <summary>
    /// Waits until no older contender remains. It watches only the preceding contender's key, so that a release wakes only one contender.
    /// </summary>
    public async Task WaitAsync(Contender contender, CancellationToken cancellationToken)
    {
        while (true)
        {
            (KeyValue? newest, long revision) = await FindAsync(contender.Name, contender.CreateRevision, cancellationToken).ConfigureAwait(false);
            if (newest is null)
                return;
            WatchOptions deletion = new() { FromRevision = revision + 1, ExcludePuts = true };
            KeyRange before = KeyRange.Single(newest.Key);
            await foreach (WatchBatch _ in store.WatchAsync(before, deletion, cancellationToken).ConfigureAwait(false))
                break;
        }
    }

    /// <summary>Finds the holder's key, which is null if there is no contender.</summary>
    public Task<(KeyValue? Holder, long Revision)> FindHolderAsync(ReadOnlyMemory<byte> name, CancellationToken cancellationToken) =>
        FindAsync(name, before: null, cancellationToken);

    /// <summary>Returns the range of keys under a name.</summary>
    public static KeyRange Under(ReadOnlyMemory<byte> name) => KeyRange.Prefix((byte[])[.. name.Span, (byte)'/']);

    // Finds the newest contender that was created before the given revision. If no revision is given, finds the oldest contender.
    private async Task<(KeyValue? Contender, long Revision)> FindAsync(ReadOnlyMemory<byte> name, long? before, CancellationToken cancellationToken)
    {
        while (true)
        {
            RangeResult found = await ReadAsync(limit: 1).ConfigureAwait(false);
            if (found.Items is not [var first] || ContenderKey.Is(first))
                return (found.Items is [var contender] ? contender : null, found.Revision);
            // The key is ordinary data. List all keys to find a contender, but without their values, which may be large.
            found = await ReadAsync(limit: 0).ConfigureAwait(false);
            if (found.Items.FirstOrDefault(ContenderKey.Is) is not { } key)
                return (null, found.Revision);
            KeyValue? whole = await store.GetAsync(key.Key, null, cancellationToken).ConfigureAwait(false);
            if (whole?.ModRevision == key.ModRevision)
                return (whole, found.Revision);
        }

        ValueTask<RangeResult> ReadAsync(int limit) => store.RangeAsync(
            Under(name),
            new RangeOptions
            {
                SortBy = SortBy.CreateRevision,
                Descending = before is not null,
                CreateRevisionMax = before - 1 ?? 0,
                Limit = limit,
                KeysOnly = limit == 0,
            },
            cancellationToken);
    }

    // Formats a lease ID as Go does: a negative number gets a minus sign instead of two's complement.
    private static string Hexadecimal(long lease) =>
        lease < 0 ? "-" + unchecked((ulong)-lease).ToString("x", CultureInfo.InvariantCulture) : lease.ToString("x", CultureInfo.InvariantCulture);
}
