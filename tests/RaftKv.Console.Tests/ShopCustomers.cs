using System.Collections.Concurrent;
using System.Globalization;
using System.Net.Http.Json;
using System.Text.Json.Nodes;

namespace RaftKv.WebConsole.Tests;

/// <summary>Two customers who order tea all the time, at all replicas in turn. Each order reduces the stock and gets an invoice.</summary>
internal sealed class ShopCustomers : IAsyncDisposable
{
    private readonly ShopFleet _fleet;
    private readonly CancellationTokenSource _leaving = new();
    private readonly ConcurrentQueue<string> _taken = [];
    private readonly ConcurrentQueue<string> _failures = [];
    private readonly Task _ordering;
    private volatile string? _step;

    public ShopCustomers(ShopFleet fleet)
    {
        _fleet = fleet;
        _ordering = Task.WhenAll(OrderAsync("first"), OrderAsync("second"));
    }

    /// <summary>The requests that failed in a planned step at a replica that went on running.</summary>
    public IReadOnlyCollection<string> Failures => _failures;

    private static string Now => TimeProvider.System.GetUtcNow().ToString("HH:mm:ss.fff", CultureInfo.InvariantCulture);

    /// <summary>Takes a step, and waits until some orders were taken after it.</summary>
    /// <param name="planned">What it is called; null for a failure, in which requests may fail.</param>
    /// <param name="step">The step.</param>
    public async Task DuringAsync(string? planned, Func<Task> step)
    {
        _step = planned;
        await step();
        int before = _taken.Count;
        await Until.True(() => _taken.Count >= before + 4, $"orders are taken after '{planned}'");
        TestContext.Current.TestOutputHelper?.WriteLine($"{Now} {planned ?? "a failure"}: {_taken.Count} orders");
    }

    /// <summary>Stops ordering and checks the books.</summary>
    public async Task CheckAsync()
    {
        await _leaving.CancelAsync();
        await _ordering;
        JsonNode? books = null;
        await Until.True(
            async () => (books = await ShopProcess.ShowAsync(_fleet.Client, _fleet.Running[0].Port)) is not null
                && books["invoices"]!.AsArray().Count == books["orders"]!.AsArray().Count,
            "every order has its invoice");
        string[] orders = [.. books!["orders"]!.AsArray().Select(static order => (string)order!["id"]!)];
        JsonNode[] invoices = [.. books["invoices"]!.AsArray().OfType<JsonNode>().OrderBy(static invoice => (long)invoice["number"]!)];
        long[] tokens = [.. invoices.Select(static invoice => (long)invoice["fencingToken"]!)];

        Assert.Empty(_taken.Except(orders));

        // A lost update would have sold one tea twice; two holders of the job would have left numbers or tokens out of order.
        await ShopTracking.RequireAsync(_fleet.Client, _fleet.Running[0].Port, _fleet.Running.Length, orders.Length);
        Assert.Equal(10_000 - orders.Length, (int)books["stock"]!.AsArray().Single(static stock => (string?)stock!["item"] == "tea")!["count"]!);
        Assert.Equal(Enumerable.Range(1, orders.Length), invoices.Select(static invoice => (int)invoice["number"]!));
        Assert.Equal(tokens.Order(), tokens);
        await RequireCatalogAsync(_fleet.Client, _fleet.Running[0].Port, orders.Length);
    }

    /// <summary>The catalog rejects a change that arrives after a later one. So it counts all of them only if the outbox keeps the order.</summary>
    public static async Task RequireCatalogAsync(HttpClient client, int port, int sold)
    {
        JsonNode? tea = null;
        await Until.True(
            async () => (int?)(tea = (await ShopProcess.ShowAsync(client, port))?["catalog"]!.AsArray().SingleOrDefault())?["count"] == 10_000 - sold,
            "the catalog has the last change");
        Assert.Equal(sold, (int)tea!["changes"]!);
    }

    public async ValueTask DisposeAsync()
    {
        await _leaving.CancelAsync();
        await _ordering;
        _leaving.Dispose();
    }

    private async Task OrderAsync(string customer)
    {
        // The shop has 10,000 of each item, which must last for the whole story on a slow machine.
        using PeriodicTimer pause = new(TimeSpan.FromMilliseconds(500), TimeProvider.System);
        for (int order = 0, tries = 0; await pause.WaitForNextTickAsync(CancellationToken.None) && !_leaving.IsCancellationRequested; tries++)
        {
            if (_fleet.Running.Where(static replica => replica.IsServing).ToArray() is not { Length: > 0 } serving)
                continue;
            (ShopFleet.Replica replica, string id, string? step) = (serving[tries % serving.Length], $"{customer}-{order}", _step);
            if (await TryOrderAsync(replica, id) is not { } failure)
            {
                _taken.Enqueue(id);
                order++;
            }
            else if (step is not null && _step is not null && replica.IsServing)
            {
                _failures.Enqueue($"{Now} {step}, at {replica.Volume}: {failure}");
            }
        }
    }

    private async Task<string?> TryOrderAsync(ShopFleet.Replica replica, string id)
    {
        try
        {
            using HttpResponseMessage response =
                await _fleet.Client.PostAsJsonAsync(new Uri($"http://127.0.0.1:{replica.Port}/orders"), new { id, item = "tea", quantity = 1 });
            return response.IsSuccessStatusCode ? null : $"{response.StatusCode} {await response.Content.ReadAsStringAsync()}";
        }
        catch (HttpRequestException e)
        {
            return e.Message;
        }
    }
}
