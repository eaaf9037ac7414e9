using System.Text;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>An item of a queue that nobody else has meanwhile. Given back, or lost, it goes to the next one in its old place.</summary>
public sealed class QueueItem : Hold
{
    private readonly ReadOnlyMemory<byte> _key;

    internal QueueItem(Place place, KeyValue pair)
        : base(place) => (_key, Value) = (pair.Key, pair.Value);

    /// <summary>What was put in.</summary>
    public ReadOnlyMemory<byte> Value { get; }

    /// <summary><see cref="Value"/> read as UTF-8.</summary>
    public string ValueText => Encoding.UTF8.GetString(Value.Span);

    /// <summary>Says that it is done: it leaves the queue.</summary>
    /// <param name="results">What is written together with that, or not at all; so the work is done once, whoever dies.</param>
    /// <param name="cancellationToken">Ends the wait; it may be done all the same.</param>
    /// <exception cref="RaftKvException">
    /// <see cref="RaftKvError.LeaseNotFound"/>: it is not held any more, somebody else does it, and nothing was written. Else it says whether it was.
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
