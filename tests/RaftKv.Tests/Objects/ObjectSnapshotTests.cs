using RaftKv.Commands;
using RaftKv.Objects;
using RaftKv.Transactions;
using static RaftKv.Tests.Objects.ReplicatedObjectTests;

namespace RaftKv.Tests.Objects;

/// <summary>Snapshots of objects, replicas that are behind them, and what they find out.</summary>
public sealed class ObjectSnapshotTests
{
    private static readonly ObjectKeyLayout Keys = new("bank");

    [Fact]
    public async Task A_state_larger_than_a_request_is_snapshotted_automatically_and_restores_without_the_log()
    {
        await using OneMember member = await OneMember.OpenAsync();
        using ReplicatedObject<Bank> bank = Open(member.Store);
        // Only the second makes a snapshot due. A further one would leave its checkpoint among the entries, at a time of its own.
        await bank.ExecuteAsync(new Note(new string('x', 1_000_000)));
        await bank.ExecuteAsync(new Note(new string('x', 1_400_000)));

        await Until.True(async () => await member.Store.CountAsync(Keys.SnapshotHeaderKey) == 1, "a snapshot is stored");
        await SnapshotAndTruncateAsync(member.Store, bank);

        Assert.Equal(0, await member.Store.CountAsync(Keys.EntryKeys));
        Assert.Equal(2_400_000, await Open(member.Store).QueryAsync(state => state.Notes.Sum(note => note.Length)));
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(true, true)]
    public async Task A_stalled_replica_catches_up_after_truncation_and_compaction(bool truncates, bool compacts)
    {
        await using OneMember member = await OneMember.OpenAsync();
        using ReplicatedObject<Bank> bank = Open(member.Store), slow = Open(member.Store);
        await bank.SnapshotAsync();
        using ManualResetEventSlim held = new(), free = new();
        Task<bool> holding = slow.QueryAsync(_ => Hold(held, free)).AsTask();
        held.Wait();

        for (int i = 0; i < 5; i++)
            await bank.ExecuteAsync(new Transfer("reserve", "a", 1));
        if (truncates)
            await SnapshotAndTruncateAsync(member.Store, bank);
        await bank.ExecuteAsync(new Transfer("reserve", "a", 1));
        if (compacts)
            await member.Store.CompactAsync(member.Store.Status.Revision);
        free.Set();

        Assert.True(await holding);
        Assert.Equal(7, await slow.ExecuteAsync(new Transfer("reserve", "a", 1)));
        Assert.Null(slow.Warning);
    }

    [Fact]
    public void Truncation_keeps_a_new_entry_from_a_writer_that_is_far_behind() => SimulatedMember.Run(async member =>
    {
        using ReplicatedObject<Bank> bank = Open(member.Store);
        for (int i = 0; i < 4; i++)
            await bank.ExecuteAsync(new Note("early"));
        await bank.SnapshotAsync();
        long snapshot = ObjectSnapshotHeader.Decode((await member.Store.GetAsync(Keys.SnapshotHeaderKey.Start))!).CheckpointRevision;
        byte[] key = Keys.EntryKey(seenRevision: 3, id: 1);
        ReadOnlyMemory<byte> late = new ObjectLogEntry { Commands = ["""Note {"Text":"late"}"""u8.ToArray()] }.Encode(key, isTransient: true);
        await member.Store.TransactAsync(Transaction.Always(Operation.Put(key, late), Operation.Put(Keys.EntryCounterKey.Start, default)));

        await new ObjectSnapshotWriter(member.Store.ObjectHostServices, Keys).TruncateLogAsync(snapshot);

        Assert.Equal(1, await member.Store.CountAsync(Keys.EntryKeys));
        Assert.Equal((5, "late"), await Open(member.Store).QueryAsync(state => (state.Notes.Count, state.Notes[^1])));
    });

