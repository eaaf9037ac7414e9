using RaftKv.Objects;

namespace RaftKv.Released.Tests;

/// <summary>A backup chain of an earlier release restores at every revision that was saved, also after this build has continued it.</summary>
public sealed class ReleasedBackupTests
{
    [Long]
    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithObjects), MemberType = typeof(ReleasedFiles))]
    public async Task Every_saved_revision_restores_with_its_keys_leases_and_objects(string release)
    {
        using ReleasedFiles files = new(release, "backups");

        await RestoresEverySavedRevisionAsync(files);
    }

    [Long]
    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithObjects), MemberType = typeof(ReleasedFiles))]
    public async Task The_backup_chain_continues_after_the_upgrade(string release)
    {
        using ReleasedFiles files = new(release, "backups", "backed-up");
        string expected;
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(Layout.BackedUp(files.PathOf(""))))
        {
            long revision = (await store.PutAsync("orders/3", "after the upgrade")).Revision;
            expected = await Contents.DescribeWithLeasesAsync(store);
            await Until.True(() => store.BackupStatus?.Revision == revision, "the write is saved");
        }

        Assert.Empty(BackupReport.Examine(new RestoreOptions { Folder = files.PathOf("backups") }).Defects);
        await using (KeyValueStore newest = await files.RestoreAsync("backups", revision: 0))
            Assert.Equal(expected, await Contents.DescribeWithLeasesAsync(newest));
        await RestoresEverySavedRevisionAsync(files);
    }

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithLocalStores), MemberType = typeof(ReleasedFiles))]
    public async Task Change_files_with_only_the_changed_leases_are_continued_and_restore_every_lease(string release)
    {
        using ReleasedFiles files = new(release, "leases");
        Dictionary<long, string> expected = files.SavedRevisions("leases").ToDictionary(saved => saved, saved => files.Seen($"leases.{saved}"));
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(Layout.BackedUp(files.PathOf("leases"))))
        {
            Assert.Equal(expected[expected.Keys.Max()], await Contents.DescribeWithLeasesAsync(store));
            await store.Leases.RevokeAsync(1001);
            long newest = (await store.PutAsync("later", "today")).Revision;
            expected[newest] = await Contents.DescribeWithLeasesAsync(store);
            await Until.True(() => store.BackupStatus?.Revision == newest, "the write is saved");
        }

        foreach ((long revision, string contents) in expected)
        {
            await using KeyValueStore restored = await files.RestoreAsync("leases/backups", revision);
            Assert.Equal(contents, await Contents.DescribeWithLeasesAsync(restored));
        }
    }

    private static async Task RestoresEverySavedRevisionAsync(ReleasedFiles files)
    {
        long[] revisions = files.SavedRevisions("backups");
        Assert.NotEmpty(revisions);
        foreach (long revision in revisions)
        {
            await using KeyValueStore store = await files.RestoreAsync("backups", revision);
            Assert.Equal(files.Seen($"backups.{revision}"), await Contents.DescribeWithLeasesAsync(store));
            using ReplicatedObject<Bank> bank = store.OpenObject<Bank, BankJson>("bank");
            Assert.Equal(files.Seen($"backups.{revision}.bank"), await bank.QueryAsync(Bank.Describe));
            long reserve = await bank.QueryAsync(state => state.Accounts["reserve"]);
            Assert.Equal(reserve - 1, await bank.ExecuteAsync(new Transfer("reserve", "ada", 1)));
        }
    }
}
