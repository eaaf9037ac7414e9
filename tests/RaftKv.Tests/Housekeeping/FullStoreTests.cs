using RaftKv.Commands;
using RaftKv.Coordination;
using RaftKv.Housekeeping;
using RaftKv.Objects;
using RaftKv.Records;
using RaftKv.Testing.World;
using RaftKv.Tests.Backups;
using RaftKv.Tests.Objects;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Housekeeping;

/// <summary>Source: docs/operating/troubleshooting.md, "When the store is full" and "When a disk is full", and docs/operating/troubleshooting.md.</summary>
public sealed class FullStoreTests
{
    private const long BytesMax = 1 << 20;
    private const string Queue = "orders";

    private static readonly WaitOptions NoWait = new() { WaitTimeout = TimeSpan.Zero };

    private StoreWorld _world = null!;

    // A follower, if there is one.
    private SimulatedNode Member => field ??= _world.Cluster.Nodes.MinBy(node => node == _world.Cluster.Leader)!;

    private KeyValueStore Store => _world.Store(Member);

    [Long]
    [Fact]
    public void A_queue_that_has_filled_the_store_is_drained_with_its_results_and_retries()
    {
        Open(members: 3);
        int count = Fill(60_000);

        _world.Complete(Take()!.AbandonAsync(TimeSpan.FromSeconds(1), "The database is down."));
        _world.Cluster.Run(4_000_000);

        Assert.Equal(count, Drain());
        AssertRefused(() => _world.Run(Store.PutAsync("other", "")));
        Compact();
        _world.Run(Store.PutAsync("other", ""));
    }

    [Long]
    [Fact]
    public void A_queue_of_small_items_is_drained_although_the_history_of_their_claims_exceeds_the_reserve()
    {
        Open();

        Assert.Equal(Fill(800), Drain());
    }

    [Long]
    [Fact]
    public void A_queue_that_has_filled_the_disk_is_drained()
    {
        Open(bytesMax: 0);
        LimitDisk();
        int count = Fill(5000);

        Assert.Contains("disk is nearly full", Store.Status.WriteRefusal, StringComparison.Ordinal);
        Assert.Equal(count, Drain());
    }

    [Long]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Consumers_that_complete_nothing_stop_at_the_end_of_the_reserve_until_a_compaction(bool hasQuota)
    {
        Open(bytesMax: hasQuota ? BytesMax : 0);
        if (!hasQuota)
            LimitDisk();
        int count = Fill(5000);

        AssertRefused(() =>
        {
            for (int i = 0; i < 5000; i++)
                _world.Complete(Take()!.AbandonAsync(reason: Incompressible.Text(500)));
        });

        Assert.True(!hasQuota || Store.Status.StoreBytesUsed < BytesMax + 30_000);
        // The last consumer may still hold its item.
        Compact();
        Assert.InRange(Drain(), count - 1, count);
    }

    [Fact]
    public void A_member_that_restarts_with_a_full_store_drains_its_queue_from_the_first_call()
    {
        Open(members: 3);
        int count = Fill(60_000);

        Member.Crash();
        Member.Start();

        Assert.Equal(count, Drain());
    }

    [Long]
    [Fact]
    public void The_default_history_is_backed_up_before_it_is_dropped()
    {
        MemoryTarget target = new();
        KeyValueStoreOptions options = new() { StoreBytesMax = BytesMax, Backup = new() { Target = target, Interval = TimeSpan.FromSeconds(30) } };
        _world = new StoreWorld(seed: 1, options: options, format: MachineFormat.Newest, libraryFormat: 3);
        UseDefaultHistoryLimit();
        _world.Cluster.RunUntil(() => Store.BackupStatus!.LastGood is not null);

        for (int i = 0; i < 50; i++)
            _world.Run(Store.PutAsync("key", Incompressible.Bytes(50_000)));

        _world.Cluster.RunUntil(() => Store.BackupStatus!.Revision == 51);
        BackupRange range = Assert.Single(BackupReport.Examine(new RestoreOptions { Target = target }).Ranges);
        Assert.Equal((1, 51), (range.FirstRevision, range.LastRevision));
    }

    [Fact]
    public void The_alarm_for_differing_states_stops_consumers_too()
    {
        Open();
        Fill(60_000);
        _world.Complete(Store.Alarms.RaiseAsync(AlarmKind.Corrupt));

        Assert.Equal(RaftKvError.Storage, Assert.Throws<RaftKvException>(Take).Error);
    }

    [Fact]
    public void Consumers_work_without_the_reserve_until_all_members_support_it()
    {
        Open(format: MachineFormat.Seventh);
        _world.Complete(Store.Queues.EnqueueAsync(Queue, new byte[1]));
        Assert.Equal(1, Drain());
        Fill(60_000);

        AssertRefused(() => Take());
    }

