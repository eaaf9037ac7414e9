using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;

namespace RaftKv.Node.Tests.Persistence;

/// <summary>Source: <see cref="WalGroupIdMapper"/>: which data of a group the log releases, and which it keeps.</summary>
public sealed class WalGroupIdMapperTests
{
    private const long Forgotten = 5;
    private const long Busy = 6;
    private const long Epoch = 77;
    private static readonly WalOptions Options = new() { SegmentBytes = 64 * 1024, SpareSegmentsMax = 0, PreparesAhead = false, Identity = 9 };
    private static readonly HardState Voted = new(new Term(4), new NodeId(3), new LogIndex(2));

    [Fact]
    public void A_stopped_group_keeps_the_log_from_shrinking_until_it_is_forgotten()
    {
        SimulatedDisk disk = new(new SplittableRandom(1));
        using WriteAheadLog log = WriteAheadLog.Open(disk.Root, Options);
        Fill(log);
        Work(log, 1);
        int grown = Segments(disk);
        Assert.True(grown > 8, $"{grown} segments");

        WalGroupIdMapper.ForgetGroup(log, new GroupId(Forgotten), Epoch);
        Work(log, 2001);

        Assert.True(Segments(disk) < 4, $"{Segments(disk)} segments");
        Assert.Equal([new GroupId(Busy)], WalGroupIdMapper.ListStoredGroups(log));
    }

    [Fact]
    public void Forgetting_a_group_is_atomic_across_a_crash()
    {
        SimulatedDisk disk = new(new SplittableRandom(1));
        using (WriteAheadLog log = WriteAheadLog.Open(disk.Root, Options))
            Fill(log);
        CrashExplorer explorer = new(disk, new SplittableRandom(2), statesMax: 64);
        int kept = 0;
        int gone = 0;
        explorer.Watch(after =>
        {
            bool isGone = IsGone(after);
            kept += isGone ? 0 : 1;
            gone += isGone ? 1 : 0;
        });
        using (WriteAheadLog log = WriteAheadLog.Open(disk.Root, Options))
            WalGroupIdMapper.ForgetGroup(log, new GroupId(Forgotten), Epoch);
        explorer.Explore(after => Assert.True(IsGone(after)));
        Assert.True(kept > 0 && gone > 0, $"{kept} kept, {gone} gone");
    }

    [Fact]
    public void A_forgotten_group_keeps_its_vote_and_gets_a_new_incarnation()
    {
        SimulatedDisk disk = new(new SplittableRandom(1));
        using WriteAheadLog log = WriteAheadLog.Open(disk.Root, Options);
        Fill(log);
        WalGroupIdMapper.ForgetGroup(log, new GroupId(Forgotten), Epoch);
        WalGroupIdMapper.ForgetGroup(log, new GroupId(Forgotten), Epoch + 1);
        WalGroupIdMapper.ForgetGroup(log, new GroupId(8), Epoch);

        EntryStore store = new(log, new GroupId(Forgotten), new Configuration([new NodeId(1)]));

        RaftRestore restored = store.Restore(new NodeId(1), LogPosition.Zero);
        Assert.Equal(new HardState(Voted.Term, Voted.VotedFor, LogIndex.Zero), restored.HardState);
        Assert.Equal((LogIndex.Zero, 0), (restored.Last, restored.Configuration.Members().Length));
        Assert.Equal(1000 ^ Epoch, store.Incarnation(1000));
        Assert.True(log.State(8).IsEmpty);
    }

    private static bool IsGone(SimulatedDisk disk)
    {
        using WriteAheadLog log = WriteAheadLog.Open(disk.Root, Options);
        WalGroupIdMapper.ReleaseEntriesOfUnusedIds(log);
        bool isGone = WalGroupIdMapper.ListStoredGroups(log).Count == 0;
        Assert.Equal(isGone ? 0 : 3, log.LastIndex(Forgotten) - log.FirstIndex(Forgotten) + 1);
        EntryStore store = new(log, new GroupId(Forgotten), Configuration.Empty);
        Assert.Equal(isGone ? LogIndex.Zero : new LogIndex(3), store.Restore(new NodeId(1), LogPosition.Zero).Last);
        return isGone;
    }

    private static void Fill(WriteAheadLog log)
    {
        WalBatch batch = new();
        PersistedGroupState state = new(Voted, LogPosition.Zero, new Configuration([new NodeId(1), new NodeId(2)]));
        batch.SetState(Forgotten, state.Encode());
        for (int index = 1; index <= 3; index++)
            batch.AddEntry(Forgotten, index, 4, (byte)EntryKind.Command, new byte[10]);
        log.Append(batch);
    }

    // Simulates a group that writes entries and checkpoints.
    private static void Work(WriteAheadLog log, int from)
    {
        WalBatch batch = new();
        for (int index = from; index < from + 2000; index++)
        {
            batch.Clear();
            if (index == 1)
                batch.SetState(Busy, new PersistedGroupState(Voted, LogPosition.Zero, new Configuration([new NodeId(1)])).Encode());
            batch.AddEntry(Busy, index, 4, (byte)EntryKind.Command, new byte[400]);
            log.Append(batch);
            if (index % 50 == 0)
                log.Release(Busy, index - 1);
        }
    }

    private static int Segments(SimulatedDisk disk) => disk.Root.List().Count;
}
