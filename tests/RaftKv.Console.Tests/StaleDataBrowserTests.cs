using System.Net.Http.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.RegularExpressions;
using Microsoft.Playwright;
using RaftKv.Hosting;
using RaftKv.Objects;
using RaftKv.Testing;
using static Microsoft.Playwright.Assertions;

namespace RaftKv.WebConsole.Tests;

/// <summary>What the console claims in a real browser while members or the user's session are gone.</summary>
[Long]
[Collection(ShopProcess.Alone)]
public sealed partial class StaleDataBrowserTests(SharedBrowser browser) : IClassFixture<SharedBrowser>
{
    // For each page: its address, and some text that shows that it has loaded.
    private static readonly Dictionary<string, (string Address, string Text)> Pages = new()
    {
        ["members"] = ("members", "Failures tolerated"),
        ["key"] = ("key/aw", "overwritten"),
        ["leases"] = ("leases", "Name contains"),
        ["objects"] = ("objects", "object open"),
        ["jobs"] = ("jobs", "sales-report"),
        ["partitions"] = ("partitions", "tracking"),
        ["queues"] = ("queues", "Queue name"),
        ["keys"] = ("keys", "overwritten"),
    };

    [Fact, Slow]
    public async Task Without_a_quorum_every_page_is_marked_as_stale_with_its_age_and_afterwards_it_catches_up()
    {
        await using IBrowserContext window = await browser.NewWindowAsync();
        await using ShopHost shop = await ShopHost.StartAsync(members: 3);
        await shop.Store.PutAsync("k", "overwritten");
        IPage page = await window.NewPageAsync();
        ILocator banner = page.Locator("#stale");
        await page.GotoAsync($"{shop.Address}raftkv/#/partitions");
        await Expect(page.Locator(".badge.good")).ToHaveTextAsync("Running");
        await Expect(banner).ToBeHiddenAsync();
        string green = await page.Locator(".badge.good").EvaluateAsync<string>("badge => getComputedStyle(badge).color");

        shop.Cluster.Partition(shop.Store);
        await (await shop.Cluster.WaitForLeaderAsync()).PutAsync("k", "current");

        await Expect(banner).ToBeVisibleAsync();
        await Expect(page.Locator(".badge.good")).Not.ToHaveCSSAsync("color", green);
        string[] known = await page.EvaluateAsync<string[]>("async () => Object.keys((await import('./console.js')).views)");
        Assert.Equal(known.Order(), Pages.Keys.Order());
        await Expect(banner).ToContainTextAsync(AtLeastThreeSeconds());
        foreach ((string address, string text) in Pages.Values)
        {
            // A page that is loaded during the outage knows the age too.
            await page.GotoAsync("about:blank");
            await page.GotoAsync($"{shop.Address}raftkv/#/{address}");
            await Expect(page.Locator("main")).ToContainTextAsync(text);
            Assert.Matches(AtLeastThreeSeconds(), await banner.InnerTextAsync());
            await Expect(banner).ToBeInViewportAsync();
        }
        Assert.All((await shop.Client.GetFromJsonAsync<JsonNode>("raftkv/api/status"))!["members"]!.AsArray(), member => Assert.Null(member!["lag"]));
        await page.GotoAsync($"{shop.Address}raftkv/#/keys");
        await page.GetByRole(AriaRole.Button, new() { Name = "Watch live" }).ClickAsync();
        await Expect(page.GetByText("Changes may be missing")).ToBeVisibleAsync();
        await Expect(page.GetByText("Connected.")).ToBeHiddenAsync();

        shop.Cluster.Heal();

        await Expect(banner).ToBeHiddenAsync();
        await Expect(page.Locator(".keys")).ToContainTextAsync("current");
        await Expect(page.GetByText("Connected.")).ToBeVisibleAsync();
    }

    [Theory]
    [InlineData("objects", "td[data-label=Member]", "Member \\d did not respond")]
    [InlineData("members", "td[data-label='Replication lag']", "unreachable\\s*unknown")]
    public async Task An_open_page_claims_nothing_about_a_leader_that_has_died(string address, string cells, string expected)
    {
        await using IBrowserContext window = await browser.NewWindowAsync();
        await using MemoryCluster cluster = await MemoryCluster.StartAsync(3, null, Until.WaitLimit);
        KeyValueStore leader = await cluster.WaitForLeaderAsync();
        KeyValueStore follower = cluster.Members.First(member => member != leader);
        using ReplicatedObject<Tally> onLeader = leader.OpenObject<Tally, TallyJson>("tally");
        using ReplicatedObject<Tally> onFollower = follower.OpenObject<Tally, TallyJson>("tally");
        await Task.WhenAll(onLeader.QueryAsync(static tally => tally.Count).AsTask(), onFollower.QueryAsync(static tally => tally.Count).AsTask());
        await using ConsoleHost host = await ConsoleHost.StartAsync(add: store => store.Services.UseRaftKvStore(follower));
        IPage page = await window.NewPageAsync();
        await page.GotoAsync($"{host.Address}#/{address}");
        await Expect(page.Locator(cells)).ToHaveCountAsync(address == "objects" ? 2 : 3);

        cluster.Partition(leader);
        KeyValueStore successor = await cluster.WaitForLeaderAsync();
        await Expect(page.Locator("#health")).ToContainTextAsync($"Member {successor.Status.NodeId} leads, {leader.Status.NodeId} unreachable");

        await Expect(page.Locator("main")).ToContainTextAsync(new Regex(expected));
        await Expect(page.Locator(cells)).ToHaveCountAsync(address == "objects" ? 1 : 3);
        Assert.Null(successor.Members.List().Single(member => member.NodeId == leader.Status.NodeId).Lag);
        cluster.Heal();
    }

    [Theory, Slow]
    [InlineData(401, "session has ended")]
    [InlineData(302, "session has ended")]
    [InlineData(403, "no permission")]
    public async Task A_refused_session_is_named_as_the_cause_and_the_typed_text_survives_it(int status, string cause)
    {
        await using IBrowserContext window = await browser.NewWindowAsync();
        await using ConsoleHost host = await ConsoleHost.StartAsync(static console => console.AllowsWrites = true);
        await host.Store.PutAsync("k", "stored");
        IPage page = await window.NewPageAsync();
        await page.GotoAsync($"{host.Address}#/key/aw");
        await Expect(page.GetByLabel("Value")).ToHaveValueAsync("stored");
        await page.GetByLabel("Value").FillAsync("typed");

        // The login page has another origin, as that of an identity provider does.
        await page.RouteAsync("**/api/**", route => route.FulfillAsync(
            new() { Status = status, Headers = [new("Location", $"http://localhost:{host.Address.Port}/login")] }));

        await Expect(page.Locator("#stale")).ToContainTextAsync(cause);
        await page.UnrouteAllAsync();
        await Expect(page.Locator("#stale")).ToBeHiddenAsync();
        await page.GetByRole(AriaRole.Button, new() { Name = "Save" }).ClickAsync();
        await Until.True(async () => (await host.Store.GetAsync("k"))!.ValueText == "typed", "the text is saved");
    }

    [GeneratedRegex(@"Stale: .* ([3-9]|\d\d+) s old")]
    private static partial Regex AtLeastThreeSeconds();

    internal sealed class Tally
    {
        public int Count { get; set; }
    }

    internal sealed record Add : ICommand<Tally, int>
    {
        public int Apply(Tally state) => ++state.Count;
    }

    [JsonSerializable(typeof(Tally))]
    [JsonSerializable(typeof(Add))]
    internal sealed partial class TallyJson : JsonSerializerContext;
}
