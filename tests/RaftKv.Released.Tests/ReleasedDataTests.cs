using System.Globalization;
using RaftKv.Coordination;
using RaftKv.Node;
using RaftKv.Objects;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Released.Tests;

/// <summary>What earlier releases stored opens whole: every key, revision, change and member, and it goes on being written to.</summary>
public sealed class ReleasedDataTests
{
    [Theory]
    [MemberData(nameof(ReleasedFiles.Releases), MemberType = typeof(ReleasedFiles))]
    public async Task A_cleanly_closed_store_opens_with_all_its_data(string release) => await OpensWholeAsync(release, "closed");

    [Theory]
    [MemberData(nameof(ReleasedFiles.Releases), MemberType = typeof(ReleasedFiles))]
    public async Task A_killed_store_opens_with_all_its_data(string release) => await OpensWholeAsync(release, "killed");

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithObjects), MemberType = typeof(ReleasedFiles))]
    public async Task A_store_with_a_SQLite_log_opens_with_all_its_data(string release) => await OpensWholeAsync(release, "sqlite", Layout.OnSqlite);

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithObjects), MemberType = typeof(ReleasedFiles))]
    public async Task Objects_with_and_without_a_snapshot_keep_their_state_and_accept_commands(string release)
    {
        using ReleasedFiles files = new(release, "objects");
        for (int start = 0; start < 2; start++)
        {
            await using KeyValueStore store = await KeyValueStore.OpenAsync(Layout.Alone(files.PathOf("objects")));
            foreach (string name in Layout.Objects)
            {
                using ReplicatedObject<Bank> bank = store.OpenObject<Bank, BankJson>(name);
                Assert.Equal(files.Seen($"objects.{name}"), await bank.QueryAsync(Bank.Describe));
                Assert.Equal(69, await bank.ExecuteAsync(new Transfer("ada", "bob", 1)));
                await bank.SnapshotAsync();
                Assert.Equal(25, await bank.ExecuteAsync(new Transfer("bob", "ada", 1)));
                Assert.Null(bank.Warning);
            }
        }
    }

    [Theory]
    [MemberData(nameof(ReleasedFiles.Releases), MemberType = typeof(ReleasedFiles))]
    public async Task A_host_opens_with_all_its_groups_and_their_data(string release)
    {
        using ReleasedFiles files = new(release, "host");
        RaftNodeOptions options = new() { DataDirectory = files.PathOf("host"), ClusterId = Layout.ClusterId };
        await using NodeHost host = await NodeHost.OpenAsync(options);
        Assert.Equal(Layout.Groups, host.StoredGroups);
        foreach (GroupId group in Layout.Groups)
        {
            KeyValueStateMachine? machine = null;
            RaftNode node = await host.StartGroupAsync(
                group, [host.NodeId], directory => machine = new KeyValueStateMachine(directory, new MvccOptions()));
            await using KeyValueStore store = KeyValueStore.Over(node, machine!, new KeyValueStoreOptions { RequestTimeout = Layout.RequestTimeout });
            Assert.Equal(files.Seen($"host.{group.Value}"), await Contents.DescribeAsync(store));
            await WritesAsync(store);
        }
    }

    [Theory]
    [MemberData(nameof(ReleasedFiles.Releases), MemberType = typeof(ReleasedFiles))]
    public async Task A_backup_is_restored_with_all_its_data(string release)
    {
        using ReleasedFiles files = new(release, "backup", "closed");
        KeyValueStoreOptions options = Layout.Alone(files.PathOf("restored"), "restored");
        await using (FileStream backup = File.OpenRead(files.PathOf("backup.bin")))
            StoreRecovery.Restore(options, backup, revisionBump: 0);

        await using KeyValueStore store = await KeyValueStore.OpenAsync(options);

        Assert.Equal(files.Seen("closed"), await Contents.DescribeAsync(store));
        await WritesAsync(store);
    }

    // Release c45f9e60 has leaked most of this store's space (skewed.space.txt). A later build may reclaim that space at any time.
    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithPauses), MemberType = typeof(ReleasedFiles))]
    public async Task A_store_with_an_often_overwritten_working_set_opens_with_all_its_data(string release) =>
        await OpensWholeAsync(release, "skewed", Layout.WithSmallCache);

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithPauses), MemberType = typeof(ReleasedFiles))]
    public async Task A_killed_full_store_replays_the_commands_that_used_its_reserve(string release)
    {
        using ReleasedFiles files = new(release, "full");
        await using KeyValueStore store =
            await KeyValueStore.OpenAsync(Layout.WithQuota(files.PathOf("full"), new ManualTime { Epoch = files.WrittenAt }));

        Assert.Equal(files.Seen("full"), await Contents.DescribeAsync(store));
        QueueItem next = (await store.Queues.TakeAsync(Reminders.Queue, Reminders.NoWait))!;
        Assert.Equal(Layout.CompletedWhileFull, int.Parse(next.ValueText, CultureInfo.InvariantCulture));
        await next.CompleteAsync();
    }

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithPauses), MemberType = typeof(ReleasedFiles))]
    public async Task A_lease_that_ended_after_the_last_backup_is_saved_with_its_time_to_live(string release)
    {
        using ReleasedFiles files = new(release, "ended");
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(Layout.BackedUp(files.PathOf("ended"))))
        {
            long newest = (await store.PutAsync("later", "today")).Revision;
            await Until.True(() => store.BackupStatus?.Revision == newest, "the write is saved");
        }

        long revision = Assert.Single(files.SavedRevisions("ended"));
        await using KeyValueStore restored = await files.RestoreAsync("ended/backups", revision);
        Assert.Equal(files.Seen($"ended.{revision}"), await Contents.DescribeWithLeasesAsync(restored));
    }

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithPauses), MemberType = typeof(ReleasedFiles))]
    public async Task An_InMemoryStateMachine_loads_its_checkpoint_and_applies_the_later_commands_once(string release)
    {
        using ReleasedFiles files = new(release, "words");
        WordCountMachine machine = new();
        await using RaftNode node = await WordCountMachine.StartAsync(files.PathOf("words"), machine);

        Assert.True(machine.IsLoaded);
        Assert.Equal(files.Seen("words"), machine.Describe());
        Assert.Equal(3, await WordCountMachine.CountAsync(node, "größe"));
    }

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithMachineBackups), MemberType = typeof(ReleasedFiles))]
    public async Task The_backup_of_a_state_machine_is_restored_with_its_state_and_accepts_commands(string release)
    {
        using ReleasedFiles files = new(release, "words-backup");
        await using (FileStream backup = File.OpenRead(files.PathOf("words-backup.bin")))
            ClusterRecovery.Restore(WordCountMachine.Options(files.PathOf("restored")), backup, static _ => new WordCountMachine());

        WordCountMachine machine = new();
        await using RaftNode node = await WordCountMachine.StartAsync(files.PathOf("restored"), machine);

        Assert.Equal(files.Seen("words-backup"), machine.Describe());
        Assert.Equal(3, await WordCountMachine.CountAsync(node, "größe"));
    }

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithMachineBackups), MemberType = typeof(ReleasedFiles))]
    public async Task A_node_that_began_with_a_file_at_position_zero_starts_only_with_that_file(string release)
    {
        using ReleasedFiles files = new(release, "seeded-words");
        string directory = files.PathOf("seeded-words");
        string seed = Path.Combine(directory, "store", RecoveryLayout.SeedFile);
        File.Move(seed, files.PathOf("away"));

        RaftKvException refusal = await Assert.ThrowsAnyAsync<RaftKvException>(() => WordCountMachine.StartAsync(directory, new WordCountMachine()));
        Assert.Contains("initial-state-0", refusal.Message, StringComparison.Ordinal);

        File.Move(files.PathOf("away"), seed);
        await using RaftNode node = await WordCountMachine.StartAsync(directory, new WordCountMachine());
        Assert.Equal(1, await WordCountMachine.CountAsync(node, "later"));
    }

    private static async Task OpensWholeAsync(string release, string name, Func<string, KeyValueStoreOptions>? options = null)
    {
        options ??= directory => Layout.Alone(directory);
        using ReleasedFiles files = new(release, name);
        for (int start = 0; start < 2; start++)
        {
            await using KeyValueStore store = await KeyValueStore.OpenAsync(options(files.PathOf(name)));
            Assert.Equal(files.Seen(name), await Contents.DescribeAsync(store));
        }

        await using (KeyValueStore store = await KeyValueStore.OpenAsync(options(files.PathOf(name))))
            await WritesAsync(store);
        await using KeyValueStore again = await KeyValueStore.OpenAsync(options(files.PathOf(name)));
        Assert.Equal("today", (await again.GetAsync("later"))?.ValueText);
    }

    internal static async Task WritesAsync(KeyValueStore store)
    {
        await store.CountAsync(KeyRange.All);
        long before = store.Status.Revision;
        await store.PutAsync("later", "today");
        Assert.Equal(before + 1, (await store.GetAsync("later"))?.ModRevision);
        await store.CompactAsync(before);
    }
}
