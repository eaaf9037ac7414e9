using Microsoft.Extensions.DependencyInjection;

namespace RaftKv.Hosting.Tests;

/// <summary>A drill that has production's backup folder and ClusterId. Source: docs/operating/restoring.md.</summary>
public sealed class RestoreDrillTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    private string Backups => Path.Combine(_folder.Path, "backups");

    public void Dispose() => _folder.Dispose();

    [Long]
    [Theory]
    [InlineData(null)]
    [InlineData("shop")]
    public async Task A_restored_cluster_replaces_its_origin_only_when_it_is_no_longer_suspended(string? storeKey)
    {
        RestoreOptions newest = new() { Folder = Backups };
        await RunUntilSavedAsync(storeKey, "production", isSuspended: false);
        string production = RestorePoint.Find(newest).History;

        await RunUntilSavedAsync(storeKey, "restored", isSuspended: true, newest);

        Assert.Contains(production, Assert.Throws<RaftKvException>(() => RestorePoint.Find(newest)).Message, StringComparison.Ordinal);
        await RunUntilSavedAsync(storeKey, "restored", isSuspended: false);
        Assert.NotEqual(production, RestorePoint.Find(newest).History);
    }

    private async Task RunUntilSavedAsync(string? storeKey, string directory, bool isSuspended, RestoreOptions? restore = null)
    {
        await using TestHost host = TestHost.Build(_folder, new() { ["RaftKv:SuspendBackgroundWork"] = $"{isSuspended}" }, builder =>
            _ = storeKey is null ? builder.AddRaftKv(Configure) : builder.AddRaftKv(storeKey, Configure));
        await host.Host.StartAsync();
        KeyValueStore store = host.Services.GetRequiredKeyedService<KeyValueStore>(storeKey);
        long revision = (await store.PutAsync("who", directory)).Revision;
        await Until.True(() => store.BackupStatus!.Revision >= revision, "the write is saved");

        void Configure(RaftKvOptions options)
        {
            (options.DataDirectory, options.LogSegmentBytes, options.RequestTimeout) = (directory, 65536, Until.WaitLimit);
            (options.Backup, options.Restore) = (new() { Folder = Backups, Interval = TimeSpan.FromMilliseconds(100) }, restore);
        }
    }
}
