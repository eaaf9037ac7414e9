using System.Text;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>A queue item that this consumer holds exclusively. If it is released or lost before completion, it is delivered again.</summary>
public sealed class QueueItem : Hold
{
    private readonly ReadOnlyMemory<byte> _key;

    internal QueueItem(Place place, KeyValue pair)
        : base(place) => (_key, Value) = (pair.Key, pair.Value);

    /// <summary>The value that was enqueued.</summary>
    public ReadOnlyMemory<byte> Value { get; }

    /// <summary><see cref="Value"/> read as UTF-8.</summary>
    public string ValueText => Encoding.UTF8.GetString(Value.Span);

    /// <summary>Marks the item as processed, and removes it from the queue.</summary>
    /// <param name="results">Operations that run in the same transaction as the removal, so that they take effect exactly once.</param>
    /// <param name="cancellationToken">Cancels the wait. The item may still be completed.</param>
    /// <exception cref="RaftKvException">
    /// With <see cref="RaftKvError.LeaseNotFound"/>, this consumer no longer holds the item, and nothing was written. For other errors, see
    /// <see cref="RaftKvException.Outcome"/>.
    /// </exception>
    public async ValueTask CompleteAsync(IReadOnlyList<Operation>? results = null, CancellationToken cancellationToken = default)
    {
        Operation[] leaves = [Operation.Delete(KeyRange.Single(_key)), Operation.Delete(KeyRange.Single(Place.Key)), .. results ?? []];
        KeyMonitor monitor = Place.Lease.Monitor!;
        monitor.ExpectsDeletion = true;
        try
        {
            await Commits.UnlessResponseLostAsync(TransactAsync(Transaction.Always(leaves), cancellationToken)).InPlace();
            await Place.ForgetAsync().InPlace();
        }
        finally
        {
            monitor.ExpectsDeletion = false;
        }
    }
}
