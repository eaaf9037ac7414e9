using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Tests loading one store's versions into another store.</summary>
public class LoadTests
{
    [Long]
    [Fact]
    public void A_store_loaded_from_exported_versions_equals_its_source_and_accepts_writes()
    {
        for (ulong seed = 1; seed <= 8; seed++)
        {
            var scenario = new MvccScenario(new SplittableRandom(seed), 40, 200);
            using MvccStore source = MvccStore.Open(new SimulatedDisk(new SplittableRandom(1)).Root, new MvccOptions { PageSizeBytes = 1024 });
            for (int i = 0; i < 60; i++)
                scenario.Batch(source);
            using MvccStore copy = MvccStore.Open(new SimulatedDisk(new SplittableRandom(2)).Root, new MvccOptions());
            using MvccReadTransaction view = source.BeginRead();
            Load(view, copy);

            using MvccReadTransaction loaded = copy.BeginRead();
            Assert.Equal((view.Revision, view.CompactedRevision), (loaded.Revision, loaded.CompactedRevision));
            for (long revision = Math.Max(1, view.CompactedRevision); revision <= view.Revision; revision += 1 + (view.Revision / 7))
            {
                Assert.Equal(RevisionStatus.Ok, view.TryHash(revision, out uint expected));
                Assert.Equal(RevisionStatus.Ok, loaded.TryHash(revision, out uint hash));
                Assert.Equal(expected, hash);
            }
            Assert.Equal(view.HashSlice([], long.MaxValue, out _), loaded.HashSlice([], long.MaxValue, out _));
            while (copy.Tidy())
            {
            }
            copy.Checkpoint();
            Assert.Empty(copy.Check().Defects);
        }
    }

    [Long]
    [Fact]
    public void An_unsorted_read_returns_the_same_versions_as_a_sorted_read()
    {
        for (ulong seed = 1; seed <= 24; seed++)
        {
            var scenario = new MvccScenario(new SplittableRandom(seed), 40, 200) { RaisesFormatAt = (int)(seed % 4) * 20 };
            var options = new MvccOptions { PageSizeBytes = 1024, CacheBytes = 1 << 20, SettledBytesMax = seed % 3 == 0 ? null : 0 };
            using MvccStore store = MvccStore.Open(new SimulatedDisk(new SplittableRandom(1)).Root, options);
            for (int i = 0; i < 60; i++)
            {
                scenario.Batch(store);
                if (i % 5 == 0)
                    store.Checkpoint();
                if (i % 3 == 0)
                    store.Tidy();
                using MvccReadTransaction view = store.BeginRead();
                List<string> expected = [];
                view.ReadVersions((in StoredVersion version) => expected.Add(Describe(version)));
                SortedSet<string> found = new(StringComparer.Ordinal);
                view.ReadVersionsUnsorted((in StoredVersion version) => found.Add(Describe(version)));
                Assert.Equal(expected, found);
            }
        }
    }

    [Fact]
    public void Versions_that_are_not_in_order_are_refused()
    {
        using MvccStore store = MvccStore.Open(new SimulatedDisk(new SplittableRandom(1)).Root, new MvccOptions());
        using MvccWriteTransaction batch = store.BeginWrite();
        batch.Load(new StoredVersion { Key = "a"u8, Revision = 7, Order = 1, CreateRevision = 3, Version = 4 });
        Assert.Throws<ArgumentException>(() => batch.Load(new StoredVersion { Key = "a"u8, Revision = 7, Order = 1, Version = 5 }));
        Assert.Throws<ArgumentException>(() => batch.Load(new StoredVersion { Key = "a"u8, Revision = 6, Order = 0, Version = 5 }));
        KeyValue found = batch.Get("a"u8)!;
        Assert.Equal((3, 7, 4), (found.CreateRevision, found.ModRevision, found.Version));
        Assert.Equal(8, batch.Put("b"u8, "1"u8));
    }

    private static string Describe(in StoredVersion version) => string.Join(
        ' ', $"{version.Revision:d9} {version.Order:d9}", Convert.ToHexString(version.Key), Convert.ToHexString(version.Value),
        version.CreateRevision, version.Version, version.Lease);

    private static void Load(MvccReadTransaction view, MvccStore copy)
    {
        using MvccWriteTransaction batch = copy.BeginWrite();
        batch.RaiseFormat(MvccStore.NewestFormat);
        view.ReadVersions((in StoredVersion version) => batch.Load(version));
        if (view.Revision > batch.Revision)
            batch.SkipRevisions(view.Revision - batch.Revision);
        if (view.CompactedRevision > 0)
            Assert.Equal(RevisionStatus.Ok, batch.Compact(view.CompactedRevision));
        batch.Commit(new StorePosition(1, 1));
    }
}
