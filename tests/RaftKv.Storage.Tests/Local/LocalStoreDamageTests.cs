using RaftKv.Storage.Local;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;
using static RaftKv.Storage.Tests.Local.LocalWorld;

namespace RaftKv.Storage.Tests.Local;

/// <summary>Damage to what no current value needs does not stop a local store.</summary>
public sealed class LocalStoreDamageTests
{
    [Theory]
    [InlineData(true, 10, 0)]
    [InlineData(true, 20_000, 0)]
    [InlineData(false, 10, 0)]
    [InlineData(false, 20_000, 2)]
    public void A_flipped_bit_in_any_log_record_that_the_checkpoint_covers_loses_nothing(bool closes, int valueBytes, int laterCommits)
    {
        SimulatedDisk original = NewDisk();
        using (LocalStore store = LocalStore.OpenIn(original.Root, Options(checkpointBytes: 1 << 20)))
        {
            for (int i = 1; i <= 5 + laterCommits; i++)
            {
                store.Put($"{i}", Value(i, valueBytes));
                if (i == 5)
                    store.Engine.Checkpoint();
            }
            if (!closes)
                original.Kill();
        }
        // The records that begin the last segment share the last write before the kill.
        var places =
            from name in Segments(original)
            from record in WalInspector.Records(original.Root, name)
            where record.Type == "Entry" ? record.Index <= 5 : laterCommits == 0 || name != WalSegmentHeader.FileName(3)
            from offset in new[] { 0, 20, WalRecordHeader.SizeBytes + record.StoredBytes - 1 }
            select (Name: name, record.Type, Offset: record.Offset + offset);
        Assert.NotEmpty(places);
        Assert.All(places, place =>
        {
            SimulatedDisk disk = CopyOf(original);
            disk.Corrupt(place.Name, place.Offset);
            for (int life = 0; life < 3; life++)
            {
                using LocalStore store = Open(disk);
                Assert.Equal(5 + laterCommits + life, Keys(store.List("")).Length);
                store.Put($"life {life}", "");
                if (life == 0)
                    disk.Kill();
            }
            Assert.True(WalInspector.Verify(disk.Root).IsSound);
        });
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_flipped_bit_in_an_overwritten_value_stops_neither_commits_nor_recovery(bool runsInline)
    {
        SimulatedDisk disk = NewDisk();
        using (LocalStore store = LocalStore.OpenIn(disk.Root, Options(historyBytesMax: 1 << 20)))
        {
            for (int i = 0; i < 120; i++)
                store.Put("a", Value(i, 200));
        }
        byte[] file = disk.ReadFile(MvccStore.FileName);
        for (int end = file.Length; (end = file.AsSpan(0, end).LastIndexOf(Value(50, 200).AsSpan(0, 16))) >= 0;)
            disk.Corrupt(MvccStore.FileName, end);
        for (int life = 0; life < 3; life++)
        {
            using LocalStore store = LocalStore.OpenIn(disk.Root, Options(runsInline));
            Assert.Equal(Value(119, 200), store.Get("a")!.Value.ToArray());
            for (int i = 0; i < 120; i++)
                store.Put("a", Value(i, 200));
            Assert.Contains("salvage", store.Check().Defects[^1]);
            if (life == 0)
                disk.Kill();
        }
        SimulatedDisk target = NewDisk();
        LocalSalvage.Copy(disk.Root, () => target.Root, Options(), progress: null);
        using LocalStore salvaged = Open(target);
        Assert.Equal(Value(119, 200), salvaged.Get("a")!.Value.ToArray());
        Assert.Empty(salvaged.Check().Defects);
    }

    // Only a mark follows the last commit, as after a close whose checkpoint found the disk full.
    [Long]
    [Theory]
    [InlineData(1, 0)]
    [InlineData(1, 20)]
    [InlineData(1, WalRecordHeader.SizeBytes)]
    [InlineData(2, 20)]
    public void Damage_that_may_hide_a_commit_after_the_checkpoint_is_refused_and_changes_nothing(int damagedEntries, int offset)
    {
        SimulatedDisk disk = NewDisk();
        using LocalStore killed = Open(disk);
        killed.Put("a", "1");
        killed.Engine.Checkpoint();
        killed.Delete("a");
        disk.Kill();
        WriteAheadLog.Open(disk.Root, new WalOptions()).Dispose();
        foreach (WalRecordInfo entry in WalInspector.Records(disk.Root, Segments(disk)[0]).Where(r => r.Type == "Entry").TakeLast(damagedEntries))
            disk.Corrupt(Segments(disk)[0], entry.Offset + offset);
        byte[][] files = [.. disk.Files().Select(disk.ReadFile)];
        Assert.Matches("commit 2 may be lost.*salvage", Assert.Throws<StorageCorruptException>(() => Open(disk)).Message);
        Assert.Equal(2, LocalSalvage.Copy(disk.Root, () => NewDisk().Root, Options(), progress: null).StaleThroughRevision);
        Assert.Equal(files, disk.Files().Select(disk.ReadFile));
    }

    [Fact]
    public void A_check_finds_damage_in_the_log_of_a_running_store()
    {
        SimulatedDisk disk = NewDisk();
        using LocalStore store = Open(disk);
        store.Put("a", "needle");
        store.Put("b", "");
        disk.Corrupt(Segments(disk)[0], disk.ReadFile(Segments(disk)[0]).AsSpan().IndexOf("needle"u8));
        Assert.Contains("commit 1 may be lost", Assert.Single(store.Check().Defects));
        store.Engine.Checkpoint();
        Assert.Contains("No commit is lost", Assert.Single(store.Check().Defects));
    }
}
