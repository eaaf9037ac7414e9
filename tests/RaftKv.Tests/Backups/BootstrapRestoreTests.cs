using System.Diagnostics.Metrics;
using RaftKv.Backups;
using RaftKv.Raft;
using RaftKv.Transactions;

namespace RaftKv.Tests.Backups;

/// <summary>The setting that has a new cluster begin with a backup, and no other.</summary>
public sealed class BootstrapRestoreTests
{
    private const string MoveAsideAdvice = "move their data directories aside";

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Initial_members_restore_one_state_even_if_each_is_given_a_different_revision(bool byPeers)
    {
        await using Site site = new();
        KeyValueStore old = await FillAsync(site, 3);
        Func<int, BackupOptions?, RestoreOptions?, KeyValueStoreOptions> options = site.Cluster(byPeers);

        KeyValueStore[] stores = await Task.WhenAll(
            Enumerable.Range(0, 3).Select(location => site.OpenAsync(options(location, null, site.Newest with { Revision = 2 + location }))));

        Assert.All(stores, store => Assert.Equal(4 + StoreRecovery.RevisionBump, store.Status.Revision));
        foreach (KeyValueStore store in stores)
            Assert.Equal(4 + StoreRecovery.RevisionBump, await store.GetRestoreRevisionAsync());
        string[] content = await Site.ContentAsync(stores[0]);
        Assert.Equal(await Site.ContentAsync(old, 1 + (content.Length / 10)), content);
        Assert.Single(stores.Select(store => store.Hash()).Distinct());
    }

    [Long]
    [Fact]
    public async Task The_Restore_setting_is_ignored_on_restart_and_by_a_wiped_member()
    {
        await using Site site = new();
        await FillAsync(site, 1);
        Func<int, BackupOptions?, RestoreOptions?, KeyValueStoreOptions> options = site.Cluster();
        KeyValueStore[] stores = await Task.WhenAll(Enumerable.Range(0, 3).Select(location => site.OpenAsync(options(location, null, site.Newest))));
        long revision = await Site.PutAsync(stores[0], "later");
        string[] content = await Site.ContentAsync(stores[0]);
        await Until.True(() => stores.All(store => store.Status.IsReady), "all are on record");
        await Task.WhenAll(stores.Select(store => store.DisposeAsync().AsTask()));
        KeyValueStoreOptions[] again = [.. Enumerable.Range(0, 3).Select(location => options(location, null, site.Newest))];
        Directory.Delete(again[0].DataDirectory!, recursive: true);

        stores = await Task.WhenAll(again.Select(one => site.OpenAsync(one)));

        Assert.Equal(content, await Site.ContentAsync(stores[0]));
        Assert.Equal(revision, stores[0].Status.Revision);
    }

    [Long]
    [Fact]
    public async Task A_store_with_existing_data_warns_that_it_ignores_the_Restore_setting()
    {
        await using Site site = new();
        await FillAsync(site, 1);
        (string restored, string used) = (site.NewDirectory(), site.NewDirectory());
        for (int start = 0; start < 2; start++)
            await (await site.OpenAsync(null, site.Newest, restored)).DisposeAsync();
        await using (KeyValueStore first = await site.OpenAsync(null, directory: used))
            await first.PutAsync("written", "before");
        Assert.DoesNotContain(site.Log.Lines, line => line.Contains("ignores the setting Restore", StringComparison.Ordinal));

        await (await site.OpenAsync(null, site.Newest, used)).DisposeAsync();

        string warning = Assert.Single(site.Log.Lines, line => line.Contains("ignores the setting Restore", StringComparison.Ordinal));
        Assert.Contains(MoveAsideAdvice, warning, StringComparison.Ordinal);
        Directory.Move(used, used + ".old");
        Assert.Equal(10, await (await site.OpenAsync(null, site.Newest, used)).CountAsync(KeyRange.All));
        Assert.NotNull(await (await site.OpenAsync(null, directory: used + ".old")).GetAsync("written"));
    }

    [Fact]
    public async Task An_interrupted_restore_serves_nothing_and_resumes_with_the_same_backup()
    {
        await using Site site = new();
        KeyValueStore old = await FillAsync(site, 40);
        string[] content = await Site.ContentAsync(old);
        string directory = site.NewDirectory();
        KeyValueStoreOptions Options(RestoreOptions? restore, int requestBytes) => new()
        {
            DataDirectory = directory,
            ClusterId = "interrupted",
            Restore = restore,
            RequestBytesMax = requestBytes,
            LogSegmentBytes = 1 << 20,
        };
        await InterruptRestoreAsync(Options(site.Newest, 1024));
        await Site.PutAsync(old, "too late");
        await Site.SavedAsync(old);

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => site.OpenAsync(Options(null, 4096)));
        RaftKvException wrongFolder = await Assert.ThrowsAsync<RaftKvException>(
            () => site.OpenAsync(Options(new RestoreOptions { Folder = site.PathOf("other") }, 4096)));
        RaftKvException forcing = Assert.Throws<RaftKvException>(() => StoreRecovery.ForceNewCluster(directory, "forced"));
        KeyValueStore second = await site.OpenAsync(Options(site.Newest, 100_000));

