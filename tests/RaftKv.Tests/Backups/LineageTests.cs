using RaftKv.Node.Tests.Support;

namespace RaftKv.Tests.Backups;

/// <summary>Whose state a restore gets when drills, copies and restored clusters have saved to one target.</summary>
public sealed class LineageTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_drill_is_never_taken_for_the_successor_of_an_idle_cluster(bool hasSameName)
    {
        await using Site site = new();
        KeyValueStore production = await site.OpenAsync(site.Backup);
        await Site.PutAsync(production, "who", "production");
        await Site.SavedAsync(production);
        string history = RestorePoint.Find(site.Newest).History;
        KeyValueStore drill = await site.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = site.NewDirectory(),
            ClusterId = hasSameName ? new KeyValueStoreOptions().ClusterId : "drill",
            Backup = site.Backup,
            Restore = site.Newest,
        });
        await Site.PutAsync(drill, "who", "drill");
        await Site.SavedAsync(drill);

        // Under the same name only production can tell that it is still in use, which it does at the latest when it stops.
        if (hasSameName)
            await production.DisposeAsync();

        string refusal = Assert.Throws<RaftKvException>(() => RestorePoint.Find(site.Newest)).Message;
        Assert.All(BackupReport.Examine(site.Newest).Ranges, range => Assert.Contains(range.History, refusal, StringComparison.Ordinal));
        Assert.Equal("production", (await (await site.RestoreAsync(site.Newest with { History = history })).GetAsync("who"))!.ValueText);
    }

    [Theory]
    [InlineData(1, 3, 1)]
    [InlineData(3, 1, 1)]
    [InlineData(1, 2, 5)]
    [InlineData(1, 1, 0)]
    public async Task After_a_directory_was_put_back_the_live_branch_is_restored(int abandonedFiles, int writesPerFile, int liveWrites)
    {
        await using Site site = new();
        (string directory, string copy) = (site.NewDirectory(), site.NewDirectory());
        KeyValueStore store = await site.OpenAsync(site.Backup, directory: directory);
        await Site.PutAsync(store, "key", "common");
        await Site.SavedAsync(store);
        await store.DisposeAsync();
        Site.CopyDirectory(directory, copy);
        for (int file = 0; file < abandonedFiles; file++)
            await WriteAndSaveAsync(site, directory, "abandoned", writesPerFile);

        string[] live = await WriteAndSaveAsync(site, copy, "live", liveWrites);

        Assert.Equal(live, await Site.ContentAsync(await site.RestoreAsync(site.Newest)));
        Assert.Equal("common", (await (await site.RestoreAsync(site.Newest with { Revision = 2 })).GetAsync("key"))!.ValueText);
        if (liveWrites != 1)
            Assert.Contains("history", Assert.Throws<RaftKvException>(() => RestorePoint.Find(site.Newest with { Revision = 3 })).Message, StringComparison.Ordinal);
    }

    private static async Task<string[]> WriteAndSaveAsync(Site site, string directory, string value, int writes)
    {
        await using (KeyValueStore unsaved = await site.OpenAsync(null, directory: directory))
        {
            for (int write = 0; write < writes; write++)
                await Site.PutAsync(unsaved, "key", value);
        }
        await using KeyValueStore store = await site.OpenAsync(site.Backup, directory: directory);
        await Site.SavedAsync(store);
        return await Site.ContentAsync(store);
    }
}
