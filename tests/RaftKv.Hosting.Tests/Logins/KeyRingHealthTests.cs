using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace RaftKv.Hosting.Tests.Logins;

/// <summary>Source: <see cref="HealthExtensions.AddRaftKvKeyRing"/>.</summary>
public sealed class KeyRingHealthTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task The_check_fails_while_a_key_is_unreadable_and_recovers_without_a_request()
    {
        await using TestHost host = await TestHost.StartAsync(
            _folder, static builder => builder.Services.AddDataProtection().PersistKeysToRaftKv().Services.AddHealthChecks().AddRaftKvKeyRing());
        await host.Store.PutAsync("data-protection/damaged", "no XML");

        await CheckAsync(host);
        await Until.True(() => host.Log.Warnings.Any(static line => line.EventId == 396), "the load has failed");
        Assert.Equal(HealthStatus.Unhealthy, (await CheckAsync(host)).Status);

        await host.Store.DeleteAsync("data-protection/damaged");
        await Until.True(async () => (await CheckAsync(host)).Status == HealthStatus.Healthy, "the check passes");
    }

    [Fact]
    public async Task Persisting_the_keys_adds_no_check()
    {
        await using TestHost host = await TestHost.StartAsync(
            _folder, static builder => builder.Services.AddDataProtection().PersistKeysToRaftKv().Services.AddHealthChecks());

        Assert.Empty((await CheckAsync(host)).Entries);
    }

    [Fact]
    public async Task The_check_reports_that_the_keys_are_not_in_a_store()
    {
        await using TestHost host = TestHost.Build(_folder, [], static builder => builder.Services.AddHealthChecks().AddRaftKvKeyRing());

        Assert.Contains("requires PersistKeysToRaftKv", (await CheckAsync(host)).Entries["raftkv-key-ring"].Description, StringComparison.Ordinal);
    }

    private static Task<HealthReport> CheckAsync(TestHost host) => host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync();
}
