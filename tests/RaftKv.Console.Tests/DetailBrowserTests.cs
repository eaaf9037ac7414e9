using Microsoft.Playwright;
using RaftKv.Coordination;
using static Microsoft.Playwright.Assertions;

namespace RaftKv.WebConsole.Tests;

/// <summary>An operator edits a key, follows a lease, and lists the holders of a lock, in a real browser.</summary>
[Long]
[Collection(ShopProcess.Alone)]
public sealed class DetailBrowserTests(SharedBrowser browser) : IClassFixture<SharedBrowser>
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    [Theory]
    [InlineData("Save")]
    [InlineData("Delete…")]
    [InlineData(null)]
    public async Task A_key_that_has_expired_is_called_missing_before_Save_creates_a_permanent_one(string? pressedAfterExpiry)
    {
        await using IBrowserContext window = await browser.NewWindowAsync();
        await using ConsoleHost host = await ConsoleHost.StartAsync(static console => console.AllowsWrites = true);
        long lease = (await host.Store.Leases.GrantAsync(Hour)).Id;
        await host.Store.PutAsync("k", "stored", new PutOptions { Lease = lease });
        IPage page = await OpenAsync(window, host, "key/aw");
        await Expect(page.GetByLabel("Value")).ToHaveValueAsync("stored");

        await host.Store.Leases.RevokeAsync(lease);
        await (pressedAfterExpiry is null ? page.ReloadAsync() : Button(page, pressedAfterExpiry).ClickAsync());
        if (pressedAfterExpiry == "Delete…")
            await page.Locator("#dialog-yes").ClickAsync();

        await Expect(page.Locator("main")).ToContainTextAsync("This key does not exist");
        await Expect(page.Locator("main")).ToContainTextAsync("Save creates a permanent key");
        await Expect(Button(page, "Delete…")).ToBeDisabledAsync();
        Assert.Contains("does not exist", (string?)(await host.PostAsync("api/key", new { key = "aw", revision = 0 })).Response["error"]);
        Assert.Null(await host.Store.GetAsync("k"));
        await Button(page, "Save").ClickAsync();
        await Expect(page.Locator("main")).ToContainTextAsync("Version 1");
    }

    [Fact]
    public async Task After_a_conflict_the_editor_keeps_the_typed_text_beside_the_stored_one()
    {
        await using IBrowserContext window = await browser.NewWindowAsync();
        await using ConsoleHost host = await ConsoleHost.StartAsync(static console => console.AllowsWrites = true);
        await host.Store.PutAsync("k", "first");
        IPage page = await OpenAsync(window, host, "key/aw");
        await Expect(page.GetByLabel("Value")).ToHaveValueAsync("first");
        await page.GetByLabel("Value").FillAsync("mine");
        await host.Store.PutAsync("k", "theirs");

        await Button(page, "Save").DblClickAsync(new() { Delay = 100 });
        await Expect(page.Locator("#notice")).ToContainTextAsync("Nothing was written");
        await Button(page, "Refresh").ClickAsync();

        await Expect(page.Locator("main p[role=status]")).ToContainTextAsync("Version 2");
        await Expect(page.GetByLabel("Value")).ToHaveValueAsync("mine");
        await Expect(page.Locator(".value")).ToContainTextAsync("theirs");
        await Button(page, "Save").ClickAsync();
        await Expect(page.Locator("main p[role=status]")).ToContainTextAsync("Version 3");
        await page.GetByLabel("Value").FillAsync("unwanted");
        await Button(page, "Discard my text").ClickAsync();
        await Expect(page.GetByLabel("Value")).ToHaveValueAsync("mine");
    }

    [Fact]
    public async Task The_typed_text_survives_the_loss_of_the_permission_to_write()
    {
        await using IBrowserContext window = await browser.NewWindowAsync();
        await using ConsoleHost host = await ConsoleHost.StartAsync(static console => console.WritePolicy = "Operators");
        await window.SetExtraHTTPHeadersAsync([new(ConsoleHost.OperatorHeader, "alice")]);
        IPage page = await OpenAsync(window, host, "key/");
        await page.GetByLabel("Value").FillAsync("typed");

        await window.SetExtraHTTPHeadersAsync([]);
        // The second request begins after the page has processed the response to the first.
        for (int request = 0; request < 2; request++)
            await page.WaitForRequestAsync("**/api/status");

        await Expect(page.GetByLabel("Value")).ToHaveValueAsync("typed");
    }

    [Fact]
    public async Task A_key_and_a_lock_link_to_their_lease_and_a_lease_is_found_by_its_ID()
    {
        await using IBrowserContext window = await browser.NewWindowAsync();
        await using ConsoleHost host = await ConsoleHost.StartAsync();
        await Task.WhenAll(Enumerable.Range(1, 50).Select(id => host.Store.Leases.GrantAsync(Hour, id).AsTask()));
        await host.Store.PutAsync("k", "", new PutOptions { TimeToLive = Hour });
        await host.Store.PutAsync("held/2b", "", new PutOptions { Lease = 0x2b });
        IPage page = await OpenAsync(window, host, "key/aw");
        ILocator keys = page.Locator("td[data-label=Keys]");

        await page.Locator("main p[role=status] a").ClickAsync();
        await Expect(keys).ToHaveTextAsync(["k"]);
        await page.Locator(".person a").ClickAsync();
        await Expect(keys).ToHaveTextAsync(["held/2b"]);

        foreach ((string id, string expected) in new[] { (" 0x002A ", "2a"), ("ff", "no such lease"), ("tea", "hexadecimal digits") })
        {
            await page.GetByLabel("Lease ID").FillAsync(id);
            await page.Keyboard.PressAsync("Enter");
            await Expect(page.Locator(".leases")).ToContainTextAsync(expected);
        }
    }

    [Theory]
    [InlineData("semaphore", 20)]
    [InlineData("shared lock", 24)]
    public async Task Every_holder_and_waiter_of_a_crowded_lock_can_be_reached(string kind, int holders)
    {
        const int Contenders = 45;
        await using IBrowserContext window = await browser.NewWindowAsync();
        await using ConsoleHost host = await ConsoleHost.StartAsync();
        using CancellationTokenSource leaving = new();
        // Its name contains the other's, and comes first.
        await using LockHandle other = await host.Store.Locks.AcquireAsync("a/k", new LockOptions { TimeToLive = Hour });
        for (int at = 0; at < Contenders; at++)
        {
            LockOptions options = new() { TimeToLive = Hour, WaitTimeout = Hour, Shared = kind == "shared lock" && at != holders };
            _ = kind == "semaphore" && at <= holders ? host.Store.Semaphores.AcquireAsync("k", holders, options, leaving.Token).AsTask()
                : at <= holders ? host.Store.Locks.AcquireAsync("k", options, leaving.Token).AsTask()
                : LockPageTests.AddClientAsync(host.Store, "k");
            await Until.True(async () => await host.Store.CountAsync(KeyRange.Prefix("k/")) == at + 1, "the contender has its key");
        }
        string[] expected =
        [
            .. (await host.Store.RangeAsync(KeyRange.Prefix("k/"))).Items.OrderBy(static pair => pair.CreateRevision)
                .Select((pair, at) => $"{(at < holders ? "Holds" : "Waits")}Lease {pair.Lease:x}"),
        ];
        IPage page = await OpenAsync(window, host, "leases");

        await page.Locator("td[data-label=Waiting] a").ClickAsync();
        await Expect(page.Locator(".locks tbody tr").First).ToContainTextAsync(expected[holders]);
        await page.GoBackAsync();
        await page.GetByRole(AriaRole.Link, new() { Name = "k", Exact = true }).ClickAsync();

        foreach (string[] listed in expected.Chunk(20))
        {
            await Expect(page.Locator(".locks tbody tr")).ToContainTextAsync(listed);
            if (listed[^1] != expected[^1])
                await Button(page, "Next page").ClickAsync();
        }
        await Expect(Button(page, "Next page")).ToBeHiddenAsync();
        await leaving.CancelAsync();
    }

    private static ILocator Button(IPage page, string name) => page.GetByRole(AriaRole.Button, new() { Name = name, Exact = true });

    private static async Task<IPage> OpenAsync(IBrowserContext window, ConsoleHost host, string address)
    {
        IPage page = await window.NewPageAsync();
        await page.GotoAsync($"{host.Address}#/{address}");
        return page;
    }
}
