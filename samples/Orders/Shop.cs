using System.Globalization;
using System.Text;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Options;
using Microsoft.Net.Http.Headers;
using RaftKv.Coordination;
using RaftKv.Transactions;

namespace RaftKv.Samples.Orders;

/// <summary>Takes orders. All its state is in the store, so any replica can serve any customer.</summary>
/// <remarks>
/// Each change is an optimistic transaction, which commits only if nothing that it has read has changed. A lock would not do, because other writers,
/// such as the console, do not take it.
/// </remarks>
internal sealed class Shop(IKeyValueStore store, IOptionsMonitor<ShopSettings> settings, HealthCheckService health)
{
    public const string Orders = "orders/";
    public const string Invoices = "invoices/";

    /// <summary>The queue of orders that have no invoice yet.</summary>
    public const string Unbilled = "unbilled";

    private const string Shelf = "stock/";

    /// <summary>The key of an item's stock.</summary>
    public static string ShelfOf(string item) => Shelf + item;

    /// <summary>Revisions are the same on all replicas, so any of them can check an ETag.</summary>
    public static EntityTagHeaderValue ETagOf(long revision) => new(FormattableString.Invariant($"\"{revision}\""));

    public static bool IsName(string? text) =>
        text is { Length: > 0 and <= 64 } && text.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter == '-');

    /// <summary>Returns null if the stock is not a count. An operator can store any bytes.</summary>
    public static int? CountOf(KeyValue stock) =>
        int.TryParse(stock.Value.Span[Ascii.Trim(stock.Value.Span)], NumberStyles.None, CultureInfo.InvariantCulture, out int count) ? count : null;

    public static string DescribeInvalid(KeyValue stock) =>
        $"The key {stock.KeyText} has the value '{Encoding.UTF8.GetString(stock.Value.Span)}', which is not a count. Correct it, using only digits.";

    /// <summary>Places an order, unless it is placed already. Returns null if the order now exists, and otherwise why it is refused.</summary>
    public async Task<string?> PlaceAsync(OrderRequest request, CancellationToken cancellationToken) => await store.TransactAsync(
        async transaction =>
        {
            Order order = new(request.Id, request.Item, request.Quantity);
            if (await transaction.GetAsync(Orders + order.Id, ShopJson.Default.Order) is { } placed)
                return placed == order ? null : $"The ID {order.Id} belongs to another order. Choose a new ID.";
            if (await transaction.GetPairAsync(ShelfOf(order.Item)) is not { } stock)
                return $"The shop has no {order.Item}.";
            if (CountOf(stock) is not { } count)
                return DescribeInvalid(stock);
            if (count < order.Quantity)
                return $"There is not enough {order.Item}.";

            transaction.Put(Orders + order.Id, order, ShopJson.Default.Order);
            await SetStockAsync(transaction, new Stock(order.Item, count - order.Quantity), cancellationToken);
            await store.Queues.EnqueueAsync(transaction, Unbilled, order, ShopJson.Default.Order, cancellationToken: cancellationToken);
            return null;
        },
        cancellationToken: cancellationToken);

    /// <summary>Sets an item's stock, and returns its new ETag. Returns null if the stock has none of the given ETags, as after an order.</summary>
    public async Task<EntityTagHeaderValue?> CorrectStockAsync(
        Stock corrected, IList<EntityTagHeaderValue> ifMatch, CancellationToken cancellationToken)
    {
        (bool matches, long revision) = await store.TransactWithRevisionAsync(
            async transaction =>
            {
                if (await transaction.GetPairAsync(ShelfOf(corrected.Item)) is not { } stock
                    || !ifMatch.Any(tag => tag.Equals(EntityTagHeaderValue.Any) || tag.Compare(ETagOf(stock.ModRevision), useStrongComparison: true)))
                    return false;
                await SetStockAsync(transaction, corrected, cancellationToken);
                return true;
            },
            cancellationToken: cancellationToken);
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
        // This check names each live setting that was refused.
        HealthReport report = await health.CheckHealthAsync(static check => check.Tags.Contains("settings"), cancellationToken);
        string[] problems =
        [
            .. report.Entries.Values.Where(static check => check.Status != HealthStatus.Healthy).Select(static check => $"{check.Description}"),
            .. Items(0).Where(static stock => CountOf(stock) is null).Select(DescribeInvalid),
        ];
        return new ShopView(
            settings.CurrentValue.Title,
            settings.CurrentValue.Discount,
            [.. Items(0).Select(static pair => new ShelfView(pair.KeyText[Shelf.Length..], CountOf(pair)))],
            [.. Items(1).Select(static pair => pair.ValueAs(ShopJson.Default.Order)!)],
            [.. Items(2).Select(static pair => pair.ValueAs(ShopJson.Default.Invoice)!)],
            [.. Items(3).Select(static pair => pair.ValueAs(ShopJson.Default.Listing)!)],
            problems);
    }

    private async Task SetStockAsync(OptimisticTransaction transaction, Stock stock, CancellationToken cancellationToken)
    {
        transaction.Put(ShelfOf(stock.Item), stock.Count.ToString(CultureInfo.InvariantCulture));
        await store.Queues.EnqueueAsync(transaction, CatalogExport.Outbox, stock, ShopJson.Default.Stock, group: stock.Item, cancellationToken);
    }
}
