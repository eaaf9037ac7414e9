using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Released;

/// <summary>A web application that is ready once it has its data protection keys, and the core of a member that joined with an empty disk.</summary>
internal static class ReadinessUse
{
    public static async Task RunAsync(string directory)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder(
            new WebApplicationOptions { ContentRootPath = Directory.CreateDirectory(directory).FullName });
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.AddRaftKv();
        builder.Services.AddDataProtection().PersistKeysToRaftKv();
        builder.Services.AddHealthChecks().AddRaftKvKeyRing();
        await using WebApplication app = builder.Build();
        await app.StartAsync();

        HealthCheckService checks = app.Services.GetRequiredService<HealthCheckService>();
        using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(1));
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(50));
        HealthReportEntry keyRing;
        while ((keyRing = (await checks.CheckHealthAsync()).Entries["raftkv-key-ring"]).Status != HealthStatus.Healthy)
            await timer.WaitForNextTickAsync(deadline.Token);
        Console.WriteLine($"key ring: {keyRing.Status}, tags {string.Join(',', keyRing.Tags)}");
        await app.StopAsync();

        RaftOptions options = new() { Self = new NodeId(1), Incarnation = 1, Session = 1, MayCampaignUnrecorded = static _ => false };
        RaftCore core = RaftCore.Create(options, hardState: default, LogPosition.Zero, Configuration.Of(1, 2, 3), entries: [], LogIndex.Zero);
        Console.WriteLine($"joined core: {core.Status.Role}");
    }
}
