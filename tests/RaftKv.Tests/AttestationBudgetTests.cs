using RaftKv.Commands;
using RaftKv.Housekeeping;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using RaftKv.Testing.World;
using RaftKv.Tests.Damage;

namespace RaftKv.Tests;

/// <summary>Source: docs/internals/repair.md, the cost of attestation. The tests count pages and intervals, in virtual time.</summary>
public sealed class AttestationBudgetTests
{
    [Fact, Long]
    public void Attestation_reads_a_bounded_number_of_pages_for_each_interval()
    {
        const int Intervals = 60;
        ExpensiveHistoryStory story = new(seed: 1, keys: 10_000, versions: 4, valueBytes: 256);
        long[] before = [.. story.Cluster.Nodes.Select(node => node.Disk.Reads)];

        story.Trickle(Intervals);

        Assert.All(story.Cluster.Nodes, (node, i) => Assert.InRange((node.Disk.Reads - before[i]) / Intervals, 100, 2500));
    }

    [Fact, Long]
    public void The_current_keys_are_compared_at_one_slice_for_each_interval()
    {
        ExpensiveHistoryStory story = new(seed: 1, keys: 30_000, versions: 1, valueBytes: 256);
        story.Put();
        IntervalsUntilNextSlice(story);

        Assert.Equal((1, 1), (IntervalsUntilNextSlice(story), IntervalsUntilNextSlice(story)));
    }

    [Theory]
    [InlineData(0, null, true)]
    [InlineData(100, null, true)]
    [InlineData(160, null, false)]
    [InlineData(0, AlarmKind.NoSpace, true)]
    [InlineData(0, AlarmKind.Corrupt, false)]
    public void A_pause_ends_when_writes_add_half_of_the_compared_revisions_or_the_store_is_corrupt(int puts, AlarmKind? alarm, bool pauses)
    {
        ExpensiveHistoryStory story = new(seed: 1);
        story.Put();
        IntervalsUntilNextSlice(story);
        KeyValueStore store = story.Store(story.Leader);

        Task[] calls = alarm is { } kind
            ? [store.Alarms.RaiseAsync(kind).AsTask()]
            : [.. Enumerable.Range(0, puts).Select(_ => store.PutAsync("k", "v").AsTask())];

        Assert.Equal(pauses ? 15 : 1, IntervalsUntilNextSlice(story));
        Assert.All(calls, call => Assert.True(call.IsCompletedSuccessfully));
    }

    [Fact]
    public void No_leader_pauses_during_a_dispute_or_under_the_alarm_of_its_predecessor() => Assert.Null(ExpensiveHistoryStory.Run(seed: 1));

    [Fact]
    public void A_slice_whose_digests_differ_is_repeated_without_a_pause_while_the_deciding_member_is_down()
    {
        ExpensiveHistoryStory story = new(seed: 1, members: 3);
        story.Cluster.Nodes.First(node => node != story.Leader).Kill();
        ExpensiveHistoryStory.Change(story.Leader, static batch => batch.Compact(2));
        story.Put();
        long before = story.Leader.Driver!.Status.Commit.Value;

        story.Cluster.Run(5_000_000);

        Assert.InRange(story.Leader.Driver.Status.Commit.Value - before, 4, 6);
    }

    [Theory]
    [InlineData(256, 8000)]
    [InlineData(2500, 1000)]
    public void Background_scans_leave_the_pages_of_the_application_in_the_cache(int valueBytes, int keys)
    {
        SimulatedDisk disk = new(new SplittableRandom(1));
        using KeyValueStateMachine machine = new(disk.Root, new MvccOptions { CacheBytes = 2 << 20 }, wakesWatchesInline: true);
        OverwriteRandomKeys(machine.Store, keys, valueBytes);
        using MvccReadTransaction view = machine.Store.BeginRead();
        byte[] expected = view.HashSlice([], StoreSliceHasher.SliceBytes, out _);
        long CountPagesForRange()
        {
            long before = disk.Reads;
            for (int key = 0; key < keys / 8; key++)
                view.Get(KeyRange.ToUtf8($"{key:D5}"));
            return disk.Reads - before;
        }
        long coldPages = CountPagesForRange();
        CountPagesForRange();

        using (IMachineSlice slice = machine.OpenSlice(default, MachineFormat.Newest))
            Assert.Equal(expected, slice.Compute().Digest.ToArray());
        using (MvccReadTransaction measured = machine.Store.BeginRead())
            new HistorySizeMeter(long.MaxValue).MeasureNextStep(measured);

        Assert.InRange(CountPagesForRange(), 0, coldPages / 10);
    }

    private static void OverwriteRandomKeys(MvccStore store, int keys, int valueBytes)
    {
        Random random = new(1);
        byte[] value = new byte[valueBytes];
        for (int round = 1; round <= 30; round++)
        {
            using MvccWriteTransaction batch = store.BeginWrite();
            batch.RaiseFormat(MvccStore.NewestFormat);
            for (int i = 0; i < keys / 10; i++)
            {
                random.NextBytes(value);
                batch.BeginCommand();
                batch.Put(KeyRange.ToUtf8($"{random.Next(keys):D5}"), value);
            }
            batch.Commit(new StorePosition(1, round));
        }
        store.Checkpoint();
    }

    private static long IntervalsUntilNextSlice(ExpensiveHistoryStory story)
    {
        SimulatedCluster cluster = story.Cluster;
        (long start, int soundMembers) = (cluster.NowMicros, 0);
        cluster.TraceLine = line => soundMembers += line.Contains("is sound at", StringComparison.Ordinal) ? 1 : 0;
        cluster.RunUntil(() => soundMembers == cluster.Nodes.Count);
        return (long)Math.Round((cluster.NowMicros - start) / 1e6);
    }
}
