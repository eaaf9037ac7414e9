using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;

namespace RaftKv.Hosting.Tests.Nodes;

/// <summary>Shortcuts for applications that host a <see cref="Tally"/>.</summary>
internal static class TallyHosts
{
    public static Dictionary<string, string?> Settings(params (string Name, string Value)[] more) =>
        more.Concat([(Name: "RequestTimeout", Value: TestHost.RequestTime), (Name: "LogSegmentBytes", Value: "65536")])
            .DistinctBy(setting => setting.Name).ToDictionary(setting => $"RaftNode:{setting.Name}", string? (setting) => setting.Value);

    public static HostedNode<Tally> GetTally(this IHost host) => host.Services.GetRequiredService<HostedNode<Tally>>();

    public static ValueTask<long> ReadTotalAsync(this IHost host) => host.GetTally().ReadAsync(static tally => tally.Total);

    public static async Task<HealthReportEntry> CheckAsync(this IHost host, string tag) => Assert.Single(
        (await host.Services.GetRequiredService<HealthCheckService>()
            .CheckHealthAsync(check => check.Name == $"raftnode-{tag}" && check.Tags.Contains(tag))).Entries).Value;

    public static Task WaitUntilHealthyAsync(this IHost host, string tag) =>
        Until.True(async () => (await host.CheckAsync(tag)).Status == HealthStatus.Healthy, $"the check {tag} passes");
}
