using RaftKv.Hosting;
using RaftKv.Transactions;

namespace RaftKv.Samples.Orders;

/// <summary>Writes the key <c>report</c> on a schedule. One replica completes each due time.</summary>
internal sealed class SalesReport(IKeyValueStore store) : IScheduledJob
{
    public async Task RunAsync(JobRun run, CancellationToken cancellationToken)
    {
        long parcels = await store.CountAsync(KeyRange.Prefix(Shipping.Parcels), cancellationToken: cancellationToken);
        long orders = await store.CountAsync(KeyRange.Prefix(Shop.Orders), cancellationToken: cancellationToken);
        run.CommitOnCompletion(Transaction.Always(Operation.Put("report", $"{run.DueTime:u}: {parcels} of {orders} orders are shipped")));
    }
}
