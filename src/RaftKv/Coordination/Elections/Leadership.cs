using System.Runtime.CompilerServices;
using RaftKv.Transactions;

namespace RaftKv.Coordination;

/// <summary>This instance's leadership of an election. <see cref="Hold.Lost"/> is also canceled when the election loop is stopped.</summary>
public sealed class Leadership : Hold
{
    internal Leadership(WaitQueueEntry entry)
        : base(entry)
    {
    }

    /// <summary>Publishes a new value to the observers of the election.</summary>
    /// <param name="value">The new value.</param>
    /// <param name="cancellationToken">Cancels the wait. The value may still be published.</param>
    /// <exception cref="RaftKvException">
    /// With <see cref="RaftKvError.LeaseNotFound"/>, this instance is no longer the leader, and nothing was written.
    /// </exception>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
    public async ValueTask ProclaimAsync(ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default) =>
        await TransactAsync(Transaction.Always(Operation.Put(WaitEntry.Key, value, new PutOptions { Lease = WaitEntry.Lease.Id })), cancellationToken)
            .InPlace();
}
