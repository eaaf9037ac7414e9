using System.Text.RegularExpressions;
using Microsoft.Playwright;
using RaftKv.Coordination;
using static Microsoft.Playwright.Assertions;

namespace RaftKv.WebConsole.Tests;

/// <summary>Source: docs/operating/background-work.md, in a real browser.</summary>
[Long]
[Collection(ShopProcess.Alone)]
public sealed class StuckWorkBrowserTests
{
    // The manual's pictures show an ordinary error.
    private static readonly string Text = Browser.TakesPictures ? "Connection refused." : "<img src=x onerror=document.title='run'>";

    [Fact, Slow]
    public async Task An_operator_finds_and_fixes_each_kind_of_stuck_work_from_the_overview_and_a_reader_can_only_look()
    {
        await using Browser browser = await Browser.OpenAsync();
        await using StuckWork work = new() { Text = Text };
        await using ConsoleHost host = await ConsoleHost.StartAsync(
            static console => console.WritePolicy = "Operators", new() { ["RaftKv:ClusterId"] = "billing" }, work.AddTo);
        await work.BreakAsync(host.Store);
        IPage page = await browser.NewPageAsync(width: 1280, height: 800);
        await page.SetExtraHTTPHeadersAsync([new(ConsoleHost.OperatorHeader, "alice")]);
        await page.GotoAsync($"{host.Address}#/jobs");
        await ClickAsync(Row(page, "reminders"), "Pause", "is paused");
        await page.GotoAsync($"{host.Address}#/queues");
        await ClickAsync(Row(page, "payments"), "Pause", "is paused");
        await host.Store.Queues.EnqueueAsync("payments", "charge", StuckWork.TextJson.Default.String);
        await page.ReloadAsync();

        await InspectAsync(page, host, mayWrite: true);
        await InspectAsync(await browser.NewPageAsync(width: 390, height: 780, isDark: true), host, mayWrite: false);
        await RequireReadableAtEveryWidthAsync(page, host);
        await FixJobsAsync(page, work);
        await FixQueuesAsync(page, work, host.Store);

        await OpenAsync(page, "Overview");
        await Expect(page.Locator("[data-check=job], [data-check=queue]")).ToHaveCountAsync(0);
        string[] expected =
            ["charge", "ledger", "newsletter", "refund", .. Enumerable.Range(2, StuckWork.DeadLetters - 1).Select(n => $"receipt {n}")];
        await Until.True(() => work.Handled.Count >= expected.Length, "all items that were not deleted are handled");
        Assert.Equal(expected.Order(), work.Handled.Order());
        Assert.Empty((await host.GetAsync("api/locks"))["locks"]!.AsArray());
    }

    private static async Task InspectAsync(IPage page, ConsoleHost host, bool mayWrite)
    {
        await page.GotoAsync($"{host.Address}");
        await Expect(page.Locator("[data-check=job], [data-check=queue]")).ToHaveCountAsync(10);
        await Expect(page.Locator("h1")).ToContainTextAsync("Needs attention");
        await CheckAsync(page.Locator(".findings"), "console-stuck-work");
        await OpenAsync(page, "Jobs");
        await Expect(page.Locator(".badge")).ToHaveTextAsync(["Overdue", "Failing", "Hung", "Unregistered", "Paused"]);
        await CheckAsync(Row(page, "exchange-rates"), "console-jobs");
        await FollowAsync(page, "'mails' has 22 dead letters");
        await Expect(page.Locator("tbody")).ToHaveCountAsync(4);
        await Expect(page.Locator("[data-state=dead] .data").First).ToContainTextAsync(Text);
        await CheckAsync(page.Locator("[data-state=dead] [data-label=Reason]").Last, "console-queue");
        await page.GetByRole(AriaRole.Button, new() { Name = "Next page" }).ClickAsync();
        await Expect(page.Locator("[data-state=dead] .data")).ToHaveTextAsync(["\"receipt 21\"", "\"receipt 22\""]);

        async Task CheckAsync(ILocator withText, string picture)
        {
            await Expect(withText).ToContainTextAsync(Text);
            Assert.Equal((0, "billing – RaftKv"), (await page.Locator("main img").CountAsync(), await page.TitleAsync()));
            Assert.Equal(mayWrite, await page.Locator("td button").CountAsync() > 0);
            Assert.True(await page.EvaluateAsync<bool>("document.documentElement.scrollWidth <= innerWidth"), "The page is wider than the screen.");
            if (mayWrite)
                await Browser.SaveAsync(page, picture);
        }
    }

