using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Tests.Wal;

/// <summary>Tests the log on the real file system, as far as that is possible without a power failure.</summary>
public sealed class WalOnDiskTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    [Fact]
    public void A_log_on_a_real_disk_reopens_with_all_entries_and_frees_released_segments()
    {
        WalOptions options = new() { SegmentBytes = WalWorld.SegmentBytes };
        byte[] payload = new byte[1000];
        using IStorageDirectory directory = OsDirectory.Open(_folder.Path);
        using (WriteAheadLog log = WriteAheadLog.Open(directory, options))
        {
            for (int i = 1; i <= 500; i++)
            {
                log.Append(WalWorld.With(batch => batch.AddEntry(1, i, i, 0, payload)));
                log.Release(1, i - 20);
            }
        }

        Assert.InRange(directory.List().Count, 1, 5);
        using WriteAheadLog again = WriteAheadLog.Open(directory, options);
        Assert.Equal((481, 500), (again.FirstIndex(1), again.LastIndex(1)));
        Assert.All(WalWorld.ReadAll(again, 1), entry => Assert.Equal((entry.Index, 1000), (entry.Tag, entry.Payload.Length)));
    }

    [Fact]
    public void A_log_left_open_by_a_process_that_died_is_opened_by_the_next()
    {
        using IStorageDirectory directory = OsDirectory.Open(_folder.Path);
        WalOptions options = new() { SegmentBytes = WalWorld.SegmentBytes };
        // The lock of a dead process is released.
        WriteAheadLog abandoned = WriteAheadLog.OpenUnguarded(directory, options);
        abandoned.Append(WalWorld.Entry(1, 1, 1, "acknowledged"));
        using WriteAheadLog log = WriteAheadLog.Open(directory, options);
        Assert.Equal("1 [] 1/1:acknowledged\n", WalWorld.Text(log));
        Assert.Null(log.Recovery.TornTail);
    }

    [Theory]
    [InlineData(4000, true)]
    [InlineData(20_000, false, Traits = ["Category", "Long"])]
    public void Space_is_zeroed_ahead_of_short_writes_but_not_of_long_writes(int payloadBytes, bool isWrittenAhead)
    {
        const int Entries = 150;
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Only Linux tells which part of a file was written.");
        using IStorageDirectory directory = OsDirectory.Open(_folder.Path);
        WalOptions options = new() { SegmentBytes = 256 << 10 };
        byte[] payload = System.Security.Cryptography.RandomNumberGenerator.GetBytes(payloadBytes);
        using (WriteAheadLog log = WriteAheadLog.Open(directory, options))
        {
            for (int i = 1; i <= Entries; i++)
            {
                log.Append(WalWorld.With(batch => batch.AddEntry(1, i, i, 0, payload)));
                if (i > 1)
                    continue;
                using IStorageFile first = directory.Open(WalSegmentHeader.FileName(1));
                Assert.Equal(isWrittenAhead, first.WrittenEnd > 128 << 10);
            }
        }

        using WriteAheadLog again = WriteAheadLog.Open(directory, options);
        Assert.Null(again.Recovery.TornTail);
        Assert.Equal(Entries, WalWorld.ReadAll(again, 1).Count(entry => entry.Payload.Span.SequenceEqual(payload)));
    }

    public void Dispose() => _folder.Dispose();
}
