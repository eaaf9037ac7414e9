using System.Net;
using System.Text.Json.Nodes;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Coordination;
using RaftKv.Hosting;

namespace RaftKv.WebConsole.Tests;

/// <summary>The list of queues, and their dead letters.</summary>
public sealed class QueueTests
{
    [Fact]
    public async Task Non_confidential_queues_are_listed_and_their_dead_letters_can_be_requeued_or_deleted()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync(
            static console => console.AllowsWrites = true,
            add: static store => store.AddQueueMetrics("shop/mails").AddQueueMetrics("secret")
                .Services.AddSingleton(new ConfidentialPrefix("secret/")));
        await Until.True(async () => await host.Store.CountAsync(KeyRange.Prefix("raftkv/queues/")) == 2, "both queues are registered");
        TakeOptions once = new() { AttemptsMax = 1, TimeToLive = TimeSpan.FromHours(1) };
        foreach (string value in (string[])["a", "b"])
        {
            await host.Store.Queues.EnqueueAsync("shop/mails", KeyRange.ToUtf8(value));
            await (await host.Store.Queues.TakeAsync("shop/mails", once))!.AbandonAsync(reason: "No route.");
        }

        JsonArray letters = (await host.GetAsync("api/queue?name=shop%2Fmails"))["letters"]!.AsArray();
        Assert.Equal([("a", "No route."), ("b", "No route.")], letters.Select(one => ((string?)one!["value"]!["text"], (string?)one["reason"])));
        Assert.Equal(HttpStatusCode.OK, await ChangeAsync("requeue", "shop/mails", 0));
        Assert.Equal(HttpStatusCode.OK, await ChangeAsync("delete", "shop/mails", 1));
        Assert.Equal(HttpStatusCode.NotFound, await ChangeAsync("delete", "shop/mails", 0));
        Assert.Equal(HttpStatusCode.Forbidden, await ChangeAsync("delete", "secret", 0));
        Assert.Equal(HttpStatusCode.BadRequest, await ChangeAsync("delete", "", 0));
        HttpRequestException refused = await Assert.ThrowsAsync<HttpRequestException>(() => host.GetAsync("api/queue?name=secret"));
        Assert.Equal(HttpStatusCode.Forbidden, refused.StatusCode);

        JsonNode queue = Assert.Single((await host.GetAsync("api/queues"))["queues"]!.AsArray())!;
        Assert.Equal(("shop/mails", 1, 0), ((string?)queue["name"], (int)queue["depth"]!, (int)queue["deadLetters"]!));
        Assert.True((double)queue["oldestSeconds"]! > 0);

        async Task<HttpStatusCode> ChangeAsync(string action, string name, int letter) =>
            (await host.PostAsync($"api/queue/{action}", new { queue = name, id = (string?)letters[letter]!["id"] })).Status;
    }

    [Fact]
    public async Task A_queue_shows_its_blocked_groups()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync();
        string id = await host.Store.Queues.EnqueueAsync("changes", "first"u8.ToArray(), group: "device 7");
        await host.Store.Queues.EnqueueAsync("changes", "second"u8.ToArray(), group: "device 7");
        await (await host.Store.Queues.TakeAsync("changes"))!.AbandonAsync(TimeSpan.FromHours(1), "No route.");

        JsonNode queue = await host.GetAsync("api/queue?name=changes");

        JsonNode blocked = Assert.Single(queue["blockedGroups"]!.AsArray())!;
        Assert.Equal(("device 7", id, "No route."), ((string?)blocked["group"], (string?)blocked["itemId"], (string?)blocked["reason"]));
        Assert.Equal((2, 1), ((int)queue["depth"]!, (int)queue["delayed"]!));
        Assert.Equal(1, (int?)blocked["backlog"]);
        JsonNode group = await host.GetAsync("api/queue/group?name=changes&group=device+7");
        Assert.Equal(["delayed", "waiting"], group["items"]!.AsArray().Select(static item => (string?)item!["state"]));
        Assert.Equal("first", (string?)(await host.GetAsync($"api/queue/value?name=changes&id={Uri.EscapeDataString(id)}"))["text"]);
    }

    [Fact]
    public async Task A_read_only_console_changes_no_dead_letter()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync();

        foreach (string action in (string[])["requeue", "delete"])
            Assert.Equal(HttpStatusCode.Forbidden, (await host.PostAsync($"api/queue/{action}", new { queue = "mails", id = "1" })).Status);
    }
}
