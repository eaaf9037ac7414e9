using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using static RaftKv.Storage.Tests.Mvcc.PackedStores;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Maintenance of a store in which an overwritten value is damaged.</summary>
public class PausedMaintenanceTests
{
    private const int Keys = 200;

    private readonly SimulatedDisk _disk = new(new SplittableRandom(1));

    [Theory]
    [InlineData(2)]
    [InlineData(4)]
    [InlineData(5)]
    public void The_sweep_pauses_at_a_damaged_old_version_and_reads_and_writes_continue(int format)
    {
        using MvccStore store = OpenDamaged(format, valueBytes: 100, victim: Keys / 2);
        store.PausesMaintenanceOnDamage = true;

        Compact(store);
        Put(store, [Keys], key => Value(Keys + key, 100));
        Compact(store);

        Assert.True(store is { IsSweepPaused: true, IsSweeping: false, CompactionPending: true, CorruptionError: not null });
        AssertNewValues(store, Keys + 1, 100);
        Assert.Single(store.Check().Defects);
    }

    [Fact]
    public void By_default_the_sweep_throws_at_a_damaged_old_version()
    {
        using MvccStore store = OpenDamaged(format: 5, valueBytes: 100, victim: Keys / 2);

        Assert.Throws<StorageCorruptException>(() => Compact(store));
    }

    [Fact]
    public void A_damaged_old_value_pauses_the_conversion_of_values_but_not_the_sweep_that_removes_it()
    {
        using MvccStore store = OpenDamaged(format: 4, valueBytes: 3000, victim: Keys / 2);
        store.PausesMaintenanceOnDamage = true;
        Write(store, batch => batch.RaiseFormat(5));

        Tidy(store);
        Assert.NotNull(store.CorruptionError);
        Compact(store);

        AssertValues(store, Keys, key => Value(Keys + key, 3000));
    }

    // With the smallest pages, the last leaf is the root, or has one or two levels of branches above it. Some of these branches are full.
    [Theory, Long]
    [InlineData(1, 20)]
    [InlineData(150, 350)]
    public void Writes_continue_after_a_damaged_last_leaf_of_changes_and_leave_a_sound_tree(int overwritesMin, int overwritesMax)
    {
        MvccOptions options = new() { PageSizeBytes = 1024, CacheBytes = 1 << 20 };
        for (int overwrites = overwritesMin; overwrites <= overwritesMax; overwrites += 5)
        {
            SimulatedDisk disk = new(new SplittableRandom(1));
            using (MvccStore intact = Open(disk, options: options))
            {
                for (int version = 0; version <= overwrites; version++)
                    Put(intact, [0], _ => Value(1000 + version, 100));
                intact.Checkpoint();
            }
            int offset = disk.ReadFile(MvccStore.FileName).AsSpan().IndexOf(Value(1000 + overwrites - 1, 100));
            disk.Corrupt(MvccStore.FileName, offset);

            using (MvccStore store = Open(disk, options: options))
            {
                Assert.Throws<StorageCorruptException>(() => Put(store, [0], _ => []));
                store.PausesMaintenanceOnDamage = true;
                long firstRevision = store.Revision + 1;
                using (MvccReadTransaction before = store.BeginRead())
                    Assert.Empty(before.ReadChanges(new ChangeQuery { FromRevision = firstRevision }).Changes);
                if (overwrites % 2 == 0)
                    Write(store, batch => batch.DeleteRange(Key(0)));
                Put(store, Enumerable.Range(0, 60), key => Value(key, 100));
                store.Checkpoint();
                using MvccReadTransaction view = store.BeginRead();
                Assert.Equal(store.Revision + 1 - firstRevision, view.ReadChanges(new ChangeQuery { FromRevision = firstRevision }).Changes.Count);
                Assert.Single(store.Check().Defects);
            }

            // Flipping the bit back lets the check verify the whole tree.
            disk.Corrupt(MvccStore.FileName, offset);
            using MvccStore repaired = Open(disk, options: options);
            AssertValues(repaired, 60, key => Value(key, 100));
        }
    }

    private static void AssertNewValues(MvccStore store, int count, int valueBytes) => Assert.All(Enumerable.Range(0, count), key =>
        Assert.Equal(Value(Keys + key, valueBytes), store.TryGet(Key(key), out KeyValueEntry found) ? found.Value.ToArray() : null));

    private MvccStore OpenDamaged(int format, int valueBytes, int victim)
    {
        using (MvccStore store = Open(_disk, format))
        {
            Put(store, Enumerable.Range(0, Keys), key => Value(key, valueBytes));
            Put(store, Enumerable.Range(0, Keys), key => Value(Keys + key, valueBytes));
            store.Checkpoint();
        }
        _disk.Corrupt(MvccStore.FileName, _disk.ReadFile(MvccStore.FileName).AsSpan().IndexOf(Value(victim, valueBytes).AsSpan(0, 16)));
        return Open(_disk, format);
    }
}