    [Long]
    [Fact]
    public async Task Deleted_commands_and_snapshots_leave_the_store_and_its_history()
    {
        await using OneMember member = await OneMember.OpenAsync();
        // A new store takes a few ticks to activate the format in which old values are dropped.
        await Until.True(() => member.Store.ObjectHostServices.Node.Status.ActiveFormat.Machine >= MachineFormat.Fourth, "the format is active");
        using ReplicatedObject<Bank> bank = Open(member.Store);
        string name = Incompressible.Text(100_000);
        for (int i = 0; i < 60; i++)
        {
            await bank.ExecuteAsync(new Transfer("reserve", name, 1));
            await SnapshotAndTruncateAsync(member.Store, bank);
        }

        // The header, a chunk, the counter, the settled revision, the schema and a declaration.
        Assert.Equal(6, await member.Store.CountAsync(KeyRange.All));
        // Of 12 MB that were written.
        Assert.InRange(member.Store.Status.StoreBytesUsed, 100_000, 1_500_000);
    }

    [Fact]
    public async Task An_object_bounds_the_history_of_a_small_store_unless_retention_is_configured()
    {
        await using OneMember member = await OneMember.OpenAsync();
        await using KeyValueStore keeping = await KeyValueStore.OpenAsync(new() { Storage = new MemoryDirectory(), HistoryBytesMax = 0 });
        using ReplicatedObject<Bank> bank = Open(member.Store);

        await Until.True(
            async () =>
            {
                // In its first moments a cluster has no records yet.
                await bank.SnapshotAsync();
                member.Store.HistoryMonitor.MeasureIfStoreIsLarge(usedBytes: 100 << 20);
                return member.Store.HistoryMonitor.BytesMax == 256 << 20;
            },
            "the bound holds once the store is large");
        Assert.Null(member.Store.HistoryMonitor.Policy.CreateDefaultHistoryLimitRecord(usedBytes: 64 << 20));
        Assert.Null(keeping.HistoryMonitor.Policy.CreateDefaultHistoryLimitRecord(usedBytes: 0));
    }

    [Long]
    [Fact]
    public async Task A_store_that_grows_large_between_the_first_command_and_the_first_snapshot_is_still_bounded()
    {
        await using OneMember member = await OneMember.OpenAsync();
        using ReplicatedObject<Bank> bank = Open(member.Store);
        await bank.ExecuteAsync(new Transfer("reserve", "a", 1));
        byte[] value = Incompressible.Bytes(1 << 20);
        for (int i = 0; i < 70; i++)
            await member.Store.PutAsync("k"u8.ToArray(), value);

        await Until.True(
            async () =>
            {
                await bank.SnapshotAsync();
                member.Store.HistoryMonitor.MeasureIfStoreIsLarge(usedBytes: 100 << 20);
                return member.Store.HistoryMonitor.BytesMax == 256 << 20;
            },
            "the bound holds");
    }

    [Fact]
    public void A_nondeterministic_command_is_detected_by_one_replica_and_the_others_adopt_its_state() => SimulatedMember.Run(async member =>
    {
        using ReplicatedObject<Bank> bank = Open(member.Store), other = Open(member.Store);
        await other.QueryAsync(_ => 0);
        await bank.ExecuteAsync(new ReadClock());
        Assert.NotEqual(await bank.QueryAsync(state => state.Notes[0]), await other.QueryAsync(state => state.Notes[0]));

        await bank.SnapshotAsync();

        Assert.Equal(await bank.QueryAsync(state => state.Notes[0]), await other.QueryAsync(state => state.Notes[0]));
        Assert.Contains("is not deterministic: the same commands produced a different state", bank.Warning, StringComparison.Ordinal);
        Assert.Contains("is not deterministic: another replica had a different state", other.Warning, StringComparison.Ordinal);
    });

    [Fact]
    public void A_query_that_mutates_the_state_is_detected_and_does_not_affect_the_snapshot() => SimulatedMember.Run(async member =>
    {
        using ReplicatedObject<Bank> bank = Open(member.Store);
        await bank.QueryAsync(state => state.Accounts.Remove("reserve"));

        await bank.SnapshotAsync();

        Assert.Contains("a query must not change the state", bank.Warning, StringComparison.Ordinal);
        Assert.Equal(Bank.Total, await Open(member.Store).QueryAsync(state => state.Sum()));
    });

