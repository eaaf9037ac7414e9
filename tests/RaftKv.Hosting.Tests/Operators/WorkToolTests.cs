using System.Collections;
using System.Net;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Cli;
using RaftKv.Coordination;
using RaftKv.Hosting.Tests.Queues;
using RaftKv.Hosting.Work;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests;

/// <summary>Source: docs/operating/tool.md, with <c>raftkv</c>.</summary>
[Long]
public sealed class WorkToolTests
{
    private string[] _cluster = [];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_doctor_reports_each_kind_of_stuck_work_and_the_tool_fixes_it_with_audited_commands(bool usesEtcdApi)
    {
        Requires.Tls();
        using TemporaryFolder folder = new();
        IPEndPoint peer = FreePorts.Pick(1)[0];
        Dictionary<string, string?> settings = new()
        {
            ["RaftKv:NodeId"] = "1", ["RaftKv:Members:1"] = $"{peer}", ["RaftKv:Listen"] = $"{peer}", ["RaftKv:SharedSecret"] = HttpCluster.Secret,
            ["RaftKv:RequestTimeout"] = TestHost.RequestTime, ["RaftKv:LogSegmentBytes"] = "1048576",
        };
        await using StuckWork work = new() { Text = "\u001b[2J\u009b\nforged" };
        await using TestHost host = TestHost.Build(folder, settings, builder => work.AddTo(builder.AddRaftKv()));
        await host.Host.StartAsync();
        await work.BreakAsync(host.Store);
        await using EtcdPort port = await EtcdPort.OpenAsync(host.Store, host.Log);
        _cluster = usesEtcdApi ? [$"--endpoints={port.Url}"] : [$"--peers={peer}", $"--secret={HttpCluster.Secret}"];
        await RunAsync("jobs pause reminders");
        await RunAsync("queues pause payments");
        await host.Store.Queues.EnqueueAsync("payments", "charge", StuckWork.TextJson.Default.String);

        await InspectAsync();
        await MakeMistakesAsync();
        work.RepairCode();
        work.CorrectClock();
        await work.StartMissingConsumerAsync(host.Store);
        await FixAsync();
        await host.Store.Queues.EnqueueAsync("unhandled", "1"u8.ToArray(), group: "gone");
        await RunAsync("queues group unhandled gone");
        await RunAsync("queues purge unhandled gone --yes");

        await Until.True(async () => await StuckAsync() is [], "the doctor finds no stuck work");
        await Until.True(() => work.Handled.Count == StuckWork.DeadLetters + 3, "all ready items are handled");
        string[] trail = [.. host.Log.Lines.Where(static line => line.Contains(" via=tool ", StringComparison.Ordinal))];
        IEnumerable<string> usedOperations = JobAndQueueAdminHandler.WriteOperations.Append(JobAndQueueAdminHandler.ListQueueItemsOperation)
            .Where(static operation => !operation.StartsWith("partitions", StringComparison.Ordinal))
            .Except([JobAndQueueAdminHandler.SkipJobOperation, JobAndQueueAdminHandler.RetryRunningOperation]);
        Assert.All(
            usedOperations,
            operation => Assert.Matches(
                usesEtcdApi ? $"Succeeded: .* command=\"{operation}\" .*key=" : $"{operation} Succeeded: .* name=\"", string.Join('\n', trail)));
        Assert.DoesNotMatch("receipt|-status", string.Join('\n', trail));
    }

