using System.Globalization;
using System.Text;
using RaftKv.Leases;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Etcd.Elections;

/// <summary>
/// The keys by which clients of etcd contend for a lock or for leadership: one under a common name for each, named by its lease. Whose key is
/// the oldest has it. Other keys under the name are data, and hold nobody up.
/// </summary>
internal sealed class ElectionKeys(KeyValueStore store)
{
    private static readonly TimeSpan OwnLeaseTime = TimeSpan.FromSeconds(60);

    /// <summary>Puts a contender's key, unless it is there.</summary>
    /// <param name="name">The common name.</param>
    /// <param name="lease">With what the key ends; 0 for a lease of a minute that nobody keeps alive.</param>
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

    /// <summary>Waits until no older key is there. Watches one key only, so that a release wakes one contender.</summary>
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

    /// <summary>Who has it; null when nobody has.</summary>
    public Task<(KeyValue? Holder, long Revision)> FindHolderAsync(ReadOnlyMemory<byte> name, CancellationToken cancellationToken) =>
        FindAsync(name, before: null, cancellationToken);

    /// <summary>The keys under a name.</summary>
    public static KeyRange Under(ReadOnlyMemory<byte> name) => KeyRange.Prefix((byte[])[.. name.Span, (byte)'/']);

    // The contender that entered last before a revision; without a revision, the one that entered first.
    private async Task<(KeyValue? Contender, long Revision)> FindAsync(ReadOnlyMemory<byte> name, long? before, CancellationToken cancellationToken)
    {
        while (true)
        {
            RangeResult found = await ReadAsync(limit: 1).ConfigureAwait(false);
            if (found.Items is not [var first] || ContenderKey.Is(first))
                return (found.Items is [var contender] ? contender : null, found.Revision);
            // Data lies among the contenders, and may be large: its values stay where they are.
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

    // As Go writes signed numbers.
    private static string Hexadecimal(long lease) =>
        lease < 0 ? "-" + unchecked((ulong)-lease).ToString("x", CultureInfo.InvariantCulture) : lease.ToString("x", CultureInfo.InvariantCulture);
}
