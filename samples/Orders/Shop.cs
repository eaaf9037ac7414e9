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

    /// <summary>Places an order, or returns the existing order with the same ID. Returns null if the stock is too low.</summary>
    public async Task<Order?> PlaceAsync(OrderRequest request, CancellationToken cancellationToken)
    {
        if (request.Quantity < 1 || !IsName(request.Id) || !IsName(request.Item))
        {
            throw new InvalidRequestException(
                RequestError.Contradiction, "An order has an id and an item of letters, digits and '-', and a quantity from 1.");
        }

        await using LockHandle shelf = await store.Locks.AcquireAsync($"locks/{Shelf}{request.Item}", Briefly, cancellationToken);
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
                await store.Queues.PrepareEnqueueAsync(Unbilled, order, ShopJson.Default.Order, cancellationToken: cancellationToken)),
            cancellationToken);
        return order;
    }

    /// <summary>Reads the stock, the orders and the invoices.</summary>
    public async Task<ShopView> ShowAsync(CancellationToken cancellationToken)
    {
        TransactionResult found = await store.TransactAsync(
            Transaction.Always(
                Operation.Range(KeyRange.Prefix(Shelf)), Operation.Range(KeyRange.Prefix(Orders)), Operation.Range(KeyRange.Prefix(Invoices))),
            cancellationToken);
        IReadOnlyList<KeyValue> Items(int at) => ((RangeResult)found.Results[at]).Items;
        return new ShopView(
            settings.CurrentValue.Title,
            settings.CurrentValue.Discount,
            [.. Items(0).Select(static pair => new Stock(pair.KeyText[Shelf.Length..], int.Parse(pair.ValueText, CultureInfo.InvariantCulture)))],
            [.. Items(1).Select(static pair => pair.ValueAs(ShopJson.Default.Order)!)],
            [.. Items(2).Select(static pair => pair.ValueAs(ShopJson.Default.Invoice)!)]);
    }

    private static bool IsName(string? text) =>
        text is { Length: > 0 and <= 64 } && text.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter == '-');
}