        Assert.Contains("only a part of a backup", forcing.Message, StringComparison.Ordinal);
        Assert.Contains("partially restored", refusal.Message, StringComparison.Ordinal);
        Assert.All([refusal, wrongFolder], static error => Assert.Contains("backups that it began with", error.Message, StringComparison.Ordinal));
        Assert.Equal(content, await Site.ContentAsync(second));
        Assert.Empty(Directory.GetFiles(Path.Combine(directory, "store", "restore")));
    }

    [Long]
    [Fact]
    public async Task A_new_leader_resumes_the_restore_of_a_stopped_leader()
    {
        await using Site site = new();
        KeyValueStore old = await FillAsync(site, 8);
        Func<int, BackupOptions?, RestoreOptions?, KeyValueStoreOptions> options = site.Cluster(requestBytes: 2048);
        KeyValueStore[] stores = [.. Enumerable.Range(0, 3).Select(location => KeyValueStore.Prepare(options(location, null, site.Newest)))];
        await using KeyValueStore first = stores[0], second = stores[1], third = stores[2];
        Task[] openings = [.. stores.Select(store => store.StartAsync())];
        await Until.True(() => stores.Any(store => store.Status.Revision > 1), "a part is restored");
        string reported = site.Log.Lines.First(line => line.Contains("restores revision", StringComparison.Ordinal));
        int leader = reported["Node ".Length] - '1';

        await stores[leader].DisposeAsync();

        await openings[leader].ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        foreach (int other in Enumerable.Range(0, 3).Where(location => location != leader))
        {
            await openings[other];
            Assert.Equal(await Site.ContentAsync(old), await Site.ContentAsync(stores[other]));
        }
    }

    [Long]
    [Fact]
    public async Task A_restore_fails_if_a_member_without_the_setting_writes_while_the_backup_is_read()
    {
        await using Site site = new();
        await FillAsync(site, 1);
        Func<int, BackupOptions?, RestoreOptions?, KeyValueStoreOptions> options = site.Cluster();
        KeyValueStore[] others = await Task.WhenAll(site.OpenAsync(options(1, null, null)), site.OpenAsync(options(2, null, null)));
        TaskCompletionSource reading = new(), written = new();
        UnreliableTarget target = new(BackupReader.ResolveTarget(site.Folder, null))
        {
            BeforeRequest = (_, _) =>
            {
                reading.TrySetResult();
                written.Task.Wait(Until.WaitLimit);
            },
        };
        await using KeyValueStore restoring = KeyValueStore.Prepare(options(0, null, new RestoreOptions { Target = target }));
        Task opening = restoring.StartAsync();
        await TransferToFirstMemberAsync(others, until: reading.Task);

        await others[0].PutAsync("early", "write");
        written.SetResult();

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => opening);
        Assert.Contains("a member without the setting Restore wrote", refusal.Message, StringComparison.Ordinal);
        Assert.DoesNotContain(site.Log.Lines, static line => line.Contains("has restored the backup", StringComparison.Ordinal));
        Assert.Contains(MoveAsideAdvice, refusal.Message, StringComparison.Ordinal);
        await Task.WhenAll(others.Select(static store => store.DisposeAsync().AsTask()));
        KeyValueStoreOptions[] again = [.. Enumerable.Range(0, 3).Select(location => options(location, null, site.Newest))];
        Array.ForEach(again, static one => Directory.Move(one.DataDirectory!, one.DataDirectory + ".old"));
        foreach (KeyValueStore store in await Task.WhenAll(again.Select(one => site.OpenAsync(one))))
            Assert.Equal(10, (await Site.ContentAsync(store)).Length);
    }

    [Long]
    [Fact]
    public async Task Members_without_the_setting_refuse_requests_and_log_how_to_resume_a_stalled_restore()
    {
        await using Site site = new();
        KeyValueStore old = await FillAsync(site, 8);
        Func<int, BackupOptions?, RestoreOptions?, KeyValueStoreOptions> options = site.Cluster(requestBytes: 1024, clusterId: "stalled");
        KeyValueStore[] others = await Task.WhenAll(site.OpenAsync(options(1, null, null)), site.OpenAsync(options(2, null, null)));
        await InterruptRestoreAsync(options(0, null, site.Newest), others);

        foreach (KeyValueStore store in others)
        {
            RaftKvException read = await Assert.ThrowsAsync<RaftKvException>(() => Site.ContentAsync(store));
            RaftKvException write = await Assert.ThrowsAsync<RaftKvException>(() => Site.PutAsync(store, "early"));
            Assert.Equal((RaftKvError.Repairing, RaftKvError.Repairing, false), (read.Error, write.Error, store.Status.IsReady));
        }
        await Until.True(
            () => site.Log.Warnings.Any(static line => line.EventId == 240 && line.Text.Contains("set Restore on all", StringComparison.Ordinal)),
            "the log names the way out");

        await Task.WhenAll(others.Select(static store => store.DisposeAsync().AsTask()));
        foreach (KeyValueStore store in await Task.WhenAll(Enumerable.Range(0, 3).Select(at => site.OpenAsync(options(at, null, site.Newest)))))
            Assert.Equal(await Site.ContentAsync(old), await Site.ContentAsync(store));
    }

    [Long]
    [Fact]
    public async Task A_cluster_that_has_no_keys_restores_after_a_restart_with_the_missing_settings()
    {
        await using Site site = new();
        await FillAsync(site, 1);
        Task<KeyValueStore> OpenAsync(RestoreOptions? restore, bool activatesFormats) => site.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = site.PathOf("member"), Restore = restore, ActivatesFormats = activatesFormats, RequestTimeout = Until.WaitLimit,
        });
        await (await OpenAsync(null, activatesFormats: false)).DisposeAsync();

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => OpenAsync(site.Newest, activatesFormats: false));

        Assert.Contains("Restart the members with ActivatesFormats enabled", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(10, await (await OpenAsync(site.Newest, activatesFormats: true)).CountAsync(KeyRange.All));
    }

    [Fact]
    public async Task A_restore_without_a_backup_fails_instead_of_bootstrapping_an_empty_cluster()
    {
        await using Site site = new();
        string directory = site.NewDirectory();

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => site.OpenAsync(site.Backup, site.Newest, directory));

        Assert.Contains($"{site.Folder} holds no backup", refusal.Message, StringComparison.Ordinal);
        Assert.False(Directory.Exists(site.Folder));
        await FillAsync(site, 1);
        Assert.Equal(10, await (await site.OpenAsync(null, site.Newest, directory)).CountAsync(KeyRange.All));
    }

    // Starts member 1, and stops it when it has restored a part.
    private static async Task InterruptRestoreAsync(KeyValueStoreOptions options, params KeyValueStore[] others)
    {
        await using KeyValueStore first = KeyValueStore.Prepare(options);
        // Hold the apply threads, so that the restore cannot finish while the test is not scheduled.
        TaskCompletionSource held = new(), closing = new();
        using MeterListener batches = AfterEachBatch(options.ClusterId, () =>
        {
            if (first.Status.Revision <= 2)
                return;
            held.TrySetResult();
            closing.Task.Wait(Until.WaitLimit);
        });
        Task opening = first.StartAsync();
        await TransferToFirstMemberAsync(others, until: held.Task);
        ValueTask closed = first.DisposeAsync();
        closing.SetResult();
        await closed;
        Assert.Equal(RaftKvError.Stopped, (await Assert.ThrowsAsync<RaftKvException>(() => opening)).Error);
    }

    private static Task TransferToFirstMemberAsync(KeyValueStore[] others, Task until) => Until.True(
        async () =>
        {
            // A transfer can fail until the member has caught up.
            if (others.FirstOrDefault(static store => store.Status.Role == Role.Leader) is { } leader)
                await Record.ExceptionAsync(async () => await leader.TransferLeadershipAsync(new NodeId(1)));
            return until.IsCompleted;
        },
        "the member with the setting leads and restores the backup");

    private static MeterListener AfterEachBatch(string cluster, Action applied)
    {
        MeterListener listener = new();
        listener.InstrumentPublished = (instrument, listening) =>
        {
            if (instrument.Name == "raftkv.apply.batch" && instrument.Meter.Tags!.Any(tag => Equals(tag.Value, cluster)))
                listening.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<long>((_, _, _, _) => applied());
        listener.Start();
        return listener;
    }

    // Ten keys in each revision.
    private static async Task<KeyValueStore> FillAsync(Site site, int revisions)
    {
        KeyValueStore store = await site.OpenAsync(site.Backup);
        await Site.SavedAsync(store);
        for (int step = 0; step < revisions; step++)
        {
            string value = new((char)('a' + (step % 26)), 5000);
            await store.TransactAsync(Transaction.Always([.. Enumerable.Range(0, 10).Select(at => Operation.Put($"{9 - at}/{step}", value))]));
        }
        await Site.SavedAsync(store);
        return store;
    }
}
