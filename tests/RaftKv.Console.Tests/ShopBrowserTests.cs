using System.Text.RegularExpressions;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace RaftKv.WebConsole.Tests;

/// <summary>The page of samples/Orders in a real browser.</summary>
[Long]
[Collection(ShopProcess.Alone)]
public sealed class ShopBrowserTests(SharedBrowser browser) : IClassFixture<SharedBrowser>
{
    [Fact]
    public async Task Ten_tabs_can_order_and_see_all_orders_also_after_the_first_is_closed()
    {
        await using ShopHost shop = await ShopHost.StartAsync();
        await using IBrowserContext window = await browser.NewWindowAsync();
        for (int tab = 0; tab < 10; tab++)
            await Tea(await OpenAsync(window, shop)).ClickAsync();
        await Expect(window.Pages[0].Locator("#orders tr")).ToHaveCountAsync(10);

        await window.Pages[0].CloseAsync();
        await Tea(window.Pages[0]).ClickAsync();

        foreach (IPage page in window.Pages)
            await Expect(page.Locator("#orders tr")).ToHaveCountAsync(11);
    }

    [Fact]
    public async Task An_order_is_shown_as_pending_unknown_or_failed_and_a_retry_keeps_its_ID()
    {
        await using ShopHost shop = await ShopHost.StartAsync();
        await using IBrowserContext window = await browser.NewWindowAsync();
        IPage page = await OpenAsync(window, shop);
        ILocator answer = page.Locator("#answer");
        await Tea(page).ClickAsync();
        await Expect(answer).ToHaveTextAsync("One tea is ordered.");
        TaskCompletionSource released = new();
        await page.RouteAsync("**/orders", async route =>
        {
            await released.Task;
            await route.FetchAsync();
            await route.AbortAsync();
        });

        await Tea(page).ClickAsync();
        await Expect(answer).ToHaveTextAsync("Ordering one tea…");
        released.SetResult();
        await Expect(answer).ToHaveTextAsync(new Regex("It is unknown whether .* again"));
        await page.UnrouteAllAsync();
        await page.ReloadAsync();
        await Tea(page).ClickAsync();

        await Expect(answer).ToHaveTextAsync("One tea is ordered.");
        Assert.Equal(2, await shop.Store.CountAsync(KeyRange.Prefix("orders/")));
        await page.RouteAsync("**/orders", static route => route.FulfillAsync(new() { Status = 503 }));
        await Tea(page).ClickAsync();
        await Expect(answer).ToContainTextAsync("The tea was not ordered.");
    }

    [Fact]
    public async Task A_button_keeps_the_focus_and_a_click_while_the_stock_changes()
    {
        await using ShopHost shop = await ShopHost.StartAsync();
        await using IBrowserContext window = await browser.NewWindowAsync();
        IPage page = await OpenAsync(window, shop);
        await Tea(page).HoverAsync();
        await page.Mouse.DownAsync();

        await shop.Store.PutAsync("stock/tea", "20000");
        await Expect(Tea(page)).ToContainTextAsync("20000");

        await Expect(Tea(page)).ToBeFocusedAsync();
        await page.Mouse.UpAsync();
        await Expect(Tea(page)).ToContainTextAsync("19999");
        await page.Keyboard.PressAsync("Enter");
        await Expect(Tea(page)).ToContainTextAsync("19998");
    }

    [Theory]
    [InlineData("settings/Shop/Discount", "150", "settings/Shop/Discount is refused", "One tea is ordered.")]
    [InlineData("stock/tea", "1,000", "'1,000'", "'1,000'")]
    public async Task An_invalid_value_is_refused_on_the_page_and_the_shop_stays_open(string key, string value, string refusal, string answer)
    {
        await using ShopHost shop = await ShopHost.StartAsync();
        await using IBrowserContext window = await browser.NewWindowAsync();
        IPage page = await OpenAsync(window, shop);

        await shop.Store.PutAsync(key, value);

        await Expect(page.Locator("body")).ToContainTextAsync(refusal);
        await page.GetByRole(AriaRole.Button, new() { Name = "Order coffee" }).ClickAsync();
        await Expect(page.Locator("#orders td:last-child")).ToHaveTextAsync("4.50");
        await Tea(page).ClickAsync();
        await Expect(page.Locator("#answer")).ToContainTextAsync(answer);
    }

    private static ILocator Tea(IPage page) => page.GetByRole(AriaRole.Button, new() { Name = "Order tea" });

    private static async Task<IPage> OpenAsync(IBrowserContext window, ShopHost shop)
    {
        IPage page = await window.NewPageAsync();
        await page.GotoAsync(shop.Address);
        return page;
    }
}
