using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Storage.Tests.Disk;

/// <summary>Tests the real file system, as far as that is possible without a power failure.</summary>
public sealed class OsDirectoryTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    [Fact]
    public void Flushed_data_is_readable_through_a_second_handle()
    {
        using IStorageDirectory directory = OsDirectory.Open(_folder.Path);
        using (IStorageFile file = directory.Create("data"))
        {
            file.SetLength(10_000);
            file.Write(9_000, "hello"u8);
            file.Flush();
        }

        directory.Flush();
        using IStorageFile again = directory.Open("data");
        byte[] read = new byte[7];
        again.ReadExactly(8_999, read);
        Assert.Equal("\0hello\0"u8.ToArray(), read);
        Assert.Equal(10_000, again.Length);
    }

    [Fact]
    public void Data_written_back_in_parts_and_flushed_once_is_readable()
    {
        using IStorageDirectory directory = OsDirectory.Open(_folder.Path);
        const int pieceBytes = 10_000;
        using (IStorageFile file = directory.Create("data"))
        {
            file.BeginWriteBack(0, 0);
            for (int piece = 0; piece < 5; piece++)
            {
                file.Write(piece * pieceBytes, new byte[pieceBytes].Select(_ => (byte)(piece + 1)).ToArray());
                file.BeginWriteBack(piece * pieceBytes, pieceBytes);
            }
            file.BeginWriteBack(0, 0);
            file.Flush();
        }

        using IStorageFile again = directory.Open("data");
        byte[] read = new byte[5 * pieceBytes];
        again.ReadExactly(0, read);
        Assert.Equal([.. Enumerable.Range(0, read.Length).Select(at => (byte)(at / pieceBytes + 1))], read);
    }

    [Fact]
    public void Bytes_after_the_written_end_are_zero()
    {
        using IStorageDirectory directory = OsDirectory.Open(_folder.Path);
        using IStorageFile file = directory.Create("data");
        Assert.Equal(0, file.WrittenEnd);
        file.SetLength(1 << 20);
        foreach (int offset in new[] { 10_000, 700_000, 40_000, (1 << 20) - 1 })
        {
            file.Write(offset, "x"u8);
            file.Flush();
            Assert.InRange(file.WrittenEnd, offset + 1, 1 << 20);
            byte[] behind = new byte[(1 << 20) - file.WrittenEnd];
            behind.AsSpan().Fill(1);
            file.ReadExactly(file.WrittenEnd, behind);
            Assert.Equal(-1, behind.AsSpan().IndexOfAnyExcept((byte)0));
        }

        file.SetLength(500_000);
        Assert.InRange(file.WrittenEnd, 40_001, 500_000);
    }

    [Fact]
    public void Writes_past_the_end_extend_the_file_and_reads_past_it_report_damage()
    {
        using IStorageDirectory directory = OsDirectory.Open(_folder.Path);
        using IStorageFile file = directory.Create("data");
        file.Write(100, new byte[28]);
        Assert.Equal(128, file.Length);
        StorageCorruptException error = Assert.Throws<StorageCorruptException>(() => file.ReadExactly(120, new byte[9]));
        Assert.Equal(("data", 128), (error.File, error.Offset));
    }

    [Fact]
    public void A_shrunk_and_regrown_file_reads_as_zero()
    {
        using IStorageDirectory directory = OsDirectory.Open(_folder.Path);
        using IStorageFile file = directory.Create("data");
        file.Write(0, [1, 2, 3, 4]);
        file.SetLength(2);
        file.SetLength(4);
        byte[] read = new byte[4];
        file.ReadExactly(0, read);
        Assert.Equal([1, 2, 0, 0], read);
    }

    [Fact]
    public void Names_are_listed_in_ordinal_order_and_follow_renames_and_deletions()
    {
        using IStorageDirectory directory = OsDirectory.Open(_folder.Path);
        foreach (string name in new[] { "b", "D", "a", "c" })
            directory.Create(name).Dispose();
        directory.OpenDirectory("sub").Dispose();
        directory.Rename("a", "b");
        directory.Delete("c");
        Assert.Equal(["D", "b"], directory.List());
        Assert.False(directory.Exists("a"));
        Assert.True(directory.Exists("b"));
    }

    [Fact]
    public void Creating_an_existing_file_or_opening_a_missing_file_fails()
    {
        using IStorageDirectory directory = OsDirectory.Open(_folder.Path);
        directory.Create("here").Dispose();
        Assert.Throws<StorageIoException>(() => directory.Create("here"));
        Assert.Throws<StorageIoException>(() => directory.Open("gone"));
        Assert.Throws<ArgumentException>(() => directory.Create("../outside"));
    }

    [Fact]
    public void A_directory_is_locked_by_one_holder_at_a_time()
    {
        using IStorageDirectory directory = OsDirectory.Open(_folder.Path);
        using IStorageDirectory other = OsDirectory.Open(_folder.Path);
        using (directory.Lock())
            Assert.Throws<StorageLockedException>(other.Lock);
        using (other.Lock())
            Assert.Throws<StorageLockedException>(directory.Lock);
    }

    // The released build locks the same file through .NET.
    [Fact]
    public void The_directory_lock_and_the_dotnet_file_lock_exclude_each_other()
    {
        using IStorageDirectory directory = OsDirectory.Open(_folder.Path);
        string file = Path.Combine(_folder.Path, "LOCK");
        using (File.OpenHandle(file, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None))
            Assert.Throws<StorageLockedException>(directory.Lock);
        using (directory.Lock())
            Assert.Throws<IOException>(() => File.OpenHandle(file, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None));
        File.OpenHandle(file, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None).Dispose();
    }

    [Fact]
    public void A_directory_lock_is_exclusive_even_through_a_symbolic_link()
    {
        Requires.SymbolicLinks();
        using IStorageDirectory directory = OsDirectory.Open(_folder.Path);
        string link = _folder.Path + ".link";
        Directory.CreateSymbolicLink(link, _folder.Path);
        try
        {
            using IStorageDirectory other = OsDirectory.Open(link);
            using (directory.Lock())
                Assert.Throws<StorageLockedException>(other.Lock);
            other.Lock().Dispose();
        }
        finally
        {
            Directory.Delete(link);
        }
    }

    [Fact]
    public void A_lock_error_from_the_system_is_reported_with_a_clear_message()
    {
        const int noLocksAvailable = 37;
        StorageException refusal = InterprocessLock.CreateLockError("/data", noLocksAvailable);
        Assert.IsType<StorageIoException>(refusal);
        Assert.StartsWith("/data cannot be locked: ", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Exists_throws_if_existence_cannot_be_determined()
    {
        Requires.NoWine("Wine reports a name that is too long as not found.");
        using IStorageDirectory directory = OsDirectory.Open(_folder.Path);
        string unaskable = new('x', 300);
        StorageIoException error = Assert.Throws<StorageIoException>(() => directory.Exists(unaskable));
        Assert.Contains(unaskable, error.Message, StringComparison.Ordinal);
        Assert.Throws<StorageIoException>(() => OsDirectory.OpenExisting(Path.Combine(_folder.Path, unaskable)));
        Assert.Null(OsDirectory.OpenExisting(Path.Combine(_folder.Path, "none")));
    }

    [Fact]
    public void A_file_that_cannot_be_opened_is_not_treated_as_missing()
    {
        Requires.SymbolicLinks();
        using IStorageDirectory directory = OsDirectory.Open(_folder.Path);
        string file = Path.Combine(_folder.Path, MvccStore.FileName);
        File.CreateSymbolicLink(file, file);
        Assert.True(directory.Exists(MvccStore.FileName));
        Assert.Throws<StorageIoException>(() => MvccStore.Open(directory, new MvccOptions()));
        Assert.Equal(file, new FileInfo(file).LinkTarget);
    }

    [Fact]
    public void Renaming_to_a_new_name_never_replaces_a_file()
    {
        using IStorageDirectory directory = OsDirectory.Open(_folder.Path);
        foreach (string name in new[] { "a", "b" })
        {
            using IStorageFile file = directory.Create(name);
            file.Write(0, [(byte)name[0]]);
        }
        Assert.Throws<StorageIoException>(() => directory.RenameNew("a", "b"));
        directory.RenameNew("a", "c");
        Assert.Equal(["b", "c"], directory.List());
        Assert.Equal("b", File.ReadAllText(Path.Combine(_folder.Path, "b")));
    }

    [Fact]
    public void An_open_file_stays_readable_after_a_rename_replaces_it()
    {
        Requires.NoWine("Wine cannot rename over an open file.");
        using IStorageDirectory directory = OsDirectory.Open(_folder.Path);
        using IStorageFile old = directory.Create("store");
        old.Write(0, "old"u8);
        using (IStorageFile file = directory.Create("new"))
            file.Write(0, "new"u8);
        directory.Rename("new", "store");
        byte[] read = new byte[3];
        old.ReadExactly(0, read);
        Assert.Equal("old"u8, read);
        Assert.Equal("new", File.ReadAllText(Path.Combine(_folder.Path, "store")));
    }

    // Compares the bytes with FILE_RENAME_INFO, as documented for winbase.h.
    [Fact]
    public void The_request_to_rename_on_Windows_is_laid_out_as_documented()
    {
        byte[] request = WindowsFileRenamer.BuildRenameInfo(@"C:\b");
        byte[] expected = [3, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 8, 0, 0, 0, (byte)'C', 0, (byte)':', 0, (byte)'\\', 0, (byte)'b', 0, 0, 0];
        Assert.Equal(expected, request[..expected.Length]);
        Assert.Equal(@"C:\b", WindowsFiles.ToExtendedPath(@"C:\b"));
        string name = new('x', 260);
        Assert.Equal(@"\\?\C:\" + name, WindowsFiles.ToExtendedPath(@"C:\" + name));
        Assert.Equal(@"\\?\UNC\server\share\" + name, WindowsFiles.ToExtendedPath(@"\\server\share\" + name));
    }

    [Fact]
    public void New_files_and_directories_are_readable_only_by_their_owner()
    {
        if (OperatingSystem.IsWindows())
        {
            Assert.Skip("On Windows rights are inherited.");
            return;
        }
        string above = Path.Combine(_folder.Path, "above");
        using IStorageDirectory directory = OsDirectory.Open(Path.Combine(above, "data"));
        using IStorageDirectory below = directory.OpenDirectory("below");
        using IDisposable held = directory.Lock();
        below.Create("file").Dispose();

        const UnixFileMode ReadWrite = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        foreach (string folder in (string[])[above, directory.Path, below.Path])
            Assert.Equal(ReadWrite | UnixFileMode.UserExecute, File.GetUnixFileMode(folder));
        Assert.Equal(ReadWrite, File.GetUnixFileMode(Path.Combine(directory.Path, "LOCK")));
        Assert.Equal(ReadWrite, File.GetUnixFileMode(Path.Combine(below.Path, "file")));
    }

    [Fact]
    public void A_32_bit_or_big_endian_processor_is_rejected_with_a_clear_message()
    {
        Assert.Null(PlatformValidator.UnsupportedReason(8, isLittleEndian: true));
        Assert.Contains("64-bit", PlatformValidator.UnsupportedReason(4, isLittleEndian: true), StringComparison.Ordinal);
        Assert.Contains("big-endian", PlatformValidator.UnsupportedReason(8, isLittleEndian: false), StringComparison.Ordinal);
    }

    // The system would kill a process that exceeds its file size limit.
    [Fact]
    public void Exceeding_the_process_file_size_limit_is_reported_as_a_full_disk()
    {
        string path = Path.Combine(_folder.Path, "data");
        using OsFile file = new(path, File.OpenHandle(path, FileMode.CreateNew, FileAccess.ReadWrite), lengthMax: 1000);
        file.SetLength(900);
        Assert.Throws<StorageFullException>(() => file.SetLength(1001));
        Assert.Throws<StorageFullException>(() => file.Write(950, new byte[51]));
        file.Write(950, new byte[50]);
        Assert.Equal((1000, 1000), (file.Length, new FileInfo(path).Length));
    }

    // A size that no file system supports causes an error that .NET reports as an invalid argument.
    [Fact]
    public void Exceeding_the_maximum_file_size_is_reported_as_a_full_disk()
    {
        Requires.NoWine("Wine reports a length that is too large as a lack of memory.");
        using IStorageDirectory directory = OsDirectory.Open(_folder.Path);
        using IStorageFile file = directory.Create("data");
        Assert.Throws<StorageFullException>(() => file.SetLength(long.MaxValue - 4096));
        Assert.Equal(0, file.Length);
    }

    [Fact]
    public void The_Windows_error_for_an_oversized_file_is_reported_as_a_full_disk()
    {
        ArgumentOutOfRangeException error = new(paramName: "length");
        Assert.True(OsErrorTranslator.IsSystemError(error));
        Assert.IsType<StorageFullException>(OsErrorTranslator.Translate("Setting the length failed", error));
    }

    [Fact]
    public void Free_space_is_that_of_a_volume_that_is_mounted_in_a_folder()
    {
        Assert.SkipUnless(Directory.Exists("/proc/self"), "Only Linux and Wine have /proc, a mounted volume without free space.");
        using IStorageDirectory mounted = OsDirectory.Open("/proc");
        using IStorageDirectory ordinary = OsDirectory.Open(_folder.Path);
        Assert.Equal(0, mounted.MeasureFreeBytes());
        Assert.True(ordinary.MeasureFreeBytes() > 0);
    }

    [Fact]
    public void Flushing_a_directory_by_path_succeeds_on_a_file_system_that_lacks_the_call()
    {
        Assert.SkipUnless(Directory.Exists("/proc/self"), "Only Linux and Wine have /proc, which cannot be flushed.");
        Assert.Equal(0, DiskFlusher.FlushDirectory("/proc"));
    }

    [Theory]
    [InlineData(0x80070001, true)] // ERROR_INVALID_FUNCTION, from an SMB share
    [InlineData(0x80070005, true)] // ERROR_ACCESS_DENIED
    [InlineData(0x80070070, false)] // ERROR_DISK_FULL
    [InlineData(0x8007045D, false)] // ERROR_IO_DEVICE
    public void A_directory_flush_on_Windows_ignores_a_refusal_but_no_error_of_the_disk(uint result, bool isIgnored) =>
        Assert.Equal(isIgnored, WindowsFiles.IsUnsupportedOrDenied(unchecked((int)result)));

    [Fact]
    public void Only_Windows_skips_the_flush_of_a_directory_that_cannot_be_opened() =>
        Assert.Equal(OperatingSystem.IsWindows(), DiskFlusher.FlushDirectory(Path.Combine(_folder.Path, "missing")) == 0);

    [Fact]
    public void A_path_that_names_a_file_is_refused()
    {
        using IStorageDirectory directory = OsDirectory.Open(_folder.Path);
        directory.Create("file").Dispose();
        Assert.Throws<StorageIoException>(() => OsDirectory.Open(Path.Combine(_folder.Path, "file")));
    }

    public void Dispose() => _folder.Dispose();
}