    private static async Task RequireReadableAtEveryWidthAsync(IPage page, ConsoleHost host)
    {
        foreach (string address in (string[])["jobs", "queues", "queues/mails", "members", "leases"])
        {
            await page.GotoAsync($"{host.Address}#/{address}");
            await Expect(page.Locator("td").First).ToBeVisibleAsync();
            await Expect(page.GetByText("Reading…")).ToHaveCountAsync(0);
            foreach (int width in (int[])[320, 390, 705, 768, 844, 1024, 1025, 1280])
            {
                await page.SetViewportSizeAsync(width, 800);
                Assert.True(await page.EvaluateAsync<bool>("document.documentElement.scrollWidth <= innerWidth"), $"{address} exceeds {width} px.");
                double narrowest = await Browser.NarrowestWidthAsync(page.Locator("td", new() { HasText = Text }));
                Assert.True(narrowest >= 180, $"At {width} px, an error in {address} is {narrowest} px wide.");
            }
        }
    }

    private static async Task FixJobsAsync(IPage page, StuckWork work)
    {
        await FollowAsync(page, "'exchange-rates' is failing");
        work.RepairCode();
        await ClickAsync(Row(page, "exchange-rates"), "Run now…", "'exchange-rates'");
        await FollowAsync(page, "'invoices' may be hung");
        await Expect(Row(page, "invoices")).ToContainTextAsync(new Regex($"running for [34] h on .*{Regex.Escape(Environment.MachineName)}"));
        await ClickAsync(Row(page, "invoices"), "Cancel run…", "is canceled");
        await FollowAsync(page, "'reminders' is paused");
        await ClickAsync(Row(page, "reminders"), "Resume", "is resumed");
        await FollowAsync(page, "'old-report' is not registered");
        await ClickAsync(Row(page, "old-report"), "Remove…", "is removed");
        await FollowAsync(page, "'cleanup' is overdue");
        await Expect(Row(page, "cleanup")).ToContainTextAsync("clocks");
        work.CorrectClock();
        await Expect(page.Locator(".badge")).ToHaveTextAsync(["Waiting", "Waiting", "Waiting", "Waiting"]);
    }

    private static async Task FixQueuesAsync(IPage page, StuckWork work, KeyValueStore store)
    {
        await FollowAsync(page, "'mails' has 1 handler that may be hung");
        await ClickAsync(Row(page, "newsletter"), "Retry now…", "is ready");
        await Expect(Row(page, "newsletter")).ToHaveCountAsync(0);
        await Expect(Row(page, "1 hung")).ToHaveCountAsync(0);
        await ClickAsync(Row(page, "reminder"), "Delete…", "The item was deleted");
        await FollowAsync(page, "'mails' has 22 dead letters");
        await ClickAsync(Row(page, $"receipt {Text}"), "Delete…", "The dead letter was deleted");
        await Expect(Row(page, $"receipt {Text}")).ToHaveCountAsync(0);
        await ClickAsync(Row(page, "\"receipt 2\""), "Requeue", "was requeued");
        await ClickAsync(Row(page, "mails").First, "Requeue all…", "Requeued 20 dead letters");
        await FollowAsync(page, "'payments' is paused, with 1 item waiting");
        await ClickAsync(Row(page, "payments"), "Resume", "is resumed");
        await FollowAsync(page, "'payments' has 1 item that keeps failing");
        await ClickAsync(Row(page, "refund"), "Retry now…", "is ready");
        await FollowAsync(page, "'exports' has 1 item waiting, and no consumer");
        await Expect(Row(page, "exports")).ToContainTextAsync("Start a replica");
        await work.StartMissingConsumerAsync(store);
    }

    private static ILocator Row(IPage page, string text) => page.Locator(".work tbody tr", new() { HasText = text });

    private static Task OpenAsync(IPage page, string name) => page.Locator("nav").GetByText(name).ClickAsync();

    private static async Task FollowAsync(IPage page, string finding)
    {
        await OpenAsync(page, "Overview");
        // A click at a position could hit another link, because the list shrinks as work is fixed.
        await page.Locator(".findings li", new() { HasText = finding }).GetByRole(AriaRole.Link).DispatchEventAsync("click");
        await Expect(page.Locator(".work").First).ToBeVisibleAsync();
        await Expect(page.GetByText("Reading…")).ToHaveCountAsync(0);
    }

    private static async Task ClickAsync(ILocator row, string button, string result)
    {
        await row.Page.EvaluateAsync("Object.assign(document.getElementById('notice'), { hidden: true, textContent: '' }).id");
        await row.GetByRole(AriaRole.Button, new() { Name = button, Exact = true }).ClickAsync();
        if (button.EndsWith('…'))
            await row.Page.Locator("#dialog-yes").ClickAsync();
        await Expect(row.Page.Locator("#notice")).ToContainTextAsync(result);
    }
}
