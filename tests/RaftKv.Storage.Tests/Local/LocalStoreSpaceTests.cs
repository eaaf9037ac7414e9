using RaftKv.Raft;
using RaftKv.Storage.Local;
using RaftKv.Testing.Disk;
using static RaftKv.Storage.Tests.Local.LocalWorld;

namespace RaftKv.Storage.Tests.Local;

/// <summary>A local store bounds its files without any call, and survives a disk that is full or fails.</summary>
public sealed class LocalStoreSpaceTests
{
    [Theory]
    [InlineData(true, 400)]
    [InlineData(true, 4, Traits = ["Category", "Long"])]
    [InlineData(false, 400, Traits = ["Category", "Long"])]
    public void The_files_stay_bounded_while_keys_are_overwritten_and_deleted(bool runsInline, int commitsPerOpen)
    {
        // The commits write 8 MB, of which 20 KB are live.
        SimulatedDisk disk = NewDisk();
        for (int commit = 0; commit < 400;)
        {
            using LocalStore store = LocalStore.OpenIn(disk.Root, Options(runsInline));
            for (int end = commit + commitsPerOpen; commit < end; commit++)
            {
                LocalBatch batch = new LocalBatch().DeletePrefix($"queue/{commit - 1}/");
                for (int i = 0; i < 20; i++)
                    batch.Put($"queue/{commit}/{i}", Value(i)).Put($"fixed/{i}", Value(commit));
                store.Commit(batch);
                Assert.InRange(disk.UsedBytes, 0, runsInline ? 2 << 20 : 4 << 20);
            }
        }
    }

    [Long]
    [Fact]
    public void An_idle_store_returns_the_space_of_deleted_keys()
    {
        SimulatedDisk disk = NewDisk();
        using LocalStore store = LocalStore.OpenIn(disk.Root, Options(runsInline: false));
        for (int i = 0; i < 800; i++)
            store.Put($"key/{i}", Value(i, 10_000));
        Assert.True(disk.UsedBytes > 8_000_000);
        store.Commit(new LocalBatch().DeletePrefix("key/"));
        WaitUntil(() => disk.UsedBytes < 2_000_000);
    }

    [Theory]
    [InlineData(1_000_000, false)]
    [InlineData(1_100_000, true)]
    [InlineData(1_500_000, true)]
    public void A_full_disk_rejects_puts_loses_nothing_and_is_cleared_by_deletions(long capacityBytes, bool crashes)
    {
        SimulatedDisk disk = NewDisk();
        disk.CapacityBytes = capacityBytes;
        LocalStoreOptions options = Options(historyBytesMax: long.MaxValue);
        LocalStore store = LocalStore.OpenIn(disk.Root, options);
        int count = 0;
        StorageFullException error = Assert.Throws<StorageFullException>(() =>
        {
            for (; count < 10_000; count++)
                store.Put($"{count:D5}", Value(count));
        });
        Assert.Contains("not applied, because the disk", error.Message);
        Assert.True(count > 100, $"only {count} keys fit");
        if (crashes)
            disk.Crash();
        store.Dispose();

        using LocalStore reopened = LocalStore.OpenIn(disk.Root, options);
        Assert.Equal(Enumerable.Range(0, count).Select(i => Value(i)), reopened.List("").Select(entry => entry.Value.ToArray()));
        for (int i = 0; i < count; i++)
            Assert.True(reopened.Delete($"{i:D5}"));
        for (int i = 0; i < count / 2; i++)
            reopened.Put($"new/{i}", Value(i));
        Assert.Empty(reopened.Engine.Check().Defects);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(1000)]
    public void A_store_opens_with_all_commits_after_a_crash_on_a_disk_that_has_filled_up_since(int keyCount)
    {
        LocalStoreOptions options = Options(historyBytesMax: 0, checkpointBytes: 64 << 20);
        foreach (int count in new[] { 5, 50, 600 })
        {
            SimulatedDisk disk = NewDisk();
            using LocalStore killed = LocalStore.OpenIn(disk.Root, options);
            for (int i = 0; i < count; i++)
                killed.Put($"{i % keyCount}", Value(i));
            disk.Kill();
            disk.CapacityBytes = disk.UsedBytes;
            using LocalStore store = LocalStore.OpenIn(disk.Root, options);
            Assert.Equal(Value(count - 1), store.Get($"{(count - 1) % keyCount}")!.Value.ToArray());
            Assert.True(store.Delete("0"));
        }
    }

    [Long]
    [Fact]
    public void Deletions_on_a_full_disk_can_fill_many_segments_of_the_log()
    {
        SimulatedDisk disk = NewDisk();
        using LocalStore store = LocalStore.OpenIn(disk.Root, Options(checkpointBytes: 64 << 20));
        LocalBatch puts = new();
        for (int i = 0; i < 2500; i++)
            puts.Put($"{i}", "");
        store.Commit(puts);
        disk.CapacityBytes = disk.UsedBytes;
        for (int i = 0; i < 2500; i++)
            Assert.True(store.Delete($"{i}"));
    }

    [Fact]
    public void A_store_that_is_killed_at_the_limit_of_its_disk_opens_with_all_commits()
    {
        for (int seed = 0; seed < Seeds.QuickRounds(4); seed++)
        {
            SplittableRandom random = new((ulong)seed);
            SimulatedDisk disk = NewDisk();
            disk.CapacityBytes = 900_000;
            long revision = 1;
            for (int life = 0; life < 12; life++)
            {
                using LocalStore store = LocalStore.OpenIn(disk.Root, Options(checkpointBytes: 64 << 20));
                Assert.Equal(revision, store.Revision);
                for (int step = 0; step < 20; step++)
                {
                    LocalBatch batch = new();
                    for (int i = 0; i < 4; i++)
                        _ = step % 4 == 0 ? batch.Delete($"{random.Next(200)}") : batch.Put($"{random.Next(200)}", Value(i, random.Next(5000)));
                    Assert.True(Record.Exception(() => revision = store.Commit(batch)) is null or StorageFullException);
                }
                disk.Kill();
            }
        }
    }

    [Fact]
    public void Commits_resume_when_the_disk_has_space_again()
    {
        SimulatedDisk disk = NewDisk();
        using LocalStore store = Open(disk);
        disk.CapacityBytes = disk.UsedBytes;
        for (int attempt = 0; attempt < 2000; attempt++)
            Assert.Throws<StorageFullException>(() => store.Put("a", "1"));
        disk.CapacityBytes = long.MaxValue;
        Assert.Equal(2, store.Put("a", "1"));
    }

    [Fact]
    public void A_failed_flush_is_reported_as_unknown_and_is_never_retried()
    {
        SimulatedDisk disk = NewDisk();
        LocalStore store = Open(disk);
        store.Put("a", "1");
        int flushes = 0;
        disk.Faults = operation => operation.Kind == DiskOperationKind.Flush && ++flushes == 1 ? DiskFault.Fail : DiskFault.None;
        Assert.Contains("unknown", Assert.Throws<StorageFailedException>(() => store.Put("a", "2")).Message);
        Assert.Contains("not applied", Assert.Throws<StorageFailedException>(() => store.Put("a", "3")).Message);
        Assert.Equal("1", store.Get("a")!.ValueText);
        store.Dispose();
        Assert.Equal(1, flushes);
        disk.Crash();
        using LocalStore reopened = Open(disk);
        Assert.Matches("^[12]$", reopened.Get("a")!.ValueText);
    }
}
