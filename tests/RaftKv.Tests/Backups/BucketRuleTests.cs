namespace RaftKv.Tests.Backups;

/// <summary>Backups in a target that locks or archives files.</summary>
public sealed class BucketRuleTests
{
    [Long, Slow]
    [Fact]
    public async Task A_locked_file_is_reported_once_as_a_pruning_failure_while_older_files_are_deleted()
    {
        await using Site site = new();
        MemoryTarget files = new();
        UnreliableTarget target = new(files);
        KeyValueStore store = await site.OpenAsync(
            site.Backup with { Folder = null, Target = target, FullInterval = TimeSpan.FromMilliseconds(200), Keep = 1 });
        await Site.SavedAsync(store);
        string[] expired = [.. files.Files.Keys];
        target.BeforeRequest = (verb, name) =>
        {
            if (verb == "delete" && !expired.Contains(name))
                throw new IOException("The file is immutable.");
        };

        await Until.True(
            async () => await Site.PutAsync(store, "key") > 0 && Reported(site, "saved and verified") >= 4
                && store.BackupStatus!.PruningFailure is not null && !expired.Any(files.Files.ContainsKey),
            "the files whose lock has expired are deleted");

        Assert.Equal((0, 1), (Reported(site, "cannot save backups"), Reported(site, "cannot delete old backup files")));
        Assert.EndsWith("old. Deleting old files fails: The file is immutable.", store.BackupStatus!.ToString(), StringComparison.Ordinal);
        target.BeforeRequest = static (_, _) => { };
        await Until.True(() => store.BackupStatus!.PruningFailure is null && Fulls(files).Length == 1, "the idle store deletes the rest");
    }

    [Long]
    [Fact]
    public async Task A_deletion_that_hangs_does_not_stop_the_backups()
    {
        await using Site site = new();
        TaskCompletionSource hanging = new(), released = new();
        UnreliableTarget target = new(new MemoryTarget())
        {
            BeforeRequest = (verb, _) =>
            {
                if (verb == "delete" && hanging.TrySetResult())
                    released.Task.Wait(Until.WaitLimit);
            },
        };
        KeyValueStore store = await site.OpenAsync(
            site.Backup with { Folder = null, Target = target, FullInterval = TimeSpan.FromMilliseconds(10), Keep = 1 });
        await Until.True(async () => await Site.PutAsync(store, "key") > 0 && hanging.Task.IsCompleted, "a deletion hangs");

        long revision = await Site.PutAsync(store, "key");
        await Site.SavedAsync(store);

        Assert.Equal((revision, null), (store.BackupStatus!.Revision, store.BackupStatus.Failure));
        released.SetResult();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false, Traits = ["Category", "Long"])]
    public async Task An_archived_full_backup_is_reported_until_a_new_one_replaces_it(bool isRecognized)
    {
        await using Site site = new();
        MemoryTarget files = new();
        UnreliableTarget target = new(files);
        KeyValueStore store = await site.OpenAsync(site.Backup with { Folder = null, Target = target });
        await Site.SavedAsync(store);
        string archived = Assert.Single(Fulls(files));
        TaskCompletionSource begun = new(), released = new();
        files.BeforeWrite = name => name.EndsWith(".full", StringComparison.Ordinal) && begun.TrySetResult() ? released.Task : Task.CompletedTask;
        target.BeforeRequest = (verb, name) =>
        {
            if (verb == "open" && name == archived)
                throw isRecognized ? new InvalidDataException("it is archived") : new HttpRequestException("it is archived");
        };

        await Until.True(async () => await Site.PutAsync(store, "key") > 0 && begun.Task.IsCompleted, "a new full backup begins");

        Assert.Contains("cannot be restored", store.BackupStatus!.Failure, StringComparison.Ordinal);
        released.SetResult();
        await Site.SavedAsync(store);
        Assert.Equal((null, 1, 0), (store.BackupStatus!.Failure, Reported(site, "it is archived"), Reported(site, "cannot save backups")));
        Assert.Equal(await Site.ContentAsync(store), await Site.ContentAsync(await site.RestoreAsync(new RestoreOptions { Target = target })));
    }

    private static string[] Fulls(MemoryTarget target) =>
        [.. target.Files.Keys.Where(static name => name.EndsWith(".full", StringComparison.Ordinal))];

    private static int Reported(Site site, string words) => site.Log.Lines.Count(line => line.Contains(words, StringComparison.Ordinal));
}