    [Fact]
    public async Task Dictionary_order_is_the_same_after_loading_a_snapshot_as_after_replaying_commands()
    {
        await using OneMember member = await OneMember.OpenAsync();
        using ReplicatedObject<Bank> bank = Open(member.Store);
        await bank.ExecuteAsync(new Transfer("reserve", "a", 1));
        await bank.ExecuteAsync(new Transfer("reserve", "b", 1));
        await bank.ExecuteAsync(new Close("a"));
        await bank.SnapshotAsync();
        await bank.ExecuteAsync(new Transfer("reserve", "c", 1));

        Assert.Equal("reserve b c", await bank.QueryAsync(state => string.Join(' ', state.Accounts.Keys)));
        Assert.Equal("reserve b c", await Open(member.Store).QueryAsync(state => string.Join(' ', state.Accounts.Keys)));
    }

    [Fact]
    public void A_state_that_cannot_be_serialized_is_reported_and_loses_no_data() => SimulatedMember.Run(async member =>
    {
        using ReplicatedObject<Bank> bank = Open(member.Store);
        await bank.ExecuteAsync(new Divide(1, 0));

        await Assert.ThrowsAsync<InvalidOperationException>(() => bank.SnapshotAsync());

        Assert.Contains("cannot be serialized", bank.Warning, StringComparison.Ordinal);
        Assert.Equal(double.PositiveInfinity, await Open(member.Store).QueryAsync(state => state.Rate));
        await bank.ExecuteAsync(new Divide(1, 2));
        await bank.SnapshotAsync();
        Assert.Null(bank.Warning);
    });

    [Theory]
    [InlineData("s", "keys of its snapshot were deleted")]
    [InlineData("e", "some of its keys are missing")]
    public void Deleted_object_keys_stop_a_new_replica_until_a_running_replica_writes_a_snapshot(string kind, string reason) =>
        SimulatedMember.Run(async member =>
        {
            using ReplicatedObject<Bank> bank = Open(member.Store);
            await bank.SnapshotAsync();
            await bank.ExecuteAsync(new Note("one"));
            await member.Store.DeleteAsync(KeyRange.Prefix("raftkv/objects/bank/" + kind));

            using ReplicatedObject<Bank> late = Open(member.Store);
            RaftKvException stopped = await Assert.ThrowsAsync<RaftKvException>(async () => await late.QueryAsync(_ => 0));
            await bank.SnapshotAsync();
            await member.UntilAsync(() => late.Fault is null, "it goes on");

            Assert.Contains(reason, stopped.Message, StringComparison.Ordinal);
            Assert.Equal(1, await late.QueryAsync(state => state.Notes.Count));
        });

    [Fact]
    public async Task A_restored_backup_has_the_object()
    {
        using TemporaryFolder folder = new();
        using MemoryStream backup = new();
        await using (OneMember member = await OneMember.OpenAsync())
        {
            using ReplicatedObject<Bank> bank = Open(member.Store);
            await bank.ExecuteAsync(new Transfer("reserve", "a", 1));
            await SnapshotAndTruncateAsync(member.Store, bank);
            await bank.ExecuteAsync(new Transfer("reserve", "a", 2));
            await member.Store.BackupAsync(backup);
        }
        backup.Position = 0;
        KeyValueStoreOptions options = new() { DataDirectory = folder.Path, RequestTimeout = OneMember.RequestTime };

        StoreRecovery.Restore(options, backup);

        await using KeyValueStore restored = await KeyValueStore.OpenAsync(options);
        Assert.Equal(7, await Open(restored).ExecuteAsync(new Transfer("reserve", "a", 4)));
    }

    private static bool Hold(ManualResetEventSlim held, ManualResetEventSlim free)
    {
        held.Set();
        return free.Wait(Until.WaitLimit);
    }

    // Replicas do it themselves, but only after the time of a request.
    private static async Task SnapshotAndTruncateAsync(KeyValueStore store, ReplicatedObject<Bank> bank)
    {
        await bank.SnapshotAsync();
        await new ObjectSnapshotWriter(store.ObjectHostServices, Keys).TruncateLogAsync(
            ObjectSnapshotHeader.Decode((await store.GetAsync(Keys.SnapshotHeaderKey.Start))!).CheckpointRevision);
    }
}
