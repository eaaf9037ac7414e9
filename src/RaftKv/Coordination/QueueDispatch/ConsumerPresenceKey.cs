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

    private PresenceLeasePool.SharedLease? _lease;
    private CancellationTokenRegistration _lostRegistration;

    public string Id { get; private set; } = "";

    public bool Exists => _lease is { IsHeld: true };

    /// <summary>The revision of the last write.</summary>
    public long LastWriteRevision { get; private set; }

    /// <summary>This process's clock at the last write.</summary>
    public DateTimeOffset WrittenAt { get; private set; }

    /// <summary>The number of older keys in the folder.</summary>
    public long OlderConsumerCount { get; private set; }

    public Operation DeleteOperation => folder.CreateDeleteOperation(Id);

    /// <summary>Creates the key, or writes it again.</summary>
    public async ValueTask WriteAsync(TimeSpan timeToLive, long seenRevision, bool requestsClocks = false)
    {
        for (bool isRetry = false; ; isRetry = true)
        {
            bool isNew = !Exists;
            if (isNew)
            {
                ReleaseLease(mayHaveKey: true);
                _lease = await context.PresenceLeases.AcquireAsync(folder, timeToLive, isRetry).InPlace();
                _lostRegistration = _lease.Lease!.InternalLostToken.Register(wakeDispatcher);
                Id = context.IdGenerator.NextId(context.IdGenerator.SequenceOf(seenRevision), dueAt: null);
            }
            try
            {
                await PutAsync(_lease!.Lease!.Id, requestsClocks).InPlace();
                return;
            }
            catch (Exception error)
            {
                bool isLeaseGone = error is RaftKvException { Error: RaftKvError.LeaseNotFound };
                if (isNew || isLeaseGone)
                    ReleaseLease(mayHaveKey: isLeaseGone || error is not RaftKvException { Outcome: WriteOutcome.NotApplied });
                if (isRetry || !isLeaseGone)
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

    /// <summary>Deletes the key. If that fails, the key's lease is revoked or expires.</summary>
    public async ValueTask DeleteAsync()
    {
        try
        {
            if (Exists)
            {
                await context.Store.TryCommitAsync(Transaction.Always(DeleteOperation)).InPlace();
                ReleaseLease(mayHaveKey: false);
            }
        }
        finally
        {
            ReleaseLease(mayHaveKey: true);
        }
    }

    /// <param name="mayHaveKey">False if the key is known not to exist, such as after <see cref="DeleteOperation"/>.</param>
    public void ReleaseLease(bool mayHaveKey)
    {
        _lostRegistration.Unregister();
        if (Interlocked.Exchange(ref _lease, null) is { } lease)
            _ = context.PresenceLeases.ReleaseAsync(lease, folder, mayHaveKey).AsTaskInPlace();
    }

    private async ValueTask PutAsync(long leaseId, bool requestsClocks)
    {
        DateTimeOffset now = context.Now;
        string clockText = publishesClock ? ConsumerClockReading.Encode(now, requestsClocks) : "";
        Operation countOperation = Operation.Range(folder.Between(QueueKeyLayout.KeyFolder.IdRangeStart, Id), CountOnlyOptions);
        Transaction putTransaction = Transaction.Always(
            Operation.Put(folder.KeyText(Id), clockText, new PutOptions { Lease = leaseId }), countOperation);
        TransactionResult result = await context.Store.TryCommitAsync(putTransaction).InPlace()
            ?? await context.Store.TransactAsync(Transaction.Always(countOperation)).InPlace();
        (WrittenAt, LastWriteRevision, OlderConsumerCount) = (now, result.Revision, ((RangeResult)result.Results[^1]).Count);
    }
}
