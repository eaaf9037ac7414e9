using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace RaftKv.WebConsole.Tests;

/// <summary>An operator looks for keys and queues in a real browser.</summary>
[Long]
[Collection(ShopProcess.Alone)]
public sealed class NavigationBrowserTests
{
    [Fact]
    public async Task Back_from_a_key_returns_to_the_results_of_the_search()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync();
        foreach (string key in (string[])["a/eu/x?/1", "a/us/x?/2", "a/us/y", "b/x?/"])
            await host.Store.PutAsync(key, "");
        await using Browser browser = await Browser.OpenAsync();
        IPage page = await browser.NewPageAsync(width: 1200, height: 600);
        ILocator names = page.Locator("td[data-label=Key]");
        await page.GotoAsync($"{host.Address}#/keys/a%2F");
        await page.GetByLabel("Group by /").UncheckAsync();
        await page.GetByLabel("and contain").FillAsync("x?/");
        await page.Keyboard.PressAsync("Enter");
        await Expect(names).ToHaveTextAsync(["a/eu/x?/1", "a/us/x?/2"]);

        await names.First.Locator("a").ClickAsync();
        await Expect(page.Locator("h1")).ToHaveTextAsync("a/eu/x?/1");
        await page.GoBackAsync();

        await Expect(names).ToHaveTextAsync(["a/eu/x?/1", "a/us/x?/2"]);
        await Expect(page.GetByLabel("and contain")).ToHaveValueAsync("x?/");
        await Expect(page.GetByLabel("Group by /")).Not.ToBeCheckedAsync();
    }

    [Fact]
    public async Task A_live_change_of_a_long_key_is_readable_on_a_phone()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync();
        await using Browser browser = await Browser.OpenAsync();
        IPage page = await browser.NewPageAsync(width: 390, height: 780);
        await page.GotoAsync($"{host.Address}#/keys");
        await page.GetByRole(AriaRole.Button, new() { Name = "Watch live" }).ClickAsync();
        await Expect(page.GetByText("Connected.")).ToBeVisibleAsync();

        await host.Store.PutAsync(new string('k', 200), "a short value");
        await host.Store.PutAsync("a/short/key", new string('v', 200));

        await Expect(page.Locator("ul.events li")).ToHaveCountAsync(2);
        Assert.InRange(await Browser.NarrowestWidthAsync(page.Locator("ul.events li > span")), 80, 390);
    }

    [Fact]
    public async Task A_misspelled_queue_is_no_such_queue_and_cannot_be_paused()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync(static console => console.AllowsWrites = true);
        await host.Store.Queues.EnqueueAsync("mails", "hello"u8.ToArray());
        await using Browser browser = await Browser.OpenAsync();
        IPage page = await browser.NewPageAsync(width: 1200, height: 600);
        ILocator pause = page.GetByRole(AriaRole.Button, new() { Name = "Pause" });

        await page.GotoAsync($"{host.Address}#/queues/mials");

        await Expect(page.Locator("main")).ToContainTextAsync("no such queue");
        await Expect(pause).ToBeHiddenAsync();
        await Expect(page.GetByRole(AriaRole.Heading, new() { Name = "Dead letters" })).ToBeHiddenAsync();
        await page.GetByLabel("Queue name").FillAsync("mails");
        await page.Keyboard.PressAsync("Enter");
        await Expect(pause).ToBeVisibleAsync();
    }
}
