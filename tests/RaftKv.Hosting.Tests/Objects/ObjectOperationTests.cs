using System.Collections;
using System.Net;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Cli;
using RaftKv.Coordination;
using RaftKv.Objects;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Tests.Objects;
using RaftKv.WebConsole;

namespace RaftKv.Hosting.Tests;

/// <summary>What a job and an operator see of a replica that has stopped.</summary>
public sealed class ObjectOperationTests
{
    private const string Secret = "a secret that is long enough";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Long]
    [Fact]
    public async Task A_job_whose_object_is_stopped_keeps_the_host_running_and_resumes_with_the_object()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = TestHost.Build(folder, new() { ["RaftKv:RequestTimeout"] = TestHost.RequestTime }, static builder =>
        {
            builder.AddRaftKv().AddObject<Bank, OlderBankJson>("bank");
            builder.Services.AddSingleton<Audit>().AddHostedService(static services => services.GetRequiredService<Audit>());
        });
        using (ReplicatedObject<Bank> first = host.Store.OpenObject<Bank, BankJson>("bank"))
            await first.ExecuteAsync(new Note("new"), Token);

        await host.Host.StartAsync(Token);

        await Until.True(() => host.Log.Lines.Count(line => line.Contains("has no command 'Note'", StringComparison.Ordinal)) > 1, "the job fails");
        using ReplicatedObject<Bank> newer = host.Store.OpenObject<Bank, BankJson>("bank");
        Assert.Equal(1, await host.Services.GetRequiredService<Audit>().Notes.Task.WaitAsync(Until.WaitLimit, Token));
        Assert.False(host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.IsCancellationRequested);
    }

    [Fact]
    public async Task The_tool_and_the_console_show_an_object_and_the_tool_can_skip_a_command()
    {
        using TemporaryFolder folder = new();
        IPEndPoint peers = FreePorts.Pick(1)[0];
        await using WebApplication application = await StartAsync(folder, peers);
        ReplicatedObject<Bank> bank = application.Services.GetRequiredService<ReplicatedObject<Bank>>();
        await bank.ExecuteAsync(new Divide(1, 0), Token);
        await Assert.ThrowsAsync<InvalidOperationException>(() => bank.SnapshotAsync(Token));
        using HttpClient http = new() { BaseAddress = new Uri(application.Urls.Single()) };
        http.DefaultRequestHeaders.Add("X-RaftKv-Console", "1");

        JsonNode listed = JsonNode.Parse(await RunAsync(peers, 0, "objects", "list", "-o", "json"))!["objects"]![0]!;
        Assert.Equal("bank", (string?)listed["name"]);
        Assert.Contains("Bank.Rate", (string?)listed["warning"], StringComparison.Ordinal);
        Assert.Contains("warning (object): The object 'bank' has a warning", await RunAsync(peers, 3, "doctor"), StringComparison.Ordinal);
        Assert.Contains("Bank.Rate", await http.GetStringAsync("open/api/objects", Token), StringComparison.Ordinal);
        foreach (string path in (string[])["closed/api/objects", "closed/api/status"])
        {
            string hidden = await http.GetStringAsync(path, Token);
            Assert.True(hidden.Contains("bank", StringComparison.Ordinal) && !hidden.Contains("Bank.Rate", StringComparison.Ordinal), hidden);
        }

        JsonNode command = JsonNode.Parse(await RunAsync(peers, 0, "objects", "log", "bank", "-o", "json"))!["commands"]![0]!;
        Assert.Contains("--yes", await RunAsync(peers, 1, "objects", "skip", "bank", (string)command["position"]!), StringComparison.Ordinal);
        await RunAsync(peers, 0, "objects", "skip", "bank", (string)command["position"]!, "--yes");

        const string State = """{"Accounts":{"reserve":1000000},"Notes":[],"Rate":0}""";
        Assert.Equal(State, await RunAsync(peers, 0, "objects", "show", "bank"));
        Assert.Equal(State, await http.GetStringAsync("open/api/object?name=bank", Token));
        Assert.Equal(HttpStatusCode.Forbidden, (await http.GetAsync("closed/api/object?name=bank", Token)).StatusCode);
        Assert.Contains("is not open", await RunAsync(peers, 1, "objects", "show", "other"), StringComparison.Ordinal);
        await application.StopAsync(Token);
    }

    private static async Task<WebApplication> StartAsync(TemporaryFolder folder, IPEndPoint peers)
    {
        WebApplicationBuilder builder = WebApplication.CreateBuilder(TestHost.InDevelopment(folder));
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Configuration.AddInMemoryCollection(new Dictionary<string, string?>
        {
            ["RaftKv:NodeId"] = "1", ["RaftKv:Members:1"] = $"{peers}", ["RaftKv:Listen"] = $"{peers}", ["RaftKv:SharedSecret"] = Secret,
            ["RaftKv:RequestTimeout"] = TestHost.RequestTime,
        });
        builder.AddRaftKv().AddObject<Bank, BankJson>("bank");
        WebApplication application = builder.Build();
        application.MapRaftKvConsole("/open", static options => options.ShowsConfidentialKeys = true).AllowAnonymous();
        application.MapRaftKvConsole("/closed").AllowAnonymous();
        await application.StartAsync(Token);
        return application;
    }

    private static async Task<string> RunAsync(IPEndPoint peers, int exitCode, params string[] command)
    {
        Requires.Tls();
        using StringWriter output = new() { NewLine = "\n" };
        Surroundings around = new(output, output, new Hashtable(), Token);
        int ended = await CommandLine.RunAsync("raftkv", [.. command, $"--peers={peers}", $"--secret={Secret}"], around);
        Assert.True(ended == exitCode, $"raftkv {string.Join(' ', command)} ended with {ended}:\n{output}");
        return output.ToString().TrimEnd();
    }

    private sealed class Audit(IKeyValueStore store, ReplicatedObject<Bank> bank) : LeaderBackgroundService(store)
    {
        public TaskCompletionSource<int> Notes { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        protected override async Task LeadAsync(Leadership leadership, CancellationToken stoppingToken) =>
            Notes.TrySetResult(await bank.QueryAsync(state => state.Notes.Count, cancellationToken: stoppingToken));
    }
}
