using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Records;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Backups;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Backups;

/// <summary>A member that is already open when a restore begins, because it lacks the setting Restore.</summary>
public sealed class PartialRestoreTests
{
    private const long LeaseId = 7;

    private long _offset;

    [Fact]
    public void A_member_that_lags_restarts_or_leads_neither_serves_nor_disturbs_a_restore()
    {
        for (ulong seed = Seeds.First; seed < Seeds.First + (ulong)Seeds.QuickRounds(12); seed++)
        {
            string? violation = PartialRestoreStory.Run(seed);
            Assert.True(violation is null, $"seed {seed}: {violation}");
        }
    }

    [Fact]
    public void Every_kind_of_request_is_refused_between_the_first_piece_and_the_last() => SimulatedMember.Run(async member =>
    {
        KeyValueStore store = member.Store;
        Assert.Null(await store.GetAsync("key"));
        Func<Task>[] requests =
        [
            async () => await store.GetAsync("key"),
            async () => await store.GetAsync("key", new ReadOptions { Serializable = true }),
            async () => await store.CountAsync(KeyRange.All),
            async () => (await store.OpenRangeAsync(KeyRange.All)).Dispose(),
            async () => (await store.OpenImageAsync()).Dispose(),
            async () => await store.ReadBarrierAsync(),
            async () => await store.Records.GetAsync("record"),
            async () => await store.Leases.ListAsync(),
            async () => await store.PutAsync("other", ""),
            async () => await store.DeleteAsync("other"),
            async () => await StoreContext.Of(store).Shortcuts!.TransactIgnoringResultAsync(Transaction.Always(Operation.Put("other", ""))),
            async () => await store.CompactAsync(store.Status.Revision),
            async () => await store.Leases.GrantAsync(TimeSpan.FromHours(1)),
            async () => await store.Records.ChangeAsync([new RecordChange { Name = "record" }]),
        ];

        await SendFirstPieceAsync(member);

        foreach (Func<Task> request in requests)
        {
            Task refused = request();
            await member.UntilAsync(() => refused.IsCompleted, "the request ends");
            RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => refused);
            Assert.Equal((RaftKvError.Repairing, WriteOutcome.NotApplied), (refusal.Error, refusal.Outcome));
        }
        Assert.False(NodeOf(member).Status.IsReady);
        await SendLastPieceAsync(member);
        foreach (Func<Task> request in requests)
            await request();
        Assert.True(store.Status.IsReady);
    });

    [Fact]
    public void A_watch_gets_no_restored_key_and_ends_as_compacted() => SimulatedMember.Run(async member =>
    {
        Task<bool> next = member.Store.WatchAsync(KeyRange.All).GetAsyncEnumerator().MoveNextAsync().AsTask();

        await SendFirstPieceAsync(member);
        await member.SettleAsync();

        Assert.False(next.IsCompleted);
        await SendLastPieceAsync(member);
        await member.SettleAsync();
        await Assert.ThrowsAsync<CompactedException>(() => next);
    });

    [Fact]
    public void A_leader_expires_no_lease_and_saves_no_backup_until_the_restore_is_complete()
    {
        MemoryTarget target = new();
        SimulatedMember.Run(new BackupOptions { Target = target, Interval = TimeSpan.FromSeconds(1) }, async member =>
        {
            await SendFirstPieceAsync(member);
            int fileCount = target.Files.Count;

            for (int second = 0; second < 8; second++)
                await member.SettleAsync();

            Assert.Equal((2, fileCount), (member.Store.Status.Revision, target.Files.Count));
            await SendLastPieceAsync(member);
            Assert.NotNull(await member.Store.GetAsync("key"));
            await member.UntilAsync(async () => await member.Store.GetAsync("key") is null, "the lease expires");
            await member.UntilAsync(() => member.Store.BackupStatus!.Revision > StoreRecovery.RevisionBump, "the restored state is saved");
        });
    }

    [Fact]
    public void A_write_that_is_committed_during_a_restore_is_applied_and_the_store_is_never_served() => SimulatedMember.Run(async member =>
    {
        await SendFirstPieceAsync(member);

        // A leader of release 0.5 commits such a write.
        await NodeOf(member).ProposeAsync(CommandCodec.Encode(new OperationCommand(Operation.Put("early", ""))));
        await SendLastPieceAsync(member);
        await member.SettleAsync();
        await member.SettleAsync();

        Assert.Equal(3, member.Store.Status.Revision);
        Assert.Contains("move their data directories aside", member.Store.Status.NotReadyReason, StringComparison.Ordinal);
        Assert.Single(member.Log.Warnings, static warning => warning.Text.Contains("The restore failed", StringComparison.Ordinal));
        await Assert.ThrowsAsync<RaftKvException>(async () => await member.Store.GetAsync("key", new ReadOptions { Serializable = true }));
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_read_that_overlaps_the_first_piece_is_refused(bool overlapsLastPiece)
    {
        StoreWorld world = new(seed: 1, members: 1, format: MachineFormat.Fourth);
        IRaftNode node = world.Cluster.Leader!.Requests!;

        RaftKvException refusal = Assert.Throws<RaftKvException>(() => world.Store(world.Cluster.Leader).Reader.WithPinnedStore(store =>
        {
            world.Run(node.ProposeAsync(EncodePiece(WriteLeasedKey)));
            long revision = store.Revision;
            if (overlapsLastPiece)
                world.Run(node.ProposeAsync(EncodePiece(WriteEnd)));
            return revision;
        }));

        Assert.Equal(RaftKvError.Repairing, refusal.Error);
    }

    private static IRaftNode NodeOf(SimulatedMember member) => member.Cluster.Leader!.Requests!;

    private static void WriteLeasedKey(BackupEntryWriter entries)
    {
        entries.WriteKeyVersion(
            new StoredVersion { Key = "key"u8, Value = "v"u8, Revision = 2, Order = 0, CreateRevision = 2, Version = 1, Lease = LeaseId });
        entries.WriteLease(LeaseId, 3000);
    }

    private static void WriteEnd(BackupEntryWriter entries) => entries.WriteEnd(StoreRecovery.RevisionBump);

    private async Task SendFirstPieceAsync(SimulatedMember member) => await NodeOf(member).ProposeAsync(EncodePiece(WriteLeasedKey));

    private async Task SendLastPieceAsync(SimulatedMember member) => await NodeOf(member).ProposeAsync(EncodePiece(WriteEnd));

    private ReadOnlyMemory<byte> EncodePiece(Action<BackupEntryWriter> write)
    {
        BackupEntryWriter entries = new();
        write(entries);
        LoadBackupCommand piece = new("stream"u8.ToArray(), _offset, entries.WrittenMemory);
        _offset += entries.WrittenMemory.Length;
        return CommandCodec.Encode(piece);
    }
}
