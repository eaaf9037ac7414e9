using RaftKv.Backups;
using RaftKv.Node.Threads;
using RaftKv.Transactions;

namespace RaftKv.Tests.Backups;

/// <summary>How a store saves its backups, whatever becomes of target, history and leader.</summary>
public sealed class SavingTests
{
    [Fact]
    public async Task An_idle_store_writes_no_backup_files_and_existing_files_are_private_to_their_owner()
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenAsync(site.Backup);
        await Site.SavedAsync(store);
        string[] files = site.Files("*");

        await Site.SavedAsync(store);
        await Site.SavedAsync(store);

        Assert.Equal(files, site.Files("*"));
        Assert.False(store.BackupStatus!.IsOverdue);
        foreach (string path in files.Append(site.Folder))
            Assert.True(OperatingSystem.IsWindows() || (int)File.GetUnixFileMode(path) % 64 == 0, path);
    }

    [Fact]
    public void An_idle_store_makes_almost_no_requests_to_its_target()
    {
        MemoryTarget target = new();
        SimulatedMember.Run(new BackupOptions { Target = target, Interval = TimeSpan.FromMilliseconds(40) }, async member =>
        {
            await NextRoundAsync(member);
            await NextRoundAsync(member);
            int before = target.Requests;

            for (int round = 0; round < 10; round++)
                await NextRoundAsync(member);

            Assert.InRange(target.Requests - before, 0, 5);
        });

        static Task NextRoundAsync(SimulatedMember member)
        {
            DateTimeOffset now = member.Store.TimeProvider.GetUtcNow();
            return member.UntilAsync(() => member.Store.BackupStatus!.LastGood > now, "a backup round completes");
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "Long"])]
    public async Task A_clean_stop_saves_a_last_backup(bool isFirst)
    {
        await using Site site = new();
        KeyValueStore store = await (isFirst ? site.OpenAsync(site.Backup with { Interval = TimeSpan.FromHours(1) }) : site.OpenSlowAsync());
        long revision = await Site.PutAsync(store, "key");

        await store.DisposeAsync();

        Assert.Equal(revision, RestorePoint.Find(site.Newest).Revision);
        Assert.Equal(0, Reported(site, "may be missing"));
    }

    [Fact]
    public void A_leader_that_was_just_reelected_saves_a_last_backup()
    {
        MemoryTarget target = new();
        long revision = 0;
        SimulatedMember.Run(new BackupOptions { Target = target, Interval = TimeSpan.FromHours(1) }, members: 3, async member =>
        {
            KeyValueStore leader = member.Store;
            KeyValueStore follower = member.Stores.First(store => store != leader);
            await member.UntilAsync(() => leader.BackupStatus!.LastGood is not null, "the first backup is saved");
            await member.SettleAsync();

            // Both transfers end before the scheduler's next tick, so it still has the writer of the earlier term.
            await leader.TransferLeadershipAsync(follower.Status.NodeId);
            await follower.TransferLeadershipAsync(leader.Status.NodeId);
            revision = (await leader.PutAsync("key", "value")).Revision;
            await leader.Backups!.SaveFinalBackupAsync(TimeSpan.FromSeconds(5));
        });

        Assert.Equal(revision, RestorePoint.Find(new RestoreOptions { Target = target }).Revision);
    }

    [Theory]
    [Long, Slow]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_leader_that_stops_after_its_followers_warns_only_if_its_last_backup_fails(bool targetFails)
    {
        await using Site site = new();
        MemoryTarget target = new();
        // A new leader would save at once, so the ticks are long enough to keep the first one.
        Func<int, BackupOptions?, RestoreOptions?, KeyValueStoreOptions> cluster = site.Cluster(tickMillis: 400, stopSeconds: 4);
        BackupOptions rarely = site.Backup with { Folder = null, Target = target, Interval = TimeSpan.FromHours(1) };
        KeyValueStore[] members = await Task.WhenAll(Enumerable.Range(0, 3).Select(location => site.OpenAsync(cluster(location, rarely, null))));
        await Until.True(() => members.All(member => member.BackupStatus!.LastGood is not null), "the first backup is saved");
        long revision = await Site.PutAsync(members[0], "key");
        KeyValueStore leader = members.Single(member => member.Leader == member.Status.NodeId);
        target.BeforeWrite = _ => targetFails ? throw new IOException("No space left on device") : Task.CompletedTask;

        await Task.WhenAll(members.Except([leader]).Select(follower => follower.DisposeAsync().AsTask()));
        await leader.DisposeAsync();

        Assert.Equal(targetFails ? 1 : 0, Reported(site, $"revisions 2 to {revision} may be missing"));
        Assert.Equal(targetFails ? 1 : revision, RestorePoint.Find(new RestoreOptions { Target = target }).Revision);
    }

    [Fact]
    public async Task A_target_that_hangs_does_not_keep_a_store_from_stopping()
    {
        await using Site site = new();
        MemoryTarget target = new() { BeforeWrite = static _ => new TaskCompletionSource().Task };
        KeyValueStore store = await site.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = site.NewDirectory(),
            Backup = new BackupOptions { Target = target, Timeout = TimeSpan.FromHours(1) },
            StopTimeout = TimeSpan.FromSeconds(1),
        });
        await Site.PutAsync(store, "key");

        await store.DisposeAsync().AsTask().WaitAsync(Until.WaitLimit);

        Assert.Empty(target.Files);
    }

    [Long]
    [Fact]
    public async Task A_truncated_file_is_detected_in_a_target_whose_streams_cannot_seek()
    {
        await using Site site = new();
        MemoryTarget target = new() { CanSeek = false };
        KeyValueStore store = await site.OpenAsync(site.Backup with { Folder = null, Target = target });
        await Site.SavedAsync(store);
        string full = Assert.Single(target.Files.Keys, name => name.EndsWith(".full", StringComparison.Ordinal));

        target.Files[full] = target.Files[full][..^9];

        await Until.True(() => Reported(site, "is cut off") > 0, "it is logged");
        await Site.SavedAsync(store);
        Assert.Empty(await Site.ContentAsync(await site.RestoreAsync(new RestoreOptions { Target = target })));
    }

    [Theory]
    [InlineData(1, 1, 1.0, 2000)]
    [InlineData(1, 1, 15.6, 2000)]
    [InlineData(2, 1, 1.0, 1000)]
    [InlineData(2, 30, 1.0, 50_000)]
    public void A_backup_pauses_on_a_single_CPU_and_after_slow_steps_regardless_of_timer_resolution(
        int processors, int stepMilliseconds, double timerMilliseconds, int totalMilliseconds)
    {
        ManualTime time = new();
        TimeSpan timer = TimeSpan.FromMilliseconds(timerMilliseconds);
        long start = time.GetTimestamp();
        WorkThrottle pace = new(time, rest => time.Advance(Math.Ceiling(rest / timer) * timer), processors);

        for (int step = 0; step < 1000; step++)
        {
            time.Advance(TimeSpan.FromMilliseconds(stepMilliseconds));
            pace.ThrottleAfterStep();
        }

        Assert.InRange(time.GetElapsedTime(start).TotalMilliseconds, totalMilliseconds - 50, totalMilliseconds + 50);
    }

    [Fact]
    public async Task Retention_deletes_old_full_backups_and_their_changes_but_not_unrelated_files()
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenAsync(site.Backup with { FullInterval = TimeSpan.FromMilliseconds(10), Keep = 2 });
        await Site.SavedAsync(store);
        await File.WriteAllTextAsync(Path.Combine(site.Folder, "notes-of-the-operator.full.txt"), "mine");
        await File.WriteAllTextAsync(site.Files("*.full")[0] + ".partial", "of a leader that was killed");
        await Until.True(async () => await Site.PutAsync(store, "key") > 0 && Reported(site, "saved and verified") >= 5, "five were saved");
        await Until.True(() => site.Files("*.full").Length == 2 && site.Files("*.partial").Length == 0, "two are left");
        await Site.SavedAsync(store);
        await store.DisposeAsync();

        BackupReport report = BackupReport.Examine(site.Newest);

        Assert.Empty(report.Defects);
        Assert.InRange(report.Ranges[^1].FirstRevision, 2, report.Ranges[^1].LastRevision);
        Assert.Single(site.Files("*.txt"));
    }

    [Long]
    [Fact]
    public async Task Automatic_compaction_waits_for_the_changes_to_be_saved()
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenAsync(site.Backup with { Interval = TimeSpan.FromHours(1) }, revisionsMax: 2);
        await Until.True(() => store.BackupStatus!.LastGood is not null, "the first backup is saved");
        long first = store.BackupStatus!.Revision;
        for (int step = 0; step < 20; step++)
            await Site.PutAsync(store, "key");

        await Until.True(() => store.Status.CompactedRevision == store.Status.Revision - 2, "the history is compacted");

        BackupRange range = Assert.Single(BackupReport.Examine(site.Newest).Ranges);
        Assert.Equal(first, range.FirstRevision);
        Assert.InRange(range.LastRevision, store.Status.CompactedRevision, store.Status.Revision);
    }

    [Long]
    [Fact]
    public async Task Compacting_unsaved_revisions_is_logged_and_triggers_a_full_backup()
    {
        await using Site site = new();
        string directory = site.NewDirectory();
        KeyValueStore store = await site.OpenAsync(site.Backup, directory: directory);
        await Site.SavedAsync(store);
        await store.DisposeAsync();
        store = await site.OpenAsync(null, directory: directory);
        long lost = await Site.PutAsync(store, "key", "lost");
        await store.CompactAsync(await Site.PutAsync(store, "key", "kept"));
        await store.DisposeAsync();

        await Site.SavedAsync(await site.OpenAsync(site.Backup, directory: directory));

        Assert.Equal(1, Reported(site, "revisions 2 to 3 were compacted unsaved"));
        Assert.Equal([(1, 1), (3, 3)], BackupReport.Examine(site.Newest).Ranges.Select(range => (range.FirstRevision, range.LastRevision)));
        Assert.Throws<RaftKvException>(() => RestorePoint.Find(site.Newest with { Revision = lost }));
    }

    [Long]
    [Theory]
    [InlineData("*-1-2-*.changes", false, "lacks files")]
    [InlineData("*-1-2-*.changes", true, "is cut off")]
    [InlineData("*.full", true, "is cut off")]
    public async Task A_deleted_or_truncated_backup_file_is_logged_and_triggers_a_full_backup(string pattern, bool isCut, string output)
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenAsync(site.Backup);
        for (int step = 0; step < 3; step++)
        {
            await Site.SavedAsync(store);
            await Site.PutAsync(store, "key", $"{step}");
        }
        await Site.SavedAsync(store);

        string path = Assert.Single(site.Files(pattern));
        if (isCut)
            await File.WriteAllBytesAsync(site.PathOf("cut"), (await File.ReadAllBytesAsync(path))[..^9]);
        RetryingFileOperations.Move(isCut ? site.PathOf("cut") : path, isCut ? path : site.PathOf("gone"), overwrite: true);

        await Until.True(() => Reported(site, output) > 0, "it is told");
        await Site.SavedAsync(store);
        await store.DisposeAsync();
        Assert.Equal("2", (await (await site.RestoreAsync(site.Newest)).GetAsync("key"))?.ValueText);
    }

    [Theory]
    [InlineData("full", "No space left")]
    [InlineData("hanging", "made no progress", Traits = ["Category", "Long"])]
    [InlineData("garbling", "was read back", Traits = ["Category", "Long"])]
    public async Task A_failing_target_is_reported_and_retried_without_blocking_writes_or_compaction(string harm, string output)
    {
        await using Site site = new();
        MemoryTarget target = new();
        BackupOptions options = site.Backup with { Folder = null, Target = target };
        KeyValueStore store = await site.OpenAsync(harm == "hanging" ? options with { Timeout = TimeSpan.FromSeconds(1) } : options, revisionsMax: 1);
        await Site.SavedAsync(store);
        TaskCompletionSource never = new();
        target.Garbles = harm == "garbling";
        target.BeforeWrite = _ => harm switch
        {
            "full" => throw new IOException("No space left on device"),
            "hanging" => never.Task,
            _ => Task.CompletedTask,
        };
        long good = store.Status.Revision;

        for (int step = 0; step < 4; step++)
            await Site.PutAsync(store, "key", $"{step}");

        await Until.True(() => store.BackupStatus!.Failure?.Contains(output, StringComparison.Ordinal) == true, "the failure is told");
        await Until.True(() => store.Status.CompactedRevision > good, "the history is compacted");
        Assert.Equal(good, store.BackupStatus!.Revision);
        (target.Garbles, target.BeforeWrite) = (false, static _ => Task.CompletedTask);
        await Site.SavedAsync(store);
        await Until.True(() => store.BackupStatus!.Failure is null, "the failure has gone");
        Assert.Equal(await Site.ContentAsync(store), await Site.ContentAsync(await site.RestoreAsync(new RestoreOptions { Target = target })));
    }

    [Long]
    [Fact]
    public async Task A_deleted_backup_folder_gets_a_complete_backup_once_it_is_created_again()
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenAsync(site.Backup);
        await Site.PutAsync(store, "key");
        await Site.SavedAsync(store);

        Directory.Delete(site.Folder, recursive: true);
        await Until.True(() => store.BackupStatus!.Failure is not null, "the backups fail");
        Directory.CreateDirectory(site.Folder);
        await Site.SavedAsync(store);

        Assert.Equal(await Site.ContentAsync(store), await Site.ContentAsync(await site.RestoreAsync(site.Newest)));
    }

    [Fact]
    public async Task Changes_are_saved_while_a_full_backup_is_in_progress()
    {
        await using Site site = new();
        MemoryTarget target = new();
        KeyValueStore store = await site.OpenAsync(site.Backup with { Folder = null, Target = target, FullInterval = TimeSpan.FromMilliseconds(10) });
        await Site.SavedAsync(store);
        TaskCompletionSource begun = new();
        target.BeforeWrite = name => name.EndsWith(".full", StringComparison.Ordinal) && begun.TrySetResult()
            ? new TaskCompletionSource().Task
            : Task.CompletedTask;
        await Until.True(async () => await Site.PutAsync(store, "key") > 0 && begun.Task.IsCompleted, "a full backup has begun");

        long last = await Site.PutAsync(store, "key");
        await Site.SavedAsync(store);

        Assert.Equal(last, RestorePoint.Find(new RestoreOptions { Target = target }).Revision);
    }

    [Long]
    [Fact]
    public async Task A_very_large_revision_is_saved_in_several_parts()
    {
        await using Site site = new();
        KeyValueStore store = await site.OpenAsync(site.Backup);
        await Site.SavedAsync(store);
        for (int part = 0; part < 4; part++)
            await store.TransactAsync(Transaction.Always([.. Enumerable.Range(0, 100).Select(at => Operation.Put($"{part}/{at,1000}", "v"))]));
        await store.DeleteAsync(KeyRange.Between("0", "3"));
        await Site.SavedAsync(store);

        Assert.Equal(await Site.ContentAsync(store), await Site.ContentAsync(await site.RestoreAsync(site.Newest)));
    }

    [Long]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_new_leader_continues_the_backup_chain_only_in_a_shared_folder(bool isShared)
    {
        await using Site site = new();
        Func<int, BackupOptions?, RestoreOptions?, KeyValueStoreOptions> options = site.Cluster();
        string FolderOf(int location) => isShared ? site.Folder : site.PathOf($"local-{location}");
        KeyValueStore[] stores = await Task.WhenAll(
            Enumerable.Range(0, 3).Select(location => site.OpenAsync(options(location, site.Backup with { Folder = FolderOf(location) }, null))));
        await Site.PutAsync(stores[0], "first");
        await Task.WhenAll(stores.Select(Site.SavedAsync));
        int leader = (int)(await stores[0].WaitForLeaderAsync()).Value - 1;
        await stores[leader].DisposeAsync();
        KeyValueStore other = stores[(leader + 1) % 3];

        await Site.PutAsync(other, "second");
        await Site.SavedAsync(other);

        Directory.CreateDirectory(site.Folder);
        foreach (string file in Enumerable.Range(0, isShared ? 0 : 3).Select(FolderOf).Where(Directory.Exists).SelectMany(Directory.GetFiles))
            File.Copy(file, Path.Combine(site.Folder, Path.GetFileName(file)));
        Assert.Equal(isShared, BackupReport.Examine(site.Newest).Ranges.Count == 1);
        Assert.Equal(await Site.ContentAsync(other), await Site.ContentAsync(await site.RestoreAsync(site.Newest)));
    }

    [Fact]
    public void A_restore_ignores_the_late_files_of_a_deposed_leader()
    {
        static BackupFileName File(int second, long from, long to, long id, long parent) =>
            new(1, DateTimeOffset.UnixEpoch.AddSeconds(second), from, to, id, parent);
        BackupFileName[] own = [File(1, 5, 6, 1, 0), File(3, 6, 8, 3, 1), File(4, 8, 12, 4, 3)];
        BackupFileName late = File(99, 6, 8, 2, 1);
        MemoryTarget target = new();
        foreach (BackupFileName name in own.Append(late).Append(File(1, 0, 5, 1, 0)))
            target.Files[name.ToString()] = [];

        RestorePlan plan = new BackupCatalog(new BackupReader(target, TimeProvider.System, null, default)).ChoosePlan(new RestoreOptions(), default);

        Assert.Equal(own, plan.History.ChangeFilesBetween(plan.CandidateFullBackups.First(), plan.LastChangeFile));
    }

    private static int Reported(Site site, string words) => site.Log.Lines.Count(line => line.Contains(words, StringComparison.Ordinal));
}
