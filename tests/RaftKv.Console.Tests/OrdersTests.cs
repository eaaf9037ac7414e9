using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Microsoft.Playwright;
using RaftKv.Client;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.WebConsole.Tests;

/// <summary>The sample samples/Orders, started by its one command.</summary>
[Collection(ShopProcess.Alone)]
[Long]
public sealed partial class OrdersTests
{
    [Fact, Slow]
    public async Task No_order_is_lost_and_each_has_one_invoice_while_replicas_are_killed()
    {
        const int OrdersPerRound = 10;
        using TemporaryFolder folder = new();
        int[] ports = [.. FreePorts.Pick(10).Select(free => free.Port)];
        using HttpClient client = new();
        using ShopProcess shop = ShopProcess.Start($"--Ports={string.Join(',', ports)}", $"--Data={folder.Path}");
        int frontEnd = ports[0];
        int[] doors = ports[1..4];
        await Task.WhenAll(ports[..4].Select(port => ShopProcess.ReadyAsync(client, port)));

        for (int round = 0; round < doors.Length; round++)
        {
            int number = round + 1;
            int[] processes = Processes(shop, number);
            Task orders = Task.Run(async () =>
            {
                for (int order = 0; order < OrdersPerRound; order++)
                    await ShopProcess.OrderAsync(client, order % 2 == 0 ? [frontEnd] : doors, $"order-{number}-{order}");
            });
            using (Process replica = Process.GetProcessById(processes[^1]))
                replica.Kill();
            await orders;
            await Until.True(() => Processes(shop, number).Length > processes.Length, $"replica {number} is started again");
            await ShopProcess.ReadyAsync(client, doors[round]);
        }

        int sold = OrdersPerRound * doors.Length;
        JsonNode? books = null;
        await Until.True(
            async () => (books = await ShopProcess.ShowAsync(client, frontEnd))?["invoices"]!.AsArray().Count >= sold,
            "every order has its invoice");
        await ShopTracking.RequireAsync(client, doors[0], doors.Length, sold);
        Assert.Equal(sold, books!["orders"]!.AsArray().Count);
        Assert.Equal(
            Enumerable.Range(1, sold), books["invoices"]!.AsArray().Select(invoice => (int)invoice!["number"]!).Order());
        Assert.Equal(10_000 - sold, (int)books["stock"]!.AsArray().Single(stock => (string?)stock!["item"] == "tea")!["count"]!);
        await RequireShippedAndReportedAsync(ports[7], sold);
        await ShopCustomers.RequireCatalogAsync(client, frontEnd, sold);
    }

    [Fact, Slow]
    public async Task The_page_shows_an_order_and_its_invoice_from_the_feeds()
    {
        await using Browser browser = await Browser.OpenAsync();
        using TemporaryFolder folder = new();
        int[] ports = [.. FreePorts.Pick(10).Select(free => free.Port)];
        using HttpClient client = new();
        using ShopProcess shop = ShopProcess.Start($"--Ports={string.Join(',', ports)}", $"--Data={folder.Path}");
        await ShopProcess.ReadyAsync(client, ports[0]);
        IPage page = await browser.NewPageAsync(800, 600);
        await page.GotoAsync($"http://127.0.0.1:{ports[0]}/");

        await ShopProcess.OrderAsync(client, [ports[0]], "first");

        await Assertions.Expect(page.Locator("#orders td")).ToHaveTextAsync(["first", "1 tea", "1", "4.50"]);
    }

    private static async Task RequireShippedAndReportedAsync(int port, int sold)
    {
        await using RaftKvClient store = new(new RaftKvClientOptions { EndPoints = $"127.0.0.1:{port}", RequestTimeout = Until.WaitLimit });
        await Until.True(async () => await store.CountAsync(KeyRange.Prefix("parcels/")) == sold, "every order is shipped");
        Assert.All((await store.RangeAsync(KeyRange.Prefix("parcels/"))).Items, static parcel => Assert.Equal(1, parcel.Version));
        await Until.True(
            async () => (await store.GetAsync("report"))?.ValueText.Contains($"{sold} of {sold}", StringComparison.Ordinal) == true,
            "the job reports all orders");
    }

    private static int[] Processes(ShopProcess shop, int replica) =>
    [
        .. shop.Lines.Select(line => Started().Match(line)).Where(match => match.Success && match.Groups[1].Value == $"{replica}")
            .Select(match => int.Parse(match.Groups[2].Value, CultureInfo.InvariantCulture)),
    ];

    [GeneratedRegex(@"^Replica (\d) is process (\d+),")]
    private static partial Regex Started();
}
