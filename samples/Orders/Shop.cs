using System.Globalization;
using Microsoft.Extensions.Options;
using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Samples.Orders;

/// <summary>Takes orders. All its state is in the store, so any replica can serve any customer.</summary>
internal sealed class Shop(IKeyValueStore store, IOptionsMonitor<ShopSettings> settings)
{
    public const string Orders = "orders/";
    public const string Invoices = "invoices/";

    /// <summary>The queue of orders that have no invoice yet.</summary>
    public const string Unbilled = "unbilled";

    private const string Shelf = "stock/";

    // If a replica dies while it holds a shelf's lock, the others wait this long.
    private static readonly LockOptions Briefly = new() { TimeToLive = TimeSpan.FromSeconds(2) };

    /// <summary>The key of an item's stock.</summary>
    public static string ShelfOf(string item) => Shelf + item;

    /// <summary>Revisions are the same on all replicas, so any of them can check an ETag.</summary>
    public static string ETagOf(long revision) => FormattableString.Invariant($"\"{revision}\"");

    public static bool IsName(string? text) =>
        text is { Length: > 0 and <= 64 } && text.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter == '-');

    /// <summary>Places an order, or returns the existing order with the same ID. Returns null if the stock is too low.</summary>
    public async Task<Order?> PlaceAsync(OrderRequest request, CancellationToken cancellationToken)
    {
        await using LockHandle shelf = await LockShelfAsync(request.Item, cancellationToken);
        if (await store.GetAsync(Orders + request.Id, cancellationToken: cancellationToken) is { } taken)
            return taken.ValueAs(ShopJson.Default.Order);
        KeyValue? stock = await store.GetAsync(ShelfOf(request.Item), cancellationToken: cancellationToken);
        int left = int.Parse(stock?.ValueText ?? "0", CultureInfo.InvariantCulture) - request.Quantity;
        if (left < 0)
            return null;

        Order order = new(request.Id, request.Item, request.Quantity);
        // The writes are atomic, and are rejected if the lock has been lost.
        await shelf.TransactAsync(
            Transaction.Always(
                Operation.Put(ShelfOf(request.Item), left.ToString(CultureInfo.InvariantCulture)),
                Operation.Put(Orders + order.Id, order, ShopJson.Default.Order),
                await store.Queues.PrepareEnqueueAsync(
                    CatalogExport.Outbox, new Stock(order.Item, left), ShopJson.Default.Stock, group: order.Item, cancellationToken),
                await store.Queues.PrepareEnqueueAsync(Unbilled, order, ShopJson.Default.Order, cancellationToken: cancellationToken)),
            cancellationToken);
        return order;
    }

    /// <summary>Sets an item's stock, and returns its new ETag. Returns null if the stock has changed since the given ETag, as by an order.</summary>
    public async Task<string?> CorrectStockAsync(string item, int count, string? etag, CancellationToken cancellationToken)
    {
        await using LockHandle shelf = await LockShelfAsync(item, cancellationToken);
        (bool matches, long revision) = await shelf.TransactWithRevisionAsync(
            async transaction =>
            {
                if (await transaction.GetPairAsync(ShelfOf(item)) is not { } stock || ETagOf(stock.ModRevision) != etag)
                    return false;
                transaction.Put(ShelfOf(item), count.ToString(CultureInfo.InvariantCulture));
                await store.Queues.EnqueueAsync(
                    transaction, CatalogExport.Outbox, new Stock(item, count), ShopJson.Default.Stock, group: item, cancellationToken);
                return true;
            },
            cancellationToken);
        return matches ? ETagOf(revision) : null;
    }

    /// <summary>Reads the stock, the orders, the invoices and the catalog.</summary>
    public async Task<ShopView> ShowAsync(CancellationToken cancellationToken)
    {
        TransactionResult found = await store.TransactAsync(
            Transaction.Always(
                Operation.Range(KeyRange.Prefix(Shelf)), Operation.Range(KeyRange.Prefix(Orders)), Operation.Range(KeyRange.Prefix(Invoices)),
                Operation.Range(KeyRange.Prefix(CatalogExport.Listings))),
            cancellationToken);
        IReadOnlyList<KeyValue> Items(int at) => ((RangeResult)found.Results[at]).Items;
        return new ShopView(
            settings.CurrentValue.Title,
            settings.CurrentValue.Discount,
            [.. Items(0).Select(static pair => new Stock(pair.KeyText[Shelf.Length..], int.Parse(pair.ValueText, CultureInfo.InvariantCulture)))],
            [.. Items(1).Select(static pair => pair.ValueAs(ShopJson.Default.Order)!)],
            [.. Items(2).Select(static pair => pair.ValueAs(ShopJson.Default.Invoice)!)],
            [.. Items(3).Select(static pair => pair.ValueAs(ShopJson.Default.Listing)!)]);
    }

    private ValueTask<LockHandle> LockShelfAsync(string item, CancellationToken cancellationToken) =>
        store.Locks.AcquireAsync($"locks/{ShelfOf(item)}", Briefly, cancellationToken);
}
