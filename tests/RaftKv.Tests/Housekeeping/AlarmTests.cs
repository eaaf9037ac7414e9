using RaftKv.Housekeeping;
using RaftKv.Testing.Disk;
using RaftKv.Transactions;

namespace RaftKv.Tests.Housekeeping;

/// <summary>Source: docs/operating/troubleshooting.md, "When the store is full".</summary>
public sealed class AlarmTests
{
    private const long BytesMax = 4 * 1024 * 1024;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_full_store_accepts_deletes_and_compactions_and_then_puts_again()
    {
        await using OneMember member = await OneMember.OpenAsync(storeBytesMax: BytesMax);
        KeyValueStore store = member.Store;
        long lease = (await store.Leases.GrantAsync(TimeSpan.FromHours(1), cancellationToken: Cancel)).Id;
        byte[] value = Incompressible.Bytes(64 * 1024);
        RaftKvException full = await Assert.ThrowsAsync<RaftKvException>(async () =>
        {
            for (int i = 0; i < 1000; i++)
                await store.PutAsync(KeyRange.ToUtf8($"k{i}"), value, cancellationToken: Cancel);
        });
        Assert.Equal((RaftKvError.NoSpace, WriteOutcome.NotApplied), (full.Error, full.Outcome));
        Assert.InRange(store.Status.StoreBytesUsed, BytesMax / 2, BytesMax);
        await Until.True(() => store.Alarms.Current is [{ Kind: AlarmKind.NoSpace, EndsByItself: true }], "the leader raises the alarm");

        await Refused(() => store.Leases.GrantAsync(TimeSpan.FromHours(1), cancellationToken: Cancel));
        await Refused(() => store.TransactAsync(Transaction.When(Compare.Version("k0").Equal(0)).Then(Operation.Put("k0", "")), Cancel));
        await store.Leases.KeepAliveAsync(lease, Cancel);
        await store.Leases.RevokeAsync(lease, Cancel);
        Assert.NotNull(await store.GetAsync("k0", cancellationToken: Cancel));
        DeleteResult deleted = await store.DeleteAsync(KeyRange.All, cancellationToken: Cancel);
        await store.CompactAsync(deleted.Revision, Cancel);

        await Until.True(() => store.Alarms.Current.Count == 0, "the alarm ends by itself");
        await store.PutAsync("k", "v", cancellationToken: Cancel);
    }

    [Fact]
    public async Task A_manually_raised_alarm_survives_a_restart_and_lasts_until_it_is_cleared()
    {
        SimulatedDisk disk = new(new Raft.SplittableRandom(1));
        await using (OneMember first = await OneMember.OpenAsync(disk))
        {
            await first.Store.Alarms.RaiseAsync(AlarmKind.NoSpace, new Raft.NodeId(7), Cancel);
            await first.Store.Alarms.RaiseAsync(AlarmKind.Corrupt, cancellationToken: Cancel);
            await first.Store.Alarms.EndAsync(AlarmKind.NoSpace, cancellationToken: Cancel);
        }
        await using OneMember member = await OneMember.OpenAsync(disk);
        KeyValueStore store = member.Store;

        IReadOnlyList<StoreAlarm> alarms = await store.Alarms.ListAsync(Cancel);
        Assert.Equal([(AlarmKind.NoSpace, 7), (AlarmKind.Corrupt, 1)], alarms.Select(alarm => (alarm.Kind, alarm.Member.Value)));
        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(() => store.PutAsync("k", "v", cancellationToken: Cancel).AsTask());
        Assert.Equal((RaftKvError.NoSpace, WriteOutcome.NotApplied), (refused.Error, refused.Outcome));

        await store.Alarms.EndAsync(AlarmKind.Corrupt, cancellationToken: Cancel);
        await store.Alarms.EndAsync(AlarmKind.NoSpace, new Raft.NodeId(7), Cancel);
        await store.PutAsync("k", "v", cancellationToken: Cancel);
    }

    [Long]
    [Fact]
    public async Task With_AlarmsStay_an_automatic_alarm_does_not_clear_itself()
    {
        SimulatedDisk disk = new(new Raft.SplittableRandom(1));
        await using KeyValueStore store = await KeyValueStore.OpenAsync(
            new() { Storage = disk.Root, StoreBytesMax = BytesMax, HistoryBytesMax = 0, AlarmsStay = true, RequestTimeout = OneMember.RequestTime },
            Cancel);
        byte[] value = Incompressible.Bytes((int)BytesMax / 4);
        while (store.Alarms.Current.Count == 0)
        {
            try
            {
                await store.PutAsync("k"u8.ToArray(), value, cancellationToken: Cancel);
            }
            catch (RaftKvException full) when (full.Error == RaftKvError.NoSpace)
            {
                await Until.True(() => store.Alarms.Current.Count == 1, "the leader raises the alarm");
            }
        }

        Assert.Equal([(AlarmKind.NoSpace, false)], store.Alarms.Current.Select(alarm => (alarm.Kind, alarm.EndsByItself)));
    }

    private static async Task Refused<T>(Func<ValueTask<T>> write)
    {
        RaftKvException refused = await Assert.ThrowsAsync<RaftKvException>(() => write().AsTask());
        Assert.Equal((RaftKvError.NoSpace, WriteOutcome.NotApplied), (refused.Error, refused.Outcome));
    }
}
