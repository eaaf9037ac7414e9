using Microsoft.Extensions.DependencyInjection;
using Microsoft.Playwright;
using RaftKv.Coordination;
using RaftKv.Hosting;
using static Microsoft.Playwright.Assertions;

namespace RaftKv.WebConsole.Tests;

/// <summary>The page of partitions, in a real browser.</summary>
[Long]
[Collection(ShopProcess.Alone)]
public sealed class PartitionBrowserTests
{
    private const string Error = "<img src=x> No device.";

    [Fact]
    public async Task An_operator_follows_a_finding_to_the_failing_partition_and_pauses_its_set_on_a_phone()
    {
        await using Browser browser = await Browser.OpenAsync();
        PartitionOptions options = new() { TimeToLive = TimeSpan.FromHours(1) };
        await using ConsoleHost host = await ConsoleHost.StartAsync(static console => console.AllowsWrites = true, add: store => store
            .AddPartitions<Poller>("poller", 8, options).AddPartitions<Poller>("secret", 8, options)
            .Services.AddSingleton(new ConfidentialPrefix("raftkv/partitions/secret/")));
        await Until.True(
            async () => (await host.GetAsync("api/partitions"))["sets"]!.AsArray() is [{ } set] && (int)set["failing"]! == 1, "one fails");
        IPage page = await browser.NewPageAsync(width: 390, height: 780);
        await page.GotoAsync($"{host.Address}");

        await page.Locator("[data-check=partitions]").GetByRole(AriaRole.Link).DispatchEventAsync("click");

        await Expect(page.Locator(".work h2")).ToHaveTextAsync(["poller"]);
        await Expect(page.Locator("[data-label=Partitions]")).ToHaveTextAsync("0-7");
        await Expect(page.Locator("[data-label='Last error']")).ToContainTextAsync(Error);
        Assert.True(await page.EvaluateAsync<bool>("document.documentElement.scrollWidth <= innerWidth"), "The page is wider than the screen.");
        await ConfirmAsync("Restart…", "starts again");
        await ConfirmAsync("Pause…", "are paused");
        await Expect(page.Locator("[data-label=Partitions]")).ToHaveTextAsync("none");
        await page.GetByRole(AriaRole.Button, new() { Name = "Resume" }).ClickAsync();
        await Expect(page.Locator("[data-label=Partitions]")).ToHaveTextAsync("0-7");

        async Task ConfirmAsync(string button, string result)
        {
            await page.GetByRole(AriaRole.Button, new() { Name = button, Exact = true }).ClickAsync();
            await page.Locator("#dialog-yes").ClickAsync();
            await Expect(page.Locator("#notice")).ToContainTextAsync(result);
        }
    }

    internal sealed class Poller : IPartitionWorker
    {
        public Task RunAsync(PartitionOwnership partition, CancellationToken cancellationToken) =>
            partition.Index == 2 ? throw new IOException(Error) : Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, cancellationToken);
    }
}
