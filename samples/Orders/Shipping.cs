using RaftKv.Hosting;
using RaftKv.Transactions;

namespace RaftKv.Samples.Orders;

/// <summary>Ships invoiced orders. Their order does not matter, so all replicas share the queue.</summary>
internal sealed class Shipping : IQueueHandler<Order>
{
    public const string Queue = "unshipped";
    public const string Parcels = "parcels/";

    public Task HandleAsync(QueueDelivery<Order> delivery, CancellationToken cancellationToken)
    {
        // A handler may start several times for one order, but this write is committed once.
        Order order = delivery.Value;
        delivery.CommitOnCompletion(Transaction.Always(Operation.Put(Parcels + order.Id, $"{order.Quantity} x {order.Item}")));
        return Task.CompletedTask;
    }
}
