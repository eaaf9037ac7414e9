using RaftKv.Storage.Local;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using static RaftKv.Storage.Tests.Local.LocalWorld;

namespace RaftKv.Storage.Tests.Local;

/// <summary>A backup is one verified revision of a running store. <see cref="LocalStoreModelTests"/> interrupts backups with crashes.</summary>
public sealed class LocalStoreBackupTests
{
    [Fact]
    public async Task Backups_and_checks_during_commits_are_consistent()
    {
        using LocalStore store = LocalStore.OpenIn(NewDisk().Root, Options(runsInline: false));
        long Write(int revision) => store.Commit(new LocalBatch().Put("a", Value(revision, 3000)).Put("b", Value(revision, 3000)));
        Write(2);
        Task<long> writer = OnThread(() => Enumerable.Range(3, 500).Max(Write));
        do
        {
            SimulatedDisk target = NewDisk();
            long acknowledged = store.Revision, revision = store.BackupTo(target.Root, CancellationToken.None);
            Assert.InRange(revision, acknowledged, store.Revision);
            Assert.Empty(store.Check().Defects);
            target.CapacityBytes = target.UsedBytes;
            using LocalStore copy = Open(target);
            Assert.Equal([Value((int)revision, 3000), Value((int)revision, 3000)], copy.List("").Select(entry => entry.Value.ToArray()));
            Assert.True(copy.Delete("a"));
        }
        while (!writer.IsCompleted);
        await writer;
    }

    [Fact]
    public void A_backup_overwrites_neither_a_store_nor_other_files() => LocalStoreDirectoryTests.InTemporaryDirectory(parent =>
    {
        (string data, string backup) = (Path.Combine(parent, "data"), Path.Combine(parent, "backup"));
        using LocalStore store = LocalStore.Open(data);
        Assert.Equal(store.Put("a", "1"), store.Backup(backup));
        store.Put("a", "2");
        File.WriteAllText(Path.Combine(parent, "notes"), "");
        Assert.All([data, backup, parent], path => Assert.Throws<StorageIoException>(() => store.Backup(path)));
        Assert.Single(Directory.GetFiles(parent));
        using LocalStore copy = LocalStore.Open(backup, new() { ReadOnly = true });
        Assert.Equal("1", copy.Get("a")!.ValueText);
    });

    [Theory]
    [InlineData(typeof(StorageFullException))]
    [InlineData(typeof(StorageCorruptException))]
    [InlineData(typeof(OperationCanceledException))]
    public void A_backup_that_fails_takes_no_space_and_does_not_open(Type error)
    {
        SimulatedDisk disk = NewDisk(), target = NewDisk();
        using LocalStore store = Open(disk);
        store.Put("a", "needle");
        store.Engine.Checkpoint();
        if (error == typeof(StorageFullException))
            target.CapacityBytes = 200_000;
        if (error == typeof(StorageCorruptException))
            disk.Corrupt(MvccStore.FileName, disk.ReadFile(MvccStore.FileName).AsSpan().IndexOf("needle"u8));
        Assert.Throws(error, () => store.BackupTo(target.Root, new CancellationToken(error == typeof(OperationCanceledException))));
        Assert.Equal(0, target.UsedBytes);
        Assert.Contains("did not finish", Assert.Throws<StorageIoException>(() => Open(target)).Message);
    }
}
