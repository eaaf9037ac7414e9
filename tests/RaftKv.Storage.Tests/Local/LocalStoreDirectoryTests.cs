using System.Buffers.Binary;
using System.IO.Compression;
using System.Runtime.CompilerServices;
using RaftKv.Storage.Local;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using static RaftKv.Storage.Tests.Local.LocalWorld;

namespace RaftKv.Storage.Tests.Local;

/// <summary>A local store opens only a directory that is its own and complete.</summary>
public sealed class LocalStoreDirectoryTests
{
    [Theory]
    [InlineData("local-store", "local-store")]
    [InlineData("store.db", "store.db")]
    [InlineData(".wal", "the log is missing")]
    [InlineData("1.wal", ".wal")]
    public void A_store_that_has_lost_a_file_does_not_open_and_is_not_changed(string lost, string reported)
    {
        SimulatedDisk disk = DiskWithCommits(1);
        foreach (string name in disk.Files().Where(name => name.EndsWith(lost, StringComparison.Ordinal)))
            disk.Root.Delete(name);
        IReadOnlyList<string> files = disk.Files();
        Assert.Contains(reported, Assert.Throws<StorageCorruptException>(() => Open(disk)).Message);
        Assert.Equal(files, disk.Files());
        disk.Root.Lock().Dispose();
    }

    [Long]
    [Fact]
    public void The_loss_of_any_one_file_after_a_crash_is_reported_or_loses_no_commit()
    {
        for (int count = 1; count < 40; count += 2)
        {
            SimulatedDisk disk = NewDisk();
            using LocalStore killed = Open(disk);
            for (int i = 0; i < count; i++)
                killed.Put("a", Value(i, 9000));
            disk.Kill();
            foreach (string lost in disk.Files())
            {
                SimulatedDisk copy = NewDisk();
                foreach (string name in disk.Files().Except([lost]))
                    copy.WriteFile(name, disk.ReadFile(name));
                Exception? error = Record.Exception(() =>
                {
                    using LocalStore store = Open(copy);
                    Assert.Equal(count + 1, store.Revision);
                });
                Assert.True(error is null or StorageCorruptException, $"{lost} after {count} commits: {error}");
            }
        }
    }

    [Theory]
    [InlineData(1, 5, 1, "the log has commits")]
    [InlineData(5, 1, 1, "the log has commits")]
    [InlineData(1, 1, 2, "different stores")]
    public void A_file_from_another_time_or_store_is_rejected(int commits, int otherCommits, long otherIdentity, string reported)
    {
        SimulatedDisk disk = DiskWithCommits(commits);
        disk.WriteFile(MvccStore.FileName, DiskWithCommits(otherCommits, otherIdentity).ReadFile(MvccStore.FileName));
        Assert.Contains(reported, Assert.Throws<StorageCorruptException>(() => Open(disk)).Message);
    }

    [Fact]
    public void A_damaged_marker_and_a_newer_format_are_told_apart()
    {
        SimulatedDisk disk = DiskWithCommits(1);
        byte[] marker = disk.ReadFile("local-store");
        marker[8] = 2;
        disk.WriteFile("local-store", marker);
        Assert.Throws<StorageCorruptException>(() => Open(disk));
        BinaryPrimitives.WriteUInt32LittleEndian(marker.AsSpan(12), Crc32C.Compute(marker.AsSpan(0, 12)));
        disk.WriteFile("local-store", marker);
        Assert.Contains("format 2", Assert.Throws<StorageIoException>(() => Open(disk)).Message);
    }

    [Fact]
    public void The_directory_of_an_MvccStore_is_rejected_and_keeps_its_file()
    {
        SimulatedDisk disk = NewDisk();
        MvccStore.Open(disk.Root, new MvccOptions()).Dispose();
        Assert.Contains("MvccStore", Assert.Throws<StorageCorruptException>(() => Open(disk)).Message);
        Assert.Equal([MvccStore.FileName], disk.Files());
    }

    [Theory]
    [InlineData("identity")]
    [InlineData("wal/0000000000000000001.wal")]
    [InlineData("member/raftkv/identity")]
    public void The_directory_of_a_member_or_server_is_rejected_and_not_changed(string file) => InTemporaryDirectory(path =>
    {
        Directory.CreateDirectory(Path.GetDirectoryName(Path.Combine(path, file))!);
        File.WriteAllText(Path.Combine(path, file), "");
        Assert.Contains("RaftKv member", Assert.Throws<StorageIoException>(() => LocalStore.Open(path)).Message);
        Assert.Single(Directory.GetFileSystemEntries(path));
    });

