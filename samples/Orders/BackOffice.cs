using System.Globalization;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Samples.Orders;

/// <summary>Fills the shelves and writes invoices, on one replica at a time. When that one dies, another goes on where it was.</summary>
internal sealed class BackOffice(IKeyValueStore store, IOptionsMonitor<ShopSettings> settings, ILogger<BackOffice> log)
    : LeaderBackgroundService(store)
{
    private const string LastNumber = "last-invoice";
    private const int CentsEach = 450;

    private static readonly string[] Items = ["coffee", "tea"];
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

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
        RangeResult waiting = await Store.RangeAsync(KeyRange.Prefix(Shop.New), cancellationToken: stoppingToken);
        foreach (KeyValue order in waiting.Items)
            await InvoiceAsync(leadership, order.KeyText[Shop.New.Length..], stoppingToken);

        WatchOptions since = new() { FromRevision = waiting.Revision + 1, ExcludeDeletes = true };
        await foreach (WatchBatch batch in Store.WatchAsync(KeyRange.Prefix(Shop.New), since, stoppingToken))
        {
            foreach (WatchEvent change in batch.Events)
                await InvoiceAsync(leadership, change.Current!.KeyText[Shop.New.Length..], stoppingToken);
        }
    }

    private async Task InvoiceAsync(Leadership leadership, string id, CancellationToken stoppingToken)
    {
        Order order = (await Store.GetAsync(Shop.Orders + id, cancellationToken: stoppingToken))!.ValueAs(ShopJson.Default.Order)!;
        long cents = (long)order.Quantity * CentsEach * (100 - settings.CurrentValue.Discount) / 100;
        // An order is no longer new once it has its invoice, so it gets no second one.
        while (await Store.GetAsync(Shop.New + id, cancellationToken: stoppingToken) is not null)
        {
            KeyValue? last = await Store.GetAsync(LastNumber, cancellationToken: stoppingToken);
            long number = 1 + long.Parse(last?.ValueText ?? "0", CultureInfo.InvariantCulture);
            Invoice invoice = new(number, id, cents, leadership.FencingToken);
            await leadership.TransactAsync(
                Transaction.When(Compare.Version(Shop.New + id).Greater(0), Compare.ModRevision(LastNumber).Equal(last?.ModRevision ?? 0)).Then(
                    Operation.Put(Shop.Invoices + id, invoice, ShopJson.Default.Invoice),
                    Operation.Put(LastNumber, number.ToString(CultureInfo.InvariantCulture)),
                    Operation.Delete(Shop.New + id)),
                stoppingToken);
        }
    }
}
