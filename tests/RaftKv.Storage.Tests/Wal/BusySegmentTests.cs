using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Tests.Wal;

/// <summary>On Windows, other programs open the log's files, and an open file can be neither renamed nor deleted.</summary>
public sealed class BusySegmentTests
{
    private const int Entries = 200;

    private static readonly string Payload = new('x', 3000);

    private static IOException SharingViolation => new("Another process has the file open.", unchecked((int)0x80070020));

    [Fact]
    public void Segments_that_stay_busy_are_skipped_and_reused_once_they_are_free()
    {
        BusyDirectory directory = new(WalWorld.Disk().Root) { IsBusy = true };
        using (WriteAheadLog log = WriteAheadLog.Open(directory, WalWorld.Options))
        {
            AppendAndRelease(log, () => { });
            int files = directory.List().Count;
            directory.IsBusy = false;
            AppendAndRelease(log, () => { });
            Assert.InRange(directory.List().Count, 1, files);
        }

        using WriteAheadLog again = WriteAheadLog.Open(directory, WalWorld.Options);
        Assert.Equal(2 * Entries, WalWorld.ReadAll(again, 1)[^1].Index);
        Assert.Null(again.Recovery.TornTail);
    }

    [Fact]
    public void An_operation_is_retried_until_the_file_is_free()
    {
        int attempts = 0;

        RetryingFileOperations.RetryWhileFileInUse(() => _ = ++attempts < 3 ? throw SharingViolation : 0, Timeout.InfiniteTimeSpan);

        Assert.Equal(3, attempts);
    }

    [Fact]
    public void A_file_that_stays_busy_gives_the_error_of_the_system()
    {
        IOException error = SharingViolation;

        Assert.Same(error, Assert.Throws<IOException>(() => RetryingFileOperations.RetryWhileFileInUse(() => throw error, TimeSpan.Zero)));
    }

    [Fact]
    public void Errors_other_than_a_busy_file_are_not_retried()
    {
        int attempts = 0;

        Assert.Throws<FileNotFoundException>(
            () => RetryingFileOperations.RetryWhileFileInUse(() => throw new FileNotFoundException($"{++attempts}")));

        Assert.Equal(1, attempts);
    }

    [Fact]
    public void The_log_continues_while_a_scanner_holds_each_file_for_100_ms()
    {
        Assert.SkipUnless(OperatingSystem.IsWindows(), "Only Windows refuses to rename or delete a file that is open.");
        DirectoryInfo folder = Directory.CreateTempSubdirectory("raftkv-scanned-");
        List<(FileStream File, CancellationTokenSource Timer)> scans = [];
        using (IStorageDirectory directory = OsDirectory.Open(folder.FullName))
        using (WriteAheadLog log = WriteAheadLog.Open(directory, WalWorld.Options))
        {
            AppendAndRelease(log, () => scans.AddRange(folder.GetFiles("*.wal").Select(Scan)));
            Assert.Equal(Entries, log.LastIndex(1));
        }

        foreach ((FileStream file, CancellationTokenSource timer) in scans)
        {
            timer.Dispose();
            file.Dispose();
        }

        RetryingFileOperations.DeleteDirectory(folder.FullName);
    }

    private static (FileStream, CancellationTokenSource) Scan(FileInfo file)
    {
        FileStream open = file.Open(FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        CancellationTokenSource timer = new(TimeSpan.FromMilliseconds(100));
        timer.Token.Register(open.Dispose);
        return (open, timer);
    }

    private static void AppendAndRelease(WriteAheadLog log, Action beforeEach)
    {
        for (int i = 0; i < Entries; i++)
        {
            beforeEach();
            long index = log.LastIndex(1) + 1;
            log.Append(WalWorld.Entry(1, index, 1, Payload));
            if (i % 100 == 99)
                log.Release(1, index - 1);
        }
    }

    private sealed class BusyDirectory(IStorageDirectory inner) : IStorageDirectory
    {
        public bool IsBusy { get; set; }

        public string Path => inner.Path;

        public IReadOnlyList<string> List() => inner.List();

        public bool Exists(string name) => inner.Exists(name);

        public IStorageFile Create(string name) => inner.Create(name);

        public IStorageFile Open(string name) => inner.Open(name);

        public void Rename(string from, string to) => inner.Rename(Free(from), to);

        public void Delete(string name) => inner.Delete(Free(name));

        public IStorageDirectory OpenDirectory(string name) => inner.OpenDirectory(name);

        public void Flush() => inner.Flush();

        public IDisposable Lock() => inner.Lock();

        public void Dispose() => inner.Dispose();

        private string Free(string name) => IsBusy ? throw new StorageIoException($"{name} is busy.", SharingViolation) : name;
    }
}
