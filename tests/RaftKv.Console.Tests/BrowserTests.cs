using System.Text.RegularExpressions;
using Microsoft.Playwright;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.WebConsole.Tests;

/// <summary>The page in a real browser. With RAFTKV_SCREENSHOTS=1 the pictures of the documents are taken anew.</summary>
[Long]
[Collection(ShopProcess.Alone)]
public sealed class BrowserTests
{
    [Fact, Slow]
    public async Task The_console_shows_the_cluster_before_during_and_after_a_leader_failure()
    {
        await using Browser browser = await Browser.OpenAsync();
        using Shop shop = new();
        await shop.OrderAsync(12);
        IPage page = await browser.NewPageAsync(width: 1200, height: 900);
        await page.GotoAsync(shop.ConsoleOf(1));
        await Assertions.Expect(page.Locator("#health")).ToHaveAttributeAsync("data-state", "good");
        string health = "";
        await Until.True(
            async () => (health = await page.Locator("#health").InnerTextAsync()).StartsWith("Member ", StringComparison.Ordinal), "a member leads");
        int leader = health["Member ".Length] - '0';
        await page.GotoAsync(shop.ConsoleOf(leader % 3 + 1));
        IPage phone = await browser.NewPageAsync(width: 390, height: 780, isDark: true);
        await phone.GotoAsync(page.Url);
        await shop.OrderForAsync(Browser.TakesPictures ? TimeSpan.FromSeconds(45) : TimeSpan.Zero);
        await ExpectHealthyAsync(page);
        await Assertions.Expect(page.Locator("tbody tr", new() { HasTextRegex = new(@"MiB.* free") })).ToHaveCountAsync(3);
        await Assertions.Expect(page.Locator(".tiles")).ToContainTextAsync(new Regex(@"Last backup\d+ s agoUp to revision"));
        await Assertions.Expect(page.Locator(".chart .area")).Not.ToHaveCountAsync(0);
        await Browser.SaveAsync(page, "console-members");
        await ExpectHealthyAsync(phone);
        Assert.True(await phone.EvaluateAsync<bool>("document.documentElement.scrollWidth <= innerWidth"), "The page is wider than the phone.");
        await page.GetByRole(AriaRole.Link, new() { Name = "Leases and locks" }).ClickAsync();
        await Assertions.Expect(page.Locator(".person").First).ToContainTextAsync($"{Environment.MachineName}, process");
        await Browser.SaveAsync(page, "console-leases");
        await page.GetByRole(AriaRole.Link, new() { Name = "Overview" }).ClickAsync();

        shop.Kill(leader);
        ILocator killed = page.Locator("tr", new() { HasText = shop.AddressOf(leader) });
        await Assertions.Expect(page.Locator("#health")).ToContainTextAsync($"{leader} unreachable");
        await Assertions.Expect(page.Locator("ul.events")).ToContainTextAsync($"Member {leader} is unreachable.");
        await Assertions.Expect(page.Locator("[data-check=member]")).ToContainTextAsync("One more failure stops all writes.");
        await Assertions.Expect(killed.GetByText("Make leader…")).ToBeHiddenAsync();
        await Assertions.Expect(phone.Locator("h1")).ToContainTextAsync("Needs attention");
        await Browser.SaveAsync(phone, "console-phone");
        await page.GetByRole(AriaRole.Link, new() { Name = "Keys" }).ClickAsync();
        await page.GetByRole(AriaRole.Link, new() { Name = "orders/" }).ClickAsync();
        await Assertions.Expect(page.GetByRole(AriaRole.Link, new() { Name = "order-0", Exact = true })).ToBeVisibleAsync();

        shop.Start(leader);
        await page.GetByRole(AriaRole.Link, new() { Name = "Overview" }).ClickAsync();
        await Assertions.Expect(page.Locator("ul.events")).ToContainTextAsync($"Member {leader} is reachable again.");
        await ExpectHealthyAsync(page);
        await killed.GetByText("Make leader…").ClickAsync();
        await page.GetByRole(AriaRole.Button, new() { Name = "Make leader", Exact = true }).ClickAsync();
        await Assertions.Expect(page.Locator("#health")).ToHaveTextAsync($"Member {leader} leads");

        shop.Kill(leader % 3 + 1);
        await Assertions.Expect(page.Locator("#stale")).ToBeVisibleAsync();
    }

