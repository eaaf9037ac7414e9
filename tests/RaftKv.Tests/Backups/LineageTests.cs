using System.Text;
using RaftKv.Backups;
using RaftKv.Commands;
using RaftKv.Storage.Mvcc;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Backups;

/// <summary>Whose state a restore gets when drills, copies and restored clusters have saved to one target.</summary>
public sealed class LineageTests
{
    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_restore_drill_is_never_mistaken_for_the_successor_of_an_idle_cluster(bool hasSameName)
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
            RequestTimeout = OneMember.RequestTime,
        });
        await Site.PutAsync(drill, "who", "drill");
        await Site.SavedAsync(drill);

        // Under the same name only production can tell that it is still in use, which it does at the latest when it stops.
        if (hasSameName)
            await production.DisposeAsync();

        string refusal = Refusal(site.Newest);
        Assert.All(BackupReport.Examine(site.Newest).Ranges, range => Assert.Contains(range.History, refusal, StringComparison.Ordinal));
        Assert.Equal("production", (await (await site.RestoreAsync(site.Newest with { History = history })).GetAsync("who"))!.ValueText);
    }

    [Long]
    [Theory]
    [InlineData(1, 3, 1)]
    [InlineData(3, 1, 1)]
    [InlineData(1, 2, 5)]
    [InlineData(1, 1, 0)]
    public async Task After_a_data_directory_is_rolled_back_a_restore_picks_the_live_branch(int abandonedFiles, int writesPerFile, int liveWrites)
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
        if (liveWrites == 1)
            return;
        string history = Refusal(site.Newest with { Revision = 3 }).Split("abandoned history ")[1][..16];
        KeyValueStore abandoned = await site.RestoreAsync(site.Newest with { Revision = 3, History = history });
        Assert.Equal("abandoned", (await abandoned.GetAsync("key"))!.ValueText);
    }

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_earlier_history_stays_restorable_if_a_newer_one_has_no_usable_full_backup(bool isDamaged)
    {
        await using Site site = new();
        long revision;
        await using (KeyValueStore first = await site.OpenAsync(site.Backup))
        {
            revision = await Site.PutAsync(first, "who", "first");
            await Site.SavedAsync(first);
        }
        (string history, string[] fulls) = (RestorePoint.Find(site.Newest).History, site.Files("*.full"));
        await using (KeyValueStore second = await site.RestoreAsync(site.Newest, site.Backup))
        {
            await Site.PutAsync(second, "who", "second");
            await Site.SavedAsync(second);
        }
        string newer = RestorePoint.Find(site.Newest).History;
        string full = Assert.Single(site.Files("*.full").Except(fulls));
        if (isDamaged)
            await File.WriteAllTextAsync(full, "nothing");
        else
            File.Delete(full);

        RestoreOptions refused = isDamaged ? site.Newest : site.Newest with { History = newer };
        string refusal = (await Assert.ThrowsAsync<RaftKvException>(() => site.RestoreAsync(refused))).Message;
        KeyValueStore third = await site.OpenAsync(site.Backup, isDamaged ? site.Newest with { History = history } : site.Newest);

        Assert.Matches($"can be restored is revision {revision} of .* earlier history {history}", refusal);
        Assert.Equal("first", (await third.GetAsync("who"))!.ValueText);
        Assert.InRange(third.Status.Revision, revision + (2 * StoreRecovery.RevisionBump), long.MaxValue);
        Assert.Equal(!isDamaged, site.Log.Lines.Any(line => line.Contains($"history {newer} was skipped", StringComparison.Ordinal)));
        await Site.SavedAsync(third);
        Assert.Equal(third.Status.Revision, RestorePoint.Find(site.Newest).Revision);
    }

    [Fact]
    public void A_history_that_an_earlier_build_forked_is_rejected_and_both_branches_are_named()
    {
        MemoryTarget target = new();
        Add(target, new(1, DateTimeOffset.UnixEpoch, 0, 1, 1, 0), "");
        Add(target, new(1, DateTimeOffset.UnixEpoch, 1, 2, 1, 0), "common");
        BackupFileName abandoned = Add(target, new(1, DateTimeOffset.UnixEpoch.AddSeconds(1), 2, 5, 3, 1), "abandoned");
        BackupFileName live = Add(target, new(1, DateTimeOffset.UnixEpoch.AddSeconds(2), 2, 3, 5, 1), "live");

        string refusal = Refusal(new RestoreOptions { Target = target });

        Assert.All([abandoned, live], file => Assert.Contains(file, refusal, StringComparison.Ordinal));
        Assert.Equal(2, RestorePoint.Find(new RestoreOptions { Target = target, Revision = 2 }).Revision);
        target.Files.Remove(abandoned, out _);
        Assert.Equal(live, RestorePoint.Find(new RestoreOptions { Target = target }).LastChangeFile);
    }

    private static string Refusal(RestoreOptions options) => Assert.Throws<RaftKvException>(() => RestorePoint.Find(options)).Message;

    private static BackupFileName Add(MemoryTarget target, BackupFileName name, string value)
    {
        BackupEntryWriter entries = new();
        for (long revision = name.FromRevision + 1; revision <= name.Revision; revision++)
        {
            entries.WriteKeyVersion(new StoredVersion
            {
                Key = "key"u8, Value = Encoding.UTF8.GetBytes(value), Revision = revision, Order = 0, CreateRevision = 1, Version = revision,
            });
        }
        entries.WriteEnd(name.Revision);
        target.Files[name] = [.. BackupFrameCodec.EncodeFrames(name, [entries.WrittenMemory]).SelectMany(piece => piece.ToArray())];
        return name;
    }

    private static async Task<string[]> WriteAndSaveAsync(Site site, string directory, string value, int writes)
    {
        await using (KeyValueStore unsaved = await site.OpenAsync(null, directory: directory))
        {
            for (int write = 0; write < writes; write++)
                await Site.PutAsync(unsaved, "key", value);
        }
        // A single member would stop if its first listing showed the other branch, so the folder is mounted late.
        UnreliableTarget target = new(new FolderBackupTarget(site.Folder)) { HidesNextListing = true };
        await using KeyValueStore store = await site.OpenAsync(site.Backup with { Folder = null, Target = target }, directory: directory);
        await Site.SavedAsync(store);
        return await Site.ContentAsync(store);
    }
}
