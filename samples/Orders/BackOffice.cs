using System.Globalization;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Transactions;

namespace RaftKv.Samples.Orders;

/// <summary>Fills the shelves and writes invoices, on one replica at a time. When that one dies, another goes on where it was.</summary>
internal sealed class BackOffice(IKeyValueStore store, IOptionsMonitor<ShopSettings> settings, ILogger<BackOffice> log)
    : LeaderBackgroundService(store)
{
    private const string LastNumber = "last-invoice";
    private const int CentsEach = 450;

    private static readonly string[] Items = ["coffee", "tea"];
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The job has a new holder this long after the old one died, and an election later if that one led the cluster too. An election costs the turn,
    /// as it takes longer than this; the next holder goes on where the job was.
    /// </summary>
    protected override TimeSpan TimeToLive => TimeSpan.FromMilliseconds(500);

    /// <inheritdoc/>
    protected override async Task LeadAsync(Leadership leadership, CancellationToken stoppingToken)
    {
        while (true)
        {
            try
            {
                await WorkAsync(leadership, stoppingToken);
            }
            catch (RaftKvException failed)
            {
                // Nobody leads the cluster for a moment. What was not done is found again; what was done is not done twice.
                log.LogInformation(failed, "The back office will retry shortly.");
                await Task.Delay(Pause, stoppingToken);
            }
        }
    }

    private async Task WorkAsync(Leadership leadership, CancellationToken stoppingToken)
    {
        foreach (string item in Items)
        {
            await leadership.TransactAsync(
                Transaction.When(Compare.Version(Shop.ShelfOf(item)).Equal(0)).Then(Operation.Put(Shop.ShelfOf(item), "10000")), stoppingToken);
        }
        // Invoice numbers have no gaps, so one consumer writes them. Work that can run on all replicas would use AddQueueHandler instead.
        TakeOptions taking = new() { TimeToLive = TimeToLive, WaitTimeout = Timeout.InfiniteTimeSpan, AttemptsMax = 20 };
        while (await Store.Queues.TakeAsync(Shop.Unbilled, taking, stoppingToken) is { } item)
        {
            await using (item)
            {
                try
                {
                    await InvoiceAsync(leadership, item, stoppingToken);
                }
                catch (JsonException unreadable)
                {
                    await item.AbandonAsync(RetryDelay, unreadable.Message, stoppingToken);
                }
            }
        }
    }

    // The invoice is written in the transaction that removes the order from the queue, so no order gets two.
    private async Task InvoiceAsync(Leadership leadership, QueueItem item, CancellationToken stoppingToken)
    {
        Order order = JsonSerializer.Deserialize(item.Value.Span, ShopJson.Default.Order) ?? throw new JsonException("The order is null.");
        long cents = (long)order.Quantity * CentsEach * (100 - settings.CurrentValue.Discount) / 100;
        KeyValue? last = await Store.GetAsync(LastNumber, cancellationToken: stoppingToken);
        long number = 1 + long.Parse(last?.ValueText ?? "0", CultureInfo.InvariantCulture);
        // If a condition is false, the caller releases the item, and it is delivered again.
        await item.TryCompleteAsync(
            Transaction.When(leadership.Guard, Compare.ModRevision(LastNumber).Equal(last?.ModRevision ?? 0)).Then(
                Operation.Put(Shop.Invoices + order.Id, new Invoice(number, order.Id, cents, leadership.FencingToken), ShopJson.Default.Invoice),
                Operation.Put(LastNumber, number.ToString(CultureInfo.InvariantCulture))),
            stoppingToken);
    }
}
