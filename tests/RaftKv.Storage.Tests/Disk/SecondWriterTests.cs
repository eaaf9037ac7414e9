using RaftKv.Storage.Disk;
using RaftKv.Storage.Local;
using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Trees;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Tests.Disk;

/// <summary>Source: docs/operating/troubleshooting.md, "Deleted files". A second path to a directory meets the same locks as a second process.</summary>
public sealed class SecondWriterTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly IStorageDirectory _directory;

    public SecondWriterTests() => _directory = OsDirectory.Open(Path.Combine(_folder.Path, "data"));

    private string LockPath => Path.Combine(_directory.Path, "LOCK");

    public void Dispose()
    {
        _directory.Dispose();
        _folder.Dispose();
    }

    [Fact]
    public void A_directory_stays_locked_after_its_lock_file_is_deleted()
    {
        using IStorageDirectory other = OpenByAnotherPath();
        using (_directory.Lock())
        {
            File.Delete(LockPath);
            Assert.Throws<StorageLockedException>(other.Lock);
            Assert.False(File.Exists(LockPath));
        }
        other.Lock().Dispose();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_local_store_is_not_opened_twice_after_its_lock_file_is_deleted(bool isReadOnly)
    {
        using IStorageDirectory other = OpenByAnotherPath();
        using LocalStore store = LocalStore.Open(_directory.Path);
        File.Delete(LockPath);

        Assert.Throws<StorageLockedException>(() => LocalStore.Open(other.Path, new LocalStoreOptions { ReadOnly = isReadOnly }));

        store.Put("key", "value");
    }

    [Theory]
    [InlineData("store", false)]
    [InlineData("store", true)]
    [InlineData("tree", false)]
    [InlineData("log", false)]
    [InlineData("log", true)]
    public void A_store_or_log_is_not_opened_twice_whether_or_not_its_directory_was_locked_first(string kind, bool locksFirst)
    {
        IDisposable Open(IStorageDirectory directory) => kind switch
        {
            "store" => MvccStore.Open(directory, new MvccOptions()),
            "tree" => BTreeStore.Open(directory),
            _ => WriteAheadLog.Open(directory, new WalOptions { SegmentBytes = 1 << 16 }),
        };
        using IStorageDirectory other = OpenByAnotherPath();

        using (locksFirst ? _directory.Lock() : null)
        using (Open(_directory))
        {
            Assert.Throws<StorageLockedException>(() => Open(other));
            Assert.Throws<StorageLockedException>(() => Open(_directory));
            Assert.Throws<StorageLockedException>(other.Lock);
            Assert.Equal(locksFirst, File.Exists(LockPath));
        }

        Open(other).Dispose();
    }

    [Fact]
    public void A_store_and_a_log_share_a_directory_which_stays_locked_until_both_are_closed()
    {
        using IStorageDirectory other = OpenByAnotherPath();
        using WriteAheadLog log = WriteAheadLog.Open(_directory, new WalOptions { SegmentBytes = 1 << 16 });

        using (MvccStore.Open(_directory, new MvccOptions()))
            _directory.Lock().Dispose();

        Assert.Throws<StorageLockedException>(other.Lock);
    }

    [Fact]
    public void A_store_is_not_opened_while_an_earlier_release_holds_the_lock_file()
    {
        using (File.OpenHandle(LockPath, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None))
            Assert.Throws<StorageLockedException>(() => MvccStore.Open(_directory, new MvccOptions()));

        MvccStore.Open(_directory, new MvccOptions()).Dispose();
    }

    [Long]
    [Theory]
    [InlineData("*")]
    [InlineData("*.wal")]
    [InlineData("store.db")]
    public async Task A_local_store_stops_committing_when_its_files_are_deleted(string pattern)
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "The lock file cannot be deleted on Windows.");
        using LocalStore store = LocalStore.Open(_directory.Path);
        store.Put("key", "value");

        Array.ForEach(Directory.GetFiles(_directory.Path, pattern), File.Delete);

        // Deleting a missing key writes nothing, so the log never needs another segment.
        Exception? failure = null;
        await Until.True(() => (failure = Record.Exception(() => store.Delete("missing"))) is not null, "a commit fails");
        Assert.Contains("was deleted", Assert.IsType<StorageFailedException>(failure).Message, StringComparison.Ordinal);
    }

    private IStorageDirectory OpenByAnotherPath()
    {
        Requires.SymbolicLinks();
        return OsDirectory.Open(Directory.CreateSymbolicLink(Path.Combine(_folder.Path, "link"), _directory.Path).FullName);
    }
}