    [Fact]
    public void A_real_directory_is_created_locked_and_reopened() => InTemporaryDirectory(parent =>
    {
        string path = Path.Combine(parent, "data");
        Assert.Throws<ArgumentOutOfRangeException>(() => LocalStore.Open(path, new LocalStoreOptions { HistoryBytesMax = -1 }));
        Assert.False(Directory.Exists(path));
        using (LocalStore store = LocalStore.Open(path))
        {
            Assert.Throws<StorageLockedException>(() => LocalStore.Open(path));
            store.Put("a", "1");
        }
        using LocalStore reopened = LocalStore.Open(path);
        Assert.Equal("1", reopened.Get("a")!.ValueText);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_store_that_must_exist_is_never_created(bool isReadOnly) => InTemporaryDirectory(path =>
    {
        LocalStoreOptions options = isReadOnly ? new() { ReadOnly = true } : new() { CreateIfMissing = false };
        foreach (string missing in new[] { path, Path.Combine(path, "missing") })
            Assert.Contains("holds no LocalStore", Assert.Throws<StorageIoException>(() => LocalStore.Open(missing, options)).Message);
        Assert.Empty(Directory.GetFileSystemEntries(path));
        LocalStore.Open(path).Dispose();
        using LocalStore store = LocalStore.Open(path, options);
        Assert.Throws<StorageLockedException>(() => LocalStore.Open(path));
    });

    [Fact]
    public void A_read_only_store_writes_nothing_and_refuses_if_it_needs_recovery()
    {
        SimulatedDisk disk = DiskWithCommits(2);
        LocalStoreOptions readOnly = new() { ReadOnly = true };
        long operations = disk.Operations;
        using (LocalStore store = LocalStore.OpenIn(disk.Root, readOnly))
        {
            Assert.Equal("1", store.Get("a")!.ValueText);
            Assert.Empty(store.Check().Defects);
            Assert.Equal(3, store.BackupTo(NewDisk().Root, CancellationToken.None));
            Assert.Throws<InvalidOperationException>(() => store.Delete("a"));
        }
        Assert.Equal(operations, disk.Operations);
        using LocalStore killed = Open(disk);
        killed.Put("a", "only in the log");
        disk.Kill();
        Assert.Contains("needs recovery", Assert.Throws<StorageIoException>(() => LocalStore.OpenIn(disk.Root, readOnly)).Message);
    }

    // The archive has the files of a killed process. Revision 2 is in the checkpoint, and revisions 3 and 4 are only in the log.
    [Fact]
    public void A_directory_of_format_1_opens_with_its_checkpoint_and_its_log()
    {
        SimulatedDisk disk = NewDisk();
        using (ZipArchive archive = ZipFile.OpenRead(GoldenPath()))
        {
            foreach (ZipArchiveEntry entry in archive.Entries)
            {
                using Stream content = entry.Open();
                byte[] bytes = new byte[entry.Length];
                content.ReadExactly(bytes);
                disk.WriteFile(entry.Name, bytes);
            }
        }
        using LocalStore store = Open(disk);
        Assert.Equal(1, store.Engine.Durable.Index);
        Assert.Equal([("c", "3", 2L), ("d", "5", 4L)], store.List("").Select(entry => (entry.KeyText, entry.ValueText, entry.ModRevision)));
        using LocalSnapshot past = store.OpenSnapshot(2);
        Assert.Equal(["a/1", "a/2", "b", "c"], Keys(past.List("")));
    }

    internal static void InTemporaryDirectory(Action<string> test)
    {
        using TemporaryFolder directory = new();
        test(directory.Path);
    }

    private static string GoldenPath([CallerFilePath] string here = "") => Path.Combine(Path.GetDirectoryName(here)!, "GoldenLocalStore1.zip");

    private static SimulatedDisk DiskWithCommits(int count, long logIdentity = 1)
    {
        SimulatedDisk disk = NewDisk();
        using LocalStore store = LocalStore.OpenIn(disk.Root, Options(logIdentity: logIdentity));
        for (int i = 0; i < count; i++)
            store.Put("a", $"{i}");
        return disk;
    }
}
