using System.Globalization;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Coordination;

/// <summary>A key with a lease that shows this process to a queue's other consumers. Only the dispatcher's loop changes it.</summary>
/// <param name="context">The store.</param>
/// <param name="folder">The folder, in which the keys sort from oldest to newest.</param>
/// <param name="publishesClock">Whether the value is a reading of this process's clock.</param>
/// <param name="wakeDispatcher">Called when the lease is lost.</param>
internal sealed class ConsumerPresenceKey(QueueContext context, QueueKeyLayout.KeyFolder folder, bool publishesClock, Action wakeDispatcher)
{
    private static readonly RangeOptions CountOnlyOptions = new() { CountOnly = true };

    private HeldLease? _lease;

    public string Id { get; private set; } = "";

    public bool Exists => _lease is { IsSurelyUnexpired: true, InternalLostToken.IsCancellationRequested: false };

    /// <summary>The revision of the last write.</summary>
    public long LastWriteRevision { get; private set; }

    /// <summary>This process's clock at the last write.</summary>
    public DateTimeOffset WrittenAt { get; private set; }

    /// <summary>The number of older keys in the folder.</summary>
    public long OlderConsumerCount { get; private set; }

    public Operation DeleteOperation => folder.CreateDeleteOperation(Id);

    /// <summary>Creates the key, or writes it again.</summary>
    public async ValueTask WriteAsync(TimeSpan timeToLive, long seenRevision)
    {
        for (bool isRetry = false; ; isRetry = true)
        {
            if (!Exists)
            {
                RevokeInBackground();
                _lease = await context.LeasePool.ReuseOrGrantAsync(timeToLive, isRetry, CancellationToken.None).InPlace();
                _lease.InternalLostToken.Register(wakeDispatcher);
                Id = context.IdGenerator.NextId(seenRevision, dueAt: null);
            }
            try
            {
                await PutAsync(_lease!.Id).InPlace();
                return;
            }
            catch (Exception error)
            {
                RevokeInBackground();
                if (isRetry || error is not RaftKvException { Error: RaftKvError.LeaseNotFound })
                    throw;
            }
        }
    }

    public void UpdateOlderConsumerCount(WatchEvent change)
    {
        if (change.Revision > LastWriteRevision && folder.FindId(change.Key.Span) is { } otherConsumerId
            && string.CompareOrdinal(otherConsumerId, Id) < 0)
            OlderConsumerCount += change.Current is null ? -1 : change.Current.Version == 1 ? 1 : 0;
    }

    public async ValueTask DeleteAsync()
    {
        try
        {
            if (Exists)
            {
                await context.Store.TryCommitAsync(Transaction.Always(DeleteOperation)).InPlace();
                await ReturnLeaseToPoolAsync().InPlace();
            }
        }
        finally
        {
            RevokeInBackground();
        }
    }

    /// <summary>Called when a transaction has applied <see cref="DeleteOperation"/>.</summary>
    public ValueTask ReturnLeaseToPoolAsync() => Interlocked.Exchange(ref _lease, null) is { } lease ? context.LeasePool.ReturnAsync(lease) : default;

    /// <summary>Removes the key by revoking its lease. It does not fail, and waits for at most a second.</summary>
    public ValueTask RevokeLeaseAsync() =>
        Interlocked.Exchange(ref _lease, null) is { } lease ? context.LeasePool.DiscardAndRevokeAsync(lease) : default;

    private void RevokeInBackground() => _ = RevokeLeaseAsync().AsTask();

    private async ValueTask PutAsync(long leaseId)
    {
        WrittenAt = context.Now;
        string clockText = publishesClock ? WrittenAt.ToUnixTimeMilliseconds().ToString(CultureInfo.InvariantCulture) : "";
        Operation countOperation = Operation.Range(folder.Between(QueueKeyLayout.KeyFolder.IdRangeStart, Id), CountOnlyOptions);
        Transaction putTransaction = Transaction.Always(
            Operation.Put(folder.KeyText(Id), clockText, new PutOptions { Lease = leaseId }), countOperation);
        TransactionResult result = await context.Store.TryCommitAsync(putTransaction).InPlace()
            ?? await context.Store.TransactAsync(Transaction.Always(countOperation)).InPlace();
        (LastWriteRevision, OlderConsumerCount) = (result.Revision, ((RangeResult)result.Results[^1]).Count);
    }
}