    [Fact]
    public void An_erasure_of_a_full_store_replaces_the_commands_of_its_objects()
    {
        Open();
        using ReplicatedObject<Bank> bank = Store.OpenObject<Bank, BankJson>("bank");
        _world.Run(bank.ExecuteAsync(new Transfer("reserve", "jane", 1)));
        Fill(20_000);

        ErasureStatus status = _world.Run(new ValueTask<ErasureStatus>(Store.EraseAsync()));

        Assert.True(status.IsComplete, status.ToString());
    }

    [Long]
    [Theory]
    [InlineData(3, BytesMax, 0)]
    [InlineData(3, BytesMax, 15)]
    [InlineData(1, 0, 0)]
    public void The_default_history_is_dropped_before_a_write_is_refused(int members, long bytesMax, int liveValues)
    {
        Open(members, bytesMax);
        UseDefaultHistoryLimit();
        if (bytesMax == 0)
            LimitDisk(mebibytes: 4);
        byte[] value = Incompressible.Bytes(bytesMax == 0 ? 5000 : 50_000);
        for (int i = 0; i < liveValues; i++)
            _world.Run(Store.PutAsync($"live/{i}", value));

        for (int i = 0; i < 2_500_000 / value.Length; i++)
        {
            _world.Complete(Store.Queues.EnqueueAsync(Queue, value));
            _world.Complete(Take()!.CompleteAsync());
            Assert.Empty(Store.Alarms.Current);
        }
    }

    [Fact]
    public void With_the_default_history_limit_a_full_store_refuses_at_once_and_accepts_a_put_right_after_a_deletion()
    {
        Open();
        UseDefaultHistoryLimit();
        Fill(60_000);
        Assert.Single(Store.Alarms.Current);
        double start = _world.Seconds;
        AssertRefused(() => _world.Run(Store.PutAsync("other", "")));
        Assert.Equal(start, _world.Seconds);

        _world.Run(Store.DeleteAsync(KeyRange.All));

        _world.Run(Store.PutAsync("other", ""));
    }

    [Fact]
    public void A_full_store_whose_member_stops_reports_the_stop_to_waiting_and_later_writes()
    {
        Open();
        UseDefaultHistoryLimit();
        Fill(60_000);
        KeyValueStore store = Store;
        _world.Run(store.DeleteAsync(KeyRange.All));
        Task<PutResult> waiting = store.PutAsync("waiting", "").AsTask();
        Assert.False(waiting.IsCompleted);

        Member.Stop();

        RaftKvException[] errors =
        [
            Assert.Throws<RaftKvException>(() => _world.Run(new ValueTask<PutResult>(waiting))),
            Assert.Throws<RaftKvException>(() => _world.Run(store.PutAsync("later", ""))),
        ];
        Assert.All(errors, static error => Assert.Equal((RaftKvError.Stopped, WriteOutcome.NotApplied), (error.Error, error.Outcome)));
    }

    [Fact]
    public void A_full_store_without_a_history_limit_keeps_its_history()
    {
        Open();

        AssertRefused(() =>
        {
            for (int i = 0; i < 20; i++)
                _world.Run(Store.PutAsync("key", Incompressible.Bytes(60_000)));
        });

        _world.Cluster.Run(3_000_000);
        Assert.Equal(0, Store.Status.CompactedRevision);
    }

    private static void AssertRefused(Action write)
    {
        RaftKvException refusal = Assert.Throws<RaftKvException>(write);
        Assert.Equal((RaftKvError.NoSpace, WriteOutcome.NotApplied), (refusal.Error, refusal.Outcome));
    }

    private void Open(int members = 1, long bytesMax = BytesMax, int format = MachineFormat.Newest) =>
        _world = new StoreWorld(
            seed: 1, options: new KeyValueStoreOptions { StoreBytesMax = bytesMax }, members: members, format: format, hasLogReserve: true);

    private void LimitDisk(int mebibytes = 8) => Member.Disk.CapacityBytes = Member.Disk.UsedBytes + (mebibytes << 20);

    // Simulated members have configured IDs, so they cannot get the default from Peers.
    private void UseDefaultHistoryLimit()
    {
        RecordChange limit = Store.HistoryMonitor.Policy.CreateDefaultHistoryLimitRecord(usedBytes: 0)!;
        _world.Run(Store.Records.ChangeAsync([limit]));
    }

    private int Fill(int itemBytes)
    {
        int count = 0;
        // A checkpoint or the compaction may make room for some more items.
        for (int before = -1; count > before; Compact())
        {
            before = count;
            AssertRefused(() =>
            {
                for (; count < 5000; count++)
                    _world.Complete(Store.Queues.EnqueueAsync(Queue, Incompressible.Bytes(itemBytes)));
            });
        }
        return count;
    }

    private void Compact()
    {
        if (Store.Status.Revision > Store.Status.CompactedRevision)
            _world.Complete(Store.CompactAsync(Store.Status.Revision));
        _world.Cluster.Run(2_500_000);
    }

    private QueueItem? Take() => _world.Run(Store.Queues.TakeAsync(Queue, NoWait));

    private int Drain()
    {
        int count = 0;
        for (; Take() is { } item; count++)
            _world.Complete(item.CompleteAsync([Operation.Put($"done/{count}", "")]));
        return count;
    }
}
