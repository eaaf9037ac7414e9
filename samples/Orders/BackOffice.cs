using System.Globalization;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Transactions;

namespace RaftKv.Samples.Orders;

/// <summary>Stocks the shelves and writes invoices, on one replica at a time. If that replica dies, another one resumes the work.</summary>
internal sealed class BackOffice(IKeyValueStore store, IOptionsMonitor<ShopSettings> settings, ILogger<BackOffice> log)
    : LeaderBackgroundService(store)
{
    private const string LastNumber = "last-invoice";
    private const int CentsEach = 450;

    private static readonly string[] Items = ["coffee", "tea"];
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Another replica takes over this long after the holder dies, plus one Raft election if the holder also led the cluster. A Raft election takes
    /// longer than this, so the holder loses its leadership in one. The next holder resumes the work.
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
                // The cluster briefly has no leader. The retry finds the unfinished work, and does not repeat finished work.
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
        // Invoice numbers have no gaps, so one consumer writes them. Shipping can run on all replicas, so it uses AddQueueHandler instead.
        TakeOptions taking = new() { TimeToLive = TimeToLive, WaitTimeout = Timeout.InfiniteTimeSpan, AttemptsMax = 20 };
        while (await Store.Queues.TakeAsync(Shop.Unbilled, taking, stoppingToken) is { } item)
        {
            await using (item)
            {
                try
                {
                    await InvoiceAsync(leadership, item, stoppingToken);
                }
                catch (Exception unreadable) when (unreadable is JsonException or FormatException or OverflowException)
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
                await Store.Queues.PrepareEnqueueAsync(Shipping.Queue, order, ShopJson.Default.Order, cancellationToken: stoppingToken),
                Operation.Put(LastNumber, number.ToString(CultureInfo.InvariantCulture))),
            stoppingToken);
    }
}
