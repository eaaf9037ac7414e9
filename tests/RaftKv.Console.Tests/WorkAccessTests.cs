using System.Net;
using System.Text.Json.Nodes;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting;

namespace RaftKv.WebConsole.Tests;

/// <summary>Who may see and change jobs and queues in the console.</summary>
[Long]
public sealed class WorkAccessTests
{
    private static readonly string[] Changes =
    [
        "job-pause", "job-resume", "job-run", "job-cancel", "job-remove", "queue-pause", "queue-resume", "queue-requeue-all", "item-retry",
        "item-delete", "queue-purge", "partitions-pause", "partitions-resume", "partitions-restart",
    ];

    [Fact]
    public async Task A_reader_is_denied_every_change_and_each_request_is_audited()
    {
        using LineLogger log = new();
        await using ConsoleHost host = await ConsoleHost.StartAsync(
            static console => console.WritePolicy = "Operators", add: store => store.Services.AddSingleton<ILoggerFactory>(log));

        foreach (string change in Changes)
        {
            object target = new { name = "missing", id = "7" };
            Assert.Equal(HttpStatusCode.Forbidden, (await host.PostAsync($"api/{change}", target)).Status);
            Assert.Equal(HttpStatusCode.Conflict, (await host.PostAsync($"api/{change}", target, (ConsoleHost.OperatorHeader, "alice"))).Status);
            foreach (string entry in (string[])[$"{change} Denied: user=\"\"", $"{change} Failed: user=\"alice\""])
            {
                await Until.True(
                    () => log.Lines.Any(line => line.Contains(entry, StringComparison.Ordinal)
                        && line.EndsWith("name=\"missing\" id=\"7\"", StringComparison.Ordinal)),
                    $"the trail has {entry}");
            }
        }
        Assert.Equal(0, await host.Store.CountAsync(KeyRange.All));
    }

    [Fact]
    public async Task Confidential_jobs_and_queues_are_neither_reported_nor_changed()
    {
        await using ConsoleHost host = await ConsoleHost.StartAsync(
            static console => console.AllowsWrites = true,
            add: static store => store.Services.AddSingleton(new ConfidentialPrefix("secret/"))
                .AddSingleton(new ConfidentialPrefix("raftkv/jobs/secret/")).AddSingleton(new ConfidentialPrefix("raftkv/partitions/secret/")));
        await host.Store.PutAsync("raftkv/partitions/secret/partition-paused", "");
        foreach (string name in (string[])["secret", "open; `date`"])
        {
            await host.Store.PutAsync($"raftkv/jobs/{name}/state", "{");
            await host.Store.PutAsync($"raftkv/queues/{name}", "");
            await host.Store.Queues.EnqueueAsync(name, "1"u8.ToArray());
            await host.Store.Queues.PauseAsync(name);
        }

        JsonNode?[] found = [];
        await Until.True(
            async () => (found = [.. (await host.GetAsync("api/status"))["findings"]!.AsArray().Where(one => one!["subject"] is not null)]) is not [],
            "the work is examined");

        Assert.Equal(["open; `date`", "open; `date`"], found.Select(static one => (string?)one!["subject"]));
        Assert.All(found, static one => Assert.EndsWith(" NAME`.", (string?)one!["nextStep"], StringComparison.Ordinal));
        foreach (string change in Changes)
            Assert.Equal(HttpStatusCode.Forbidden, (await host.PostAsync($"api/{change}", new { name = "secret" })).Status);
        foreach (string path in (string[])["items?name=secret&state=dead", "group?name=secret&group=a", "value?name=secret&id=1"])
        {
            HttpRequestException refused = await Assert.ThrowsAsync<HttpRequestException>(() => host.GetAsync($"api/queue/{path}"));
            Assert.Equal(HttpStatusCode.Forbidden, refused.StatusCode);
        }
    }
}
