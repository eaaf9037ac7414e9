using RaftKv.Hosting;

namespace RaftKv.Samples.Orders;

/// <summary>Tells a catalog about each change of the stock. The outbox has a group for each item, so its changes arrive in their order.</summary>
internal sealed class CatalogExport(IKeyValueStore store) : IQueueHandler<Stock>
{
    public const string Outbox = "stock-changes";

    /// <summary>These keys stand in for another system, so they are written apart from the completion.</summary>
    public const string Listings = "catalog/";

    public async Task HandleAsync(QueueDelivery<Stock> delivery, CancellationToken cancellationToken)
    {
        // After a crash, a change can arrive twice. The receiver recognizes that by the number.
        (Stock stock, long number) = (delivery.Value, delivery.SequenceNumber);
        await store.TransactAsync(
            async transaction =>
            {
                Listing? last = await transaction.GetAsync(Listings + stock.Item, ShopJson.Default.Listing);
                if (number > (last?.SequenceNumber ?? 0))
                {
                    Listing next = new(stock.Item, stock.Count, (last?.Changes ?? 0) + 1, number);
                    transaction.Put(Listings + stock.Item, next, ShopJson.Default.Listing);
                }
            },
            cancellationToken: cancellationToken);
    }
}
