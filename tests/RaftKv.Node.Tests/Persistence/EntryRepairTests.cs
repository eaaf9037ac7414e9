using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;

namespace RaftKv.Node.Tests.Persistence;

/// <summary>Source: <see cref="EntryRepair"/>: how a group continues after it has discarded a damaged log.</summary>
public sealed class EntryRepairTests
{
    private const int Raises = 3;
    private static readonly GroupId Group = new(1);
    private static readonly LogPosition Machine = new(new Term(1), new LogIndex(5));
    private static readonly WalOptions Options = new()
    {
        SegmentBytes = 64 * 1024, SpareSegmentsMax = 0, PreparesAhead = false, Identity = 9, KeepWhatFollowsDamage = true,
    };

    private readonly SimulatedDisk _disk = new(new SplittableRandom(1));

    // A state machine would misread a command if it were given a different format than the command was written in.
    [Theory]
    [InlineData(2, false)]
    [InlineData(Raises, true)]
    public void A_snapshot_is_fetched_first_if_damage_destroyed_the_entry_that_sets_the_log_format(int damaged, bool isFetched)
    {
        Write();
        Damage(damaged);
        using WriteAheadLog log = OpenedLog.Open(_disk.Root, Options, others: 2, number: 3).Log;
        EntryStore store = new(log, Group, Configuration.Empty);
        Assert.False(store.Repair.Examine(new NodeId(1), Machine).IsNone);

        store.Repair.BeginAnew(epoch: 7, Machine);

        Assert.Equal(isFetched, store.Replacement.IsDistrusted);
        if (!isFetched)
            Assert.Equal(new LogFormat(2, 2), store.Restore(new NodeId(1), Machine).Configuration.Format);
    }

    // A power cut may lose the last page of an installation, and expose the state before it.
    [Theory]
    [InlineData(0, false)]
    [InlineData(57, true)]
    [InlineData(63, false)]
    public void A_partly_installed_snapshot_is_fetched_again(int holds, bool isFetched)
    {
        using WriteAheadLog log = WriteAheadLog.Open(_disk.Root, Options);
        Configuration members = new([new(1), new(2), new(3)]);
        new EntryStore(log, Group, members).Replacement.Begin(new LogPosition(new Term(1), new LogIndex(63)), members);

        EntryStore store = new(log, Group, members);
        LogPosition machine = holds == 0 ? LogPosition.Zero : new LogPosition(new Term(1), new LogIndex(holds));
        Assert.True(store.Repair.Examine(new NodeId(1), machine).IsNone);

        Assert.Equal(isFetched, store.Replacement.IsDistrusted);
        if (!isFetched)
            Assert.Equal(new LogIndex(holds), store.Restore(new NodeId(1), machine).Applied);
    }

    // A repair may truncate the log past the member's admission, and nothing would then show that it ever belonged to the group.
    [Theory]
    [InlineData(4, false, true)]
    [InlineData(4, true, false)]
    [InlineData(3, false, false)]
    public void A_member_with_a_damaged_log_detects_its_removal_despite_later_changes(int committed, bool isBack, bool isRemoved)
    {
        NodeId self = new(3);
        Configuration without = new([new(1), new(2)]);
        Configuration last = isBack ? new([new(1), new(2), self]) : new([new(1), new(2), new(4)]);
        using (WriteAheadLog written = WriteAheadLog.Open(_disk.Root, Options))
        {
            Append(written, 1, committed: 0, new Configuration([new(1), new(2), self]), [1]);
            for (int index = 2; index <= 3; index++)
                Append(written, index, committed: index - 1, configuration: null, [1]);
            Append(written, 4, committed: 3, without, [1, 4]);
            Append(written, 5, committed, last, [1, 4, 5]);
        }
        Damage(2);
        using WriteAheadLog log = OpenedLog.Open(_disk.Root, Options, others: 2, number: 3).Log;
        EntryStore store = new(log, Group, Configuration.Empty);
        Assert.False(store.Repair.Examine(self, LogPosition.Zero).IsNone);

        Assert.Equal(isRemoved, store.Repair.IsRemoved(self, LogPosition.Zero));
    }

    private static void Append(WriteAheadLog log, int index, int committed, Configuration? configuration, int[] configurations)
    {
        WalBatch batch = new();
        PersistedGroupState state = new(new HardState(new Term(1), default, new LogIndex(committed)), LogPosition.Zero, Configuration.Empty)
        {
            ConfigurationIndexes = [.. configurations.Select(at => new LogIndex(at))],
        };
        batch.SetState(Group.Value, state.Encode());
        EntryKind kind = configuration is null ? EntryKind.Command : EntryKind.Configuration;
        batch.AddEntry(Group.Value, index, 1, (byte)kind, configuration is null ? Payload(index) : ConfigurationCodec.Encode(configuration));
        log.Append(batch);
    }

    private static byte[] Payload(int index) => [.. Enumerable.Repeat((byte)(100 + index), 40)];

    // One batch per entry, because damage in the last batch looks like a torn write.
    private void Write()
    {
        using WriteAheadLog log = WriteAheadLog.Open(_disk.Root, Options);
        NodeId[] members = [new(1), new(2), new(3)];
        for (int index = 1; index <= Machine.Index.Value + 2; index++)
        {
            WalBatch batch = new();
            PersistedGroupState state = new(
                new HardState(new Term(1), default, new LogIndex(index - 1)), LogPosition.Zero, new Configuration(members))
            {
                ConfigurationIndexes = index < Raises ? [] : [new LogIndex(Raises)],
            };
            batch.SetState(Group.Value, state.Encode());
            byte[] payload = index == Raises
                ? ConfigurationCodec.Encode(new Configuration(members, format: new LogFormat(2, 2)))
                : Payload(index);
            batch.AddEntry(Group.Value, index, 1, (byte)(index == Raises ? EntryKind.Configuration : EntryKind.Command), payload);
            log.Append(batch);
        }
    }

    private void Damage(int index)
    {
        string file = _disk.Files().Single(name => name.EndsWith(".wal", StringComparison.Ordinal));
        byte[] content = _disk.ReadFile(file);
        byte[] sought = index == Raises
            ? ConfigurationCodec.Encode(new Configuration([new(1), new(2), new(3)], format: new LogFormat(2, 2)))
            : Payload(index);
        _disk.Corrupt(file, content.AsSpan().IndexOf(sought) + 1);
    }
}