    [Fact]
    public async Task The_key_browser_groups_keys_into_folders_and_draws_no_focus_outline_around_the_page()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync(settings: new() { ["RaftKv:ClusterId"] = "payments" });
        foreach (string key in (string[])["accounts/eu/1001", "accounts/eu/1002", "accounts/next", "accounts/us/2001", "limits/daily", "version"])
            await host.Store.PutAsync(key, "4711");
        await host.Store.PutAsync(new byte[] { 0xFF, (byte)'/', 1 }, "below bytes"u8.ToArray());
        await using Browser browser = await Browser.OpenAsync();
        IPage page = await browser.NewPageAsync(width: 1200, height: 520);
        ILocator names = page.Locator("tbody td:first-child");

        await page.GotoAsync($"{host.Address}");
        await Assertions.Expect(page.Locator("h1")).ToContainTextAsync("payments");
        await page.GetByRole(AriaRole.Link, new() { Name = "Keys" }).PressAsync("Enter");
        await Assertions.Expect(names).ToHaveTextAsync(["accounts/", "limits/", "version", "binary, 2 bytes: ff2f"]);
        await Assertions.Expect(page.Locator("main")).ToBeFocusedAsync();
        await Assertions.Expect(page.Locator("main")).ToHaveCSSAsync("outline-style", "none");
        await names.Last.Locator("a").ClickAsync();
        await Assertions.Expect(page.Locator("tbody")).ToContainTextAsync("below bytes");
        await page.GetByRole(AriaRole.Link, new() { Name = "All keys" }).ClickAsync();
        await page.GetByRole(AriaRole.Link, new() { Name = "accounts/" }).ClickAsync();
        await Assertions.Expect(names).ToHaveTextAsync(["eu/", "next", "us/"]);
        await Browser.SaveAsync(page, "console-keys");
        await page.GetByLabel("Group by /").UncheckAsync();
        await Assertions.Expect(names).ToHaveTextAsync(["accounts/eu/1001", "accounts/eu/1002", "accounts/next", "accounts/us/2001"]);
    }

    [Fact]
    public async Task The_editor_keeps_a_byte_order_mark_and_says_why_it_cannot_edit_a_value()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync(static options => options.AllowsWrites = true);
        await host.Store.PutAsync("k", "\uFEFF{}\n");
        await using Browser browser = await Browser.OpenAsync();
        IPage page = await browser.NewPageAsync(width: 1200, height: 520);
        ILocator about = page.Locator("main p[role=status]");
        await page.GotoAsync($"{host.Address}#/key/aw");
        await Assertions.Expect(about).ToContainTextAsync("Version 1");

        await page.GetByRole(AriaRole.Button, new() { Name = "Save" }).ClickAsync();

        await Assertions.Expect(about).ToContainTextAsync("Version 2");
        Assert.Equal("\uFEFF{}\n", (await host.Store.GetAsync("k"))!.ValueText);
        foreach ((string value, string cause) in new[] { ("{}\r\n", "Windows line endings"), ("{\0}\0", "not UTF-8 text") })
        {
            await host.Store.PutAsync("k", value);
            await page.GetByRole(AriaRole.Button, new() { Name = "Refresh" }).ClickAsync();
            await Assertions.Expect(about).ToContainTextAsync(cause);
        }
    }

    [Fact]
    public async Task Keys_can_be_edited_by_keyboard_and_HTML_in_them_is_shown_as_text()
    {
        const string Hostile = "<img src=x onerror=\"document.title='run'\"><script>document.title='run'</script>";
        await using ConsoleHost host = await ConsoleHost.StartAsync(static options => options.AllowsWrites = true);
        await host.Store.PutAsync(Hostile, Hostile);
        await using Browser browser = await Browser.OpenAsync();
        IPage page = await browser.NewPageAsync(width: 390, height: 780, isDark: true);

        await page.GotoAsync($"{host.Address}#/keys");
        await page.GetByLabel("Group by /").UncheckAsync();
        await page.GetByRole(AriaRole.Link, new() { Name = Hostile }).FocusAsync();
        await page.Keyboard.PressAsync("Enter");
        ILocator value = page.GetByLabel("Value");
        await Assertions.Expect(value).ToHaveValueAsync(Hostile);
        Assert.Equal(0, await page.Locator("main img, main script").CountAsync());
        await value.FocusAsync();
        await page.Keyboard.PressAsync("End");
        await page.Keyboard.TypeAsync("!");
        await page.Keyboard.PressAsync("Tab");
        await page.Keyboard.PressAsync("Enter");
        await Assertions.Expect(page.Locator("#notice")).ToHaveTextAsync("The value was saved.");
        await Assertions.Expect(page.Locator("tbody tr")).ToHaveCountAsync(2);

        Assert.Equal(Hostile + "!", (await host.Store.GetAsync(Hostile))?.ValueText);
        Assert.Equal("raftkv – RaftKv", await page.TitleAsync());
        Assert.True(await page.EvaluateAsync<bool>("document.documentElement.scrollWidth <= innerWidth"), "The page is wider than the phone.");
    }

    [Fact]
    public async Task The_console_shows_live_changes_and_downloads_a_backup()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync(static options => options.AllowsWrites = true);
        await using Browser browser = await Browser.OpenAsync();
        IPage page = await browser.NewPageAsync(width: 1200, height: 860);

        await page.GotoAsync($"{host.Address}#/keys");
        await page.GetByRole(AriaRole.Button, new() { Name = "Watch live" }).ClickAsync();
        await Assertions.Expect(page.GetByText("Connected.")).ToBeVisibleAsync();
        await host.Store.PutAsync("greeting", "hello");
        await Assertions.Expect(page.Locator("ul.events li")).ToContainTextAsync("hello");

        await page.GetByRole(AriaRole.Link, new() { Name = "Overview" }).ClickAsync();
        await page.GetByRole(AriaRole.Button, new() { Name = "Back up…" }).ClickAsync();
        IDownload download = await page.RunAndWaitForDownloadAsync(
            () => page.GetByRole(AriaRole.Button, new() { Name = "Back up", Exact = true }).ClickAsync());
        Assert.Null(await download.FailureAsync());
    }

    private static async Task ExpectHealthyAsync(IPage page)
    {
        await Assertions.Expect(page.GetByText("none", new() { Exact = true })).ToHaveCountAsync(3);
        await Assertions.Expect(page.Locator("h1")).ToHaveTextAsync("ordersHealthy");
        await Assertions.Expect(page.Locator(".tiles div").First).ToHaveTextAsync("Failures tolerated13 of 3 voters reachable");
    }

    /// <summary>Three replicas of samples/Orders, each a process.</summary>
    private sealed class Shop : IDisposable
    {
        private readonly TemporaryFolder _folder = new();
        private readonly HttpClient _client = new();
        private readonly int[] _ports = [.. FreePorts.Pick(6).Select(free => free.Port)];
        private readonly ShopProcess?[] _replicas = new ShopProcess?[3];
        private int _orders;

        public Shop()
        {
            for (int member = 1; member <= _replicas.Length; member++)
                Start(member);
        }

        public string ConsoleOf(int member) => $"http://127.0.0.1:{_ports[member - 1]}/raftkv";

        public string AddressOf(int member) => $"127.0.0.1:{_ports[member + 2]}";

        public void Start(int member) => _replicas[member - 1] = ShopProcess.Start(
            $"--Port={_ports[member - 1]}", $"--RaftKv:NodeId={member}", "--RaftKv:ClusterId=orders",
            $"--RaftKv:Members=1={AddressOf(1)},2={AddressOf(2)},3={AddressOf(3)}",
            $"--RaftKv:Backup:Folder={Directory.CreateDirectory(Path.Combine(_folder.Path, "backups")).FullName}",
            $"--RaftKv:DataDirectory={Path.Combine(_folder.Path, $"{member}")}");

        public void Kill(int member)
        {
            _replicas[member - 1]?.Dispose();
            _replicas[member - 1] = null;
        }

        public async Task OrderAsync(int orders)
        {
            foreach (int port in _ports[..3])
                await ShopProcess.ReadyAsync(_client, port);
            for (int order = 0; order < orders; order++, _orders++)
                await ShopProcess.OrderAsync(_client, [_ports[_orders % 3]], $"order-{_orders}");
        }

        /// <summary>Gives the charts of a picture something to show.</summary>
        public async Task OrderForAsync(TimeSpan time)
        {
            using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(250), TimeProvider.System);
            for (long tick = 0; tick < time / pace.Period && await pace.WaitForNextTickAsync(); tick++)
                await OrderAsync(2 + (int)(tick / 20 % 3));
        }

        public void Dispose()
        {
            for (int member = 1; member <= _replicas.Length; member++)
                Kill(member);
            _client.Dispose();
            _folder.Dispose();
        }
    }
}
