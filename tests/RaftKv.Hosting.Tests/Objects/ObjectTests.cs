using System.Net;
using System.Net.Http.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Etcd;
using RaftKv.Objects;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Tests.Objects;

namespace RaftKv.Hosting.Tests;

/// <summary>Replicated objects among an application's services.</summary>
public sealed class ObjectTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task An_object_can_be_injected_by_type_or_by_name()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = TestHost.Build(
            folder,
            new() { ["RaftKv:InMemory"] = "true", ["RaftKv:RequestTimeout"] = TestHost.RequestTime },
            static builder => builder.AddRaftKv().AddObject<Bank, BankJson>("first").AddObject<Bank, BankJson>("second"));
        await host.Host.StartAsync(Token);
        ReplicatedObject<Bank> first = host.Services.GetRequiredService<ReplicatedObject<Bank>>();
        ReplicatedObject<Bank> second = host.Services.GetRequiredKeyedService<ReplicatedObject<Bank>>("second");

        Assert.Equal(1, await first.ExecuteAsync(new Transfer("reserve", "a", 1), Token));
        Assert.Equal(2, await second.ExecuteAsync(new Transfer("reserve", "a", 2), Token));
        Assert.Same(first, host.Services.GetRequiredKeyedService<ReplicatedObject<Bank>>("first"));
    }

    [Fact]
    public async Task A_duplicate_or_invalid_object_name_fails_startup()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = TestHost.Build(folder, [], static builder => builder.AddRaftKv().AddObject<Bank, BankJson>("a/b"));

        await Assert.ThrowsAsync<ArgumentException>(() => host.Host.StartAsync(Token));
        Assert.Throws<ArgumentException>(() => new ServiceCollection().AddRaftKv().AddObject<Bank, BankJson>("a").AddObject<Bank, BankJson>("a"));
    }

    [Long]
    [Fact]
    public async Task A_stored_command_from_a_newer_build_fails_readiness_but_not_liveness()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = TestHost.Build(folder, new() { ["RaftKv:RequestTimeout"] = TestHost.RequestTime }, Add<OlderBankJson>);
        using (ReplicatedObject<Bank> newer = host.Store.OpenObject<Bank, BankJson>("bank"))
            await newer.ExecuteAsync(new Note("new"), Token);

        await host.Host.StartAsync(Token);

        HealthReport report = await UntilReadyCheckAsync(host, HealthStatus.Unhealthy);
        Assert.Contains("has no command 'Note'", report.Entries["raftkv-ready"].Description, StringComparison.Ordinal);
        Assert.Equal(HealthStatus.Healthy, report.Entries["raftkv-live"].Status);
        await Until.True(() => host.Log.Lines.Any(line => line.Contains("has no command 'Note'", StringComparison.Ordinal)), "it is logged");
    }

    [Fact]
    public async Task An_older_build_starts_after_the_only_replica_used_a_new_command_and_stopped_cleanly()
    {
        using TemporaryFolder folder = new();
        await using (TestHost newer = await TestHost.StartAsync(folder, Add<BankJson>))
        {
            await newer.Services.GetRequiredService<ReplicatedObject<Bank>>().ExecuteAsync(new Note("new"), Token);
            await newer.Host.StopAsync(Token);
        }

        await using TestHost older = await TestHost.StartAsync(folder, Add<OlderBankJson>);

        Assert.Equal(["new"], await older.Services.GetRequiredService<ReplicatedObject<Bank>>().QueryAsync(bank => bank.Notes.ToList()));
    }

    [Fact]
    public async Task A_command_that_reads_the_clock_degrades_the_readiness_check()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await TestHost.StartAsync(folder, Add<BankJson>);
        ReplicatedObject<Bank> bank = host.Services.GetRequiredService<ReplicatedObject<Bank>>();

        await bank.ExecuteAsync(new ReadClock(), Token);
        await bank.SnapshotAsync(Token);

        HealthReport report = await UntilReadyCheckAsync(host, HealthStatus.Degraded);
        Assert.Contains("is not deterministic", report.Entries["raftkv-ready"].Description, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_etcd_API_without_authentication_forbids_access_to_object_keys()
    {
        using TemporaryFolder folder = new();
        IPEndPoint address = FreePorts.Pick(1)[0];
        WebApplicationBuilder builder = WebApplication.CreateBuilder(TestHost.InDevelopment(folder));
        builder.Logging.ClearProviders();
        builder.AddRaftKv(options => options.RequestTimeout = TimeSpan.FromMinutes(1)).AddObject<Bank, BankJson>("bank");
        builder.Services.AddEtcdApi().AddEtcdServer(address);
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        await using WebApplication application = builder.Build();
        await application.StartAsync(Token);
        await application.Services.GetRequiredService<ReplicatedObject<Bank>>().ExecuteAsync(new Note("secret"), Token);
        KeyValue stored = (await application.Services.GetRequiredService<KeyValueStore>().RangeAsync(KeyRange.All, null, Token)).Items[0];

        using HttpClient client = new();
        foreach (string call in (string[])["range", "put", "deleterange"])
        {
            using HttpResponseMessage response =
                await client.PostAsJsonAsync($"http://{address}/v3/kv/{call}", new { key = stored.Key.ToArray() }, Token);
            Assert.Equal(HttpStatusCode.Forbidden, response.StatusCode);
        }
        await application.StopAsync(Token);
    }

    private static void Add<TContext>(HostApplicationBuilder builder)
        where TContext : System.Text.Json.Serialization.JsonSerializerContext
    {
        builder.AddRaftKv().AddObject<Bank, TContext>("bank");
        builder.Services.AddHealthChecks().AddRaftKv();
    }

    private static async Task<HealthReport> UntilReadyCheckAsync(TestHost host, HealthStatus status)
    {
        HealthCheckService checks = host.Services.GetRequiredService<HealthCheckService>();
        // Until then, the check reports the member instead of the object.
        await Until.True(() => host.Store.Status.IsReady, "the member is ready");
        HealthReport? report = null;
        await Until.True(async () => (report = await checks.CheckHealthAsync(Token)).Entries["raftkv-ready"].Status == status, $"it is {status}");
        return report!;
    }
}
