using Microsoft.Playwright;
using RaftKv.Coordination;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Transactions;
using static Microsoft.Playwright.Assertions;

namespace RaftKv.WebConsole.Tests;

/// <summary>The page "Leases and locks" in a real browser.</summary>
[Long]
[Collection(ShopProcess.Alone)]
public sealed class LockPageTests
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private static readonly LockOptions Lasting = new() { TimeToLive = Hour, WaitTimeout = Hour };

    [Fact, Slow]
    public async Task Hundreds_of_locks_of_another_member_beside_thousands_of_sessions_are_all_listed_with_their_holders()
    {
        string members = string.Join(',', FreePorts.Pick(2).Select((address, at) => $"{at + 1}={address}"));
        ConsoleHost[] hosts = await Task.WhenAll(Enumerable.Range(1, 2).Select(
            member => ConsoleHost.StartAsync(settings: new() { ["RaftKv:NodeId"] = $"{member}", ["RaftKv:Members"] = members })));
        await using ConsoleHost host = hosts[0];
        await using ConsoleHost other = hosts[1];
        await Task.WhenAll(Enumerable.Range(1, 5000).Select(async id =>
            await host.Store.PutAsync($"cache/session-{id}", "", new PutOptions { Lease = (await host.Store.Leases.GrantAsync(Hour, id)).Id })));
        string[] names = [.. Enumerable.Range(0, 300).Select(at => $"order-{at:000}")];
        LockHandle[] holders = await Task.WhenAll(names.Select(name => other.Store.Locks.AcquireAsync(name, Lasting).AsTask()));
        await Task.WhenAll(names.Select(name => AddClientAsync(host.Store, name)));
        await using Browser browser = await Browser.OpenAsync();
        IPage page = await OpenAsync(browser, host);

        foreach (LockHandle[] listed in holders.Chunk(25))
        {
            await Expect(Cells(page, "Name")).ToHaveTextAsync(listed.Select(holder => holder.Name));
            await Expect(Cells(page, "Fencing token")).ToHaveTextAsync(listed.Select(holder => $"{holder.FencingToken}"));
            await Expect(Cells(page, "Held by")).ToContainTextAsync(listed.Select(_ => "Member 2"));
            await Expect(Cells(page, "Waiting")).ToContainTextAsync(listed.Select(_ => "a client"));
            if (listed[^1] != holders[^1])
                await page.Locator(".locks").GetByText("Next page").ClickAsync();
        }
        await Expect(page.Locator(".locks").GetByText("Next page")).ToBeHiddenAsync();
        await page.GetByLabel("Name contains").FillAsync("r-17");
        await page.Keyboard.PressAsync("Enter");
        await Expect(Cells(page, "Name")).ToHaveTextAsync(names[170..180]);
        await page.Locator(".leases").GetByText("Next page").ClickAsync();
        await Expect(Cells(page, "Keys").First).ToHaveTextAsync("cache/session-21");
    }

    [Theory, Slow]
    [InlineData("shared lock", 2, 1)]
    [InlineData("semaphore", 3, 1)]
    [InlineData("barrier", 0, 2)]
    [InlineData("service", 2, 0)]
    [InlineData("clients", 0, 2)]
    public async Task Each_kind_shows_its_true_holders_and_waiters_or_claims_nothing(string kind, int holders, int waiters)
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync();
        using CancellationTokenSource leaving = new();
        KeyValueStore store = host.Store;
        for (int at = 0; at < holders + waiters; at++)
        {
            _ = kind switch
            {
                "shared lock" => store.Locks.AcquireAsync(
                    "k", new LockOptions { TimeToLive = Hour, WaitTimeout = Hour, Shared = at < holders }, leaving.Token).AsTask(),
                "semaphore" => store.Semaphores.AcquireAsync("k", 3, Lasting, leaving.Token).AsTask(),
                "barrier" => store.Barriers.SignalAndWaitAsync("k", 3, Lasting, leaving.Token).AsTask(),
                "service" => store.Services.RegisterAsync("k", "address"u8.ToArray(), Lasting).AsTask(),
                _ => AddClientAsync(store, "k"),
            };
            await Until.True(async () => await store.CountAsync(KeyRange.Prefix("k/")) == at + 1, "the contender has its key");
        }
        await using Browser browser = await Browser.OpenAsync();
        IPage page = await OpenAsync(browser, host);

        await Expect(Cells(page, "Name")).ToHaveTextAsync("k");
        await Expect(Cells(page, "Held by").Locator(".person")).ToHaveCountAsync(holders);
        await Expect(Cells(page, "Waiting").Locator(".person")).ToHaveCountAsync(waiters);
        await Expect(Cells(page, "Kind")).ToContainTextAsync(
            kind switch { "shared lock" => "lock", "clients" => "The keys cannot tell", _ => kind }, new() { IgnoreCase = true });
        await Expect(page.Locator("main")).ToContainTextAsync("queued inside a process");
        await leaving.CancelAsync();
    }

    [Theory, Slow]
    [InlineData("nothing")]
    [InlineData("fails")]
    [InlineData("hangs")]
    public async Task The_page_follows_a_new_holder_and_marks_what_it_cannot_refresh(string trouble)
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync();
        LockHandle first = await host.Store.Locks.AcquireAsync("k", Lasting);
        await using Browser browser = await Browser.OpenAsync();
        IPage page = await OpenAsync(browser, host);
        await Expect(Cells(page, "Fencing token")).ToHaveTextAsync($"{first.FencingToken}");
        TaskCompletionSource repaired = new();
        if (trouble != "nothing")
        {
            await page.RouteAsync("**/api/locks*", async route =>
            {
                await (trouble == "hangs" ? repaired.Task : Task.CompletedTask);
                await (repaired.Task.IsCompleted ? route.ContinueAsync() : route.AbortAsync());
            });
            await Expect(page.Locator(".locks [role=status]")).ToContainTextAsync("Stale: this was read");
            await Expect(page.Locator(".locks .outdated")).ToContainTextAsync("Member 1");
        }

        await first.DisposeAsync();
        await using LockHandle second = await host.Store.Locks.AcquireAsync("k", Lasting);
        repaired.SetResult();

        await Expect(Cells(page, "Fencing token")).ToHaveTextAsync($"{second.FencingToken}");
        await Expect(page.Locator(".locks [role=status]")).ToBeHiddenAsync();
    }

    [Fact]
    public async Task Many_waiters_and_keys_are_readable_on_a_phone()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync();
        await using LockHandle held = await host.Store.Locks.AcquireAsync("k", Lasting);
        for (int waiter = 0; waiter < 6; waiter++)
            await AddClientAsync(host.Store, "k");
        PutOptions leased = new() { Lease = (await host.Store.Leases.GrantAsync(Hour)).Id };
        await host.Store.TransactAsync(
            Transaction.Always([.. Enumerable.Range(0, 8).Select(at => Operation.Put($"sessions/user-{at}", "", leased))]));
        await using Browser browser = await Browser.OpenAsync();
        IPage page = await OpenAsync(browser, host, width: 390);

        await Expect(page.Locator(".person")).ToHaveCountAsync(7);
        await Expect(page.GetByText("sessions/user-")).ToHaveCountAsync(8);
        Assert.InRange(await Browser.NarrowestWidthAsync(page.Locator(".person, .leases td a")), 80, 390);
        Assert.True(await page.EvaluateAsync<bool>("document.documentElement.scrollWidth <= innerWidth"), "The page is wider than the phone.");
    }

    // Writes the key that a client of the etcd API would.
    internal static async Task AddClientAsync(KeyValueStore store, string name)
    {
        long lease = (await store.Leases.GrantAsync(Hour)).Id;
        await store.PutAsync($"{name}/{lease:x}", "", new PutOptions { Lease = lease });
    }

    private static async Task<IPage> OpenAsync(Browser browser, ConsoleHost host, int width = 1200)
    {
        IPage page = await browser.NewPageAsync(width, height: 900);
        await page.GotoAsync($"{host.Address}#/leases");
        return page;
    }

    private static ILocator Cells(IPage page, string column) => page.Locator($"td[data-label='{column}']");
}
