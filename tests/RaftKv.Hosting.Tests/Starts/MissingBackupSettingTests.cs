using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace RaftKv.Hosting.Tests.Starts;

/// <summary>Backups stop in silence only if the application says so. Source: docs/operating/backups.md.</summary>
public sealed class MissingBackupSettingTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData(true, "", null, HealthStatus.Degraded)]
    [InlineData(true, "", "1s", HealthStatus.Degraded)]
    [InlineData(true, "none", "1s", HealthStatus.Healthy)]
    [InlineData(false, "", null, HealthStatus.Healthy)]
    [InlineData(false, "", "1s", HealthStatus.Degraded)]
    public async Task A_blank_folder_degrades_the_backup_check_if_backups_were_saved_or_have_other_settings(
        bool hasSaved, string folder, string? interval, HealthStatus status)
    {
        if (hasSaved)
            await SaveAsync();

        await using TestHost host = await StartAsync(folder, interval);

        await host.Store.PutAsync("k", "v");
        HealthReport report = await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(TestContext.Current.CancellationToken);
        Assert.Equal(status, report.Entries["raftkv-backup"].Status);
        Assert.Equal(status == HealthStatus.Healthy || !hasSaved, host.Store.BackupStatus is null);
        Assert.False(Directory.Exists(Path.Combine(_folder.Path, "none")));
    }

    [Fact]
    public async Task A_store_that_has_saved_backups_reports_that_their_setting_is_missing()
    {
        await SaveAsync();

        await using TestHost host = await StartAsync(folder: null);

        await host.Store.PutAsync("k", "v");
        Assert.Matches("RaftKv:Backup:Folder.*none", host.Store.BackupStatus?.Failure);
        Assert.Contains(host.Log.Lines, static line => line.Contains("saves no backups", StringComparison.Ordinal));
    }

    private async Task SaveAsync()
    {
        await using TestHost host = await StartAsync("backups", "50ms");
        await host.Store.PutAsync("k", "v");
        await Until.True(() => host.Store.BackupStatus!.LastGood is not null, "a backup is saved");
    }

    private Task<TestHost> StartAsync(string? folder, string? interval = null) => TestHost.StartAsync(_folder, builder =>
    {
        (builder.Configuration["RaftKv:DataDirectory"], builder.Configuration["RaftKv:Voters"]) = (Path.Combine(_folder.Path, "data"), "1");
        if (folder is not null)
            builder.Configuration["RaftKv:Backup:Folder"] = folder;
        if (interval is not null)
            builder.Configuration["RaftKv:Backup:Interval"] = interval;
        builder.Services.AddHealthChecks().AddRaftKv();
    });
}