    [Fact]
    public async Task The_tool_and_the_health_check_show_a_blocked_group_until_its_item_is_deleted()
    {
        using TemporaryFolder folder = new();
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        await using TestHost host = TestHost.Build(folder, [], builder =>
            new RaftKvBuilder(builder.Services.AddSingleton<IKeyValueStore>(store))
                .AddQueueHandler<int, StalledQueueTests.Handler>("changes", QueueReplicas.TypeOf<int>(), new() { AttemptsMax = 1 })
                .Services.AddSingleton(new StalledQueueTests.Handler(static () => throw new IOException("No route."))).AddHealthChecks());
        string id = await store.Queues.EnqueueAsync("changes", 1, QueueReplicas.TypeOf<int>(), group: "\u001b[2J\nforged");
        await host.Host.StartAsync();
        await using EtcdPort port = await EtcdPort.OpenAsync(store, host.Log);
        _cluster = [$"--endpoints={port.Url}"];

        await Until.True(
            async () => (await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries.Single().Value
                is { Status: HealthStatus.Degraded, Description: { } text } && text.Contains($"dead letter {id}", StringComparison.Ordinal),
            "the health check names the item");
        Assert.Matches($"forged.*{id}.*dead.*No route", await RunAsync("queues blocked changes"));
        Assert.Equal(id, (string?)(await JsonAsync("queues blocked changes"))["groups"]![0]!["item"]);
        Assert.Contains(await StuckAsync(), finding => finding!.ToJsonString().Contains("raftkv queues blocked changes", StringComparison.Ordinal));
        await RunAsync($"queues delete changes {id} --yes");

        Assert.Equal("No group is blocked.\n", await RunAsync("queues blocked changes"));
        Assert.Contains("no such queue", await RunAsync("queues blocked chnages", exitCode: 1), StringComparison.Ordinal);
        Assert.Contains("no such queue", await RunAsync("queues list chnages", exitCode: 1), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_tool_shows_the_backlog_and_the_items_of_a_group_and_purges_it()
    {
        await using KeyValueStore store = await TestHost.OpenStoreAsync();
        using LineLogger log = new();
        await using EtcdPort port = await EtcdPort.OpenAsync(store, log);
        _cluster = [$"--endpoints={port.Url}"];
        string value = new('v', 5000);
        List<string> ids = [];
        for (int i = 0; i < 3; i++)
            ids.Add(await store.Queues.EnqueueAsync("hooks", KeyRange.ToUtf8(value + i), group: "shop"));
        await (await store.Queues.TakeAsync("hooks"))!.AbandonAsync(TimeSpan.FromHours(1), "No route.");

        Assert.Equal(2, (int?)(await JsonAsync("queues blocked hooks"))["groups"]![0]!["backlog"]);
        Assert.Equal($"{value}0\n", await RunAsync($"queues get hooks {ids[0]}"));
        Assert.Matches(
            $"(?s)is blocked. Depth: 3.*{ids[0]} +delayed.*No route.*{ids[1]} +waiting.*--after {ids[1]}",
            await RunAsync("queues group hooks shop --limit 2"));
        Assert.Equal(ids[2], (string?)(await JsonAsync($"queues group hooks shop --after {ids[1]}"))["items"]![0]!["id"]);
        (string Command, string Error)[] mistakes =
        [
            ("get hooks 7", "no item '7'"), ("purge hooks shop", "Add --yes"), ("purge hooks shpo --yes", "Check the group's name"),
            ("group hokos shop", "no such queue"), ($"group hooks other --after {ids[0]}", "is not the ID"), ("group hooks ", "1 to 128"),
        ];
        foreach ((string command, string error) in mistakes)
            Assert.Contains(error, await RunAsync($"queues {command}", exitCode: 1), StringComparison.Ordinal);
        Assert.Equal("Deleted 3 items.\n", await RunAsync("queues purge hooks shop --yes"));
    }

    [Theory, Slow]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Lists_of_jobs_and_partitions_are_marked_as_stale_without_a_quorum(bool usesEtcdApi)
    {
        Requires.Tls();
        using TemporaryFolder folder = new(), otherFolder = new();
        IPEndPoint[] peers = [.. FreePorts.Pick(2)];
        Dictionary<string, string?> SettingsOf(int id) => new()
        {
            ["RaftKv:NodeId"] = $"{id}", ["RaftKv:Members:1"] = $"{peers[0]}", ["RaftKv:Members:2"] = $"{peers[1]}",
            ["RaftKv:Listen"] = $"{peers[id - 1]}", ["RaftKv:SharedSecret"] = HttpCluster.Secret, ["RaftKv:RequestTimeout"] = TestHost.RequestTime,
        };
        await using TestHost host = TestHost.Build(folder, SettingsOf(1), static builder => builder.AddRaftKv());
        await using TestHost other = TestHost.Build(otherFolder, SettingsOf(2), static builder => builder.AddRaftKv());
        await Task.WhenAll(host.Host.StartAsync(), other.Host.StartAsync());
        await host.Store.PutAsync("ready", "");
        await using EtcdPort port = await EtcdPort.OpenAsync(host.Store, host.Log);
        _cluster = usesEtcdApi ? [$"--endpoints={port.Url}"] : [$"--peers={peers[0]}", $"--secret={HttpCluster.Secret}"];
        await Until.True(async () => await RunAsync("jobs list") == "No job is registered.\n", "the list is current");

        await other.Store.DisposeAsync();

        Assert.Contains("\nStale: ", await RunAsync("partitions list"), StringComparison.Ordinal);
        Assert.True((bool)(await JsonAsync("jobs list"))["isStale"]!);
    }

    private async Task InspectAsync()
    {
        await Until.True(async () => (await StuckAsync()).Length == 10, "the doctor finds all stuck work");
        Assert.Matches("The job 'invoices' may be hung.*\n  Next step: Run `raftkv jobs cancel invoices`", await RunAsync("doctor", 3));

        // A short attempt that spans the jump of the clock looks hung until it ends.
        const string Jobs =
            "cleanup +overdue.*\nexchange-rates +failing.*x1b.*\ninvoices +hung.*[34] hours.*\nold-report +unregistered.*\nreminders +paused";
        await Until.True(async () => Regex.IsMatch(await RunAsync("jobs list"), Jobs), "the list shows the state of each job");
        Assert.Matches("exports +unconsumed.*\nmails +active.* 22 +0\npayments +paused", await RunAsync("queues list"));
        Assert.Equal(1, (int)(await JsonAsync("queues list mails"))["queues"]![0]!["hung"]!);
        Assert.True((bool)(await JsonAsync("jobs list"))["jobs"]![2]!["isHung"]!);
        string page = await RunAsync("queues dead mails --limit 20");
        Assert.Contains(@"receipt [2J\xc2\x9b", page, StringComparison.Ordinal);
        JsonNode rest = await JsonAsync($"queues dead mails {page[page.LastIndexOf("--after", StringComparison.Ordinal)..].Trim()}");
        Assert.Equal(["\"receipt 21\"", "\"receipt 22\""], rest["items"]!.AsArray().Select(static item => (string?)item!["value"]));
        Assert.Null(rest["next"]);
    }

    private async Task MakeMistakesAsync()
    {
        (string Command, string Error)[] mistakes =
        [
            ("jobs pause nobody", "no job named 'nobody'"), ("jobs pause ", "is empty"), ("jobs run reminders", "is paused"),
            ("jobs remove invoices --yes", "still has the job"), ("jobs cancel invoices", "Add --yes"), ("queues pause mail", "Check its name"),
            ("queues retry mails 7", "item '7'"), ("queues delete mails 7 --yes", "item '7'"), ("queues dead mails --after 7", "'7' is not"),
            ("queues dead mails --limit 0", "between 1 and"), ("queues list ", "is empty"),
        ];
        foreach ((string command, string error) in mistakes)
            Assert.Contains(error, await RunAsync(command, 1), StringComparison.Ordinal);
    }

    private async Task FixAsync()
    {
        async Task<string?> FirstAsync(string list) => (string?)(await JsonAsync($"queues {list}"))["items"]![0]!["id"];
        string[] commands =
        [
            "jobs cancel invoices --yes", "jobs run exchange-rates", "jobs resume reminders", "jobs remove old-report --yes",
            $"queues retry mails {await FirstAsync("running mails")}", $"queues retry payments {await FirstAsync("delayed payments")}",
            $"queues delete mails {await FirstAsync("dead mails")} --yes", "queues requeue mails --yes", "queues resume payments",
        ];
        foreach (string command in commands)
            await RunAsync(command);
    }

    private async Task<JsonNode?[]> StuckAsync()
    {
        JsonNode report = JsonNode.Parse(await RunAsync("doctor --skip-hashes -o json", exitCode: null))!;
        Assert.Null((string?)report["workNotExamined"]);
        return [.. report["findings"]!.AsArray().Where(static finding => finding!["subject"] is not null)];
    }

    private async Task<JsonNode> JsonAsync(string command) => JsonNode.Parse(await RunAsync($"{command} -o json"))!;

    // Also checks that no value or reason can control the terminal or begin a line.
    private async Task<string> RunAsync(string command, int? exitCode = 0)
    {
        using StringWriter output = new() { NewLine = "\n" };
        int ended = await CommandLine.RunAsync("raftkv", [.. command.Split(' '), .. _cluster], new(output, output, new Hashtable(), default));
        Assert.True(ended == (exitCode ?? ended), $"raftkv {command} ended with {ended}:\n{output}");
        Assert.DoesNotMatch("[\u001b\u009b]|\nforged", $"{output}");
        return $"{output}";
    }
}
