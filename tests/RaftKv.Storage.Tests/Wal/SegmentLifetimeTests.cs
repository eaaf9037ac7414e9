using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Wal;

/// <summary>When segment files are prepared, reused and deleted.</summary>
public sealed class SegmentLifetimeTests
{
    private readonly SimulatedDisk _disk = WalWorld.Disk();

    [Fact]
    public void An_erasure_deletes_the_segments_once_they_are_released_and_the_log_continues()
    {
        using WriteAheadLog log = WalWorld.Open(_disk);
        WalWorld.Fill(log, 80);
        Assert.Equal(80, WalWorld.ReadAll(log, 1).Count);
        log.BeginErasure();
        Assert.False(log.TryFinishErasure());
        log.Release(1, 80);
        Assert.True(log.TryFinishErasure());
        Assert.Equal([WalSegmentHeader.FileName(3)], _disk.Files());
        WalWorld.Fill(log, 80);
        Assert.Equal(80, WalWorld.ReadAll(log, 1).Count);
    }

    [Fact]
    public void A_full_disk_is_probed_once_for_each_request_and_not_with_every_write()
    {
        using WriteAheadLog log = WalWorld.Open(_disk, isAhead: true);
        _disk.CapacityBytes = _disk.UsedBytes;
        WalWorld.Fill(log, 35);
        log.LookForRoom();
        _disk.CapacityBytes = long.MaxValue;
        WalWorld.Fill(log, 1);
        Assert.False(log.HasRoom);
        log.LookForRoom();
        Assert.True(log.HasRoom);
    }

    [Fact]
    public void A_segment_is_prepared_by_a_background_thread_that_disposal_waits_for()
    {
        (Thread? Thread, bool IsBackground) preparer = default;
        _disk.Faults = _ =>
        {
            preparer = (Thread.CurrentThread, Thread.CurrentThread.IsBackground);
            return DiskFault.None;
        };
        using (SegmentPreallocator next = new(new SegmentFileManager(_disk.Root, WalWorld.Options), logIdentity: 1))
            next.BeginPrepare(1, isInline: false);
        Assert.True(preparer is { Thread.IsAlive: false, IsBackground: true });
    }

    [Theory]
    [InlineData(nameof(WalOptions.SegmentBytes), WalWorld.SegmentBytes - 1)]
    [InlineData(nameof(WalOptions.SpareSegmentsMax), -1)]
    [InlineData(nameof(WalOptions.WriteBytesMax), 0)]
    [InlineData(nameof(WalOptions.CompressionThresholdBytes), 0)]
    public void An_invalid_option_creates_no_segment(string name, int value)
    {
        WalOptions options = WalWorld.Options;
        typeof(WalOptions).GetProperty(name)!.SetValue(options, value);
        Assert.Throws<ArgumentOutOfRangeException>(name, () => WriteAheadLog.Open(_disk.Root, options));
        Assert.Empty(_disk.Files());
    }

    [Fact]
    public void An_erasure_does_not_continue_in_a_prepared_file_that_has_old_records()
    {
        using WriteAheadLog log = WalWorld.Open(_disk, isAhead: true);
        WalWorld.Fill(log, 20);
        log.Append(WalWorld.Entry(1, 21, 7, "secret"));
        WalWorld.Fill(log, 49);
        log.Release(1, 70);
        WalWorld.Fill(log, 30);
        log.BeginErasure();
        log.Release(1, 100);
        Assert.True(log.CanErase && log.TryFinishErasure());
        Assert.All(_disk.Files(), file => Assert.Equal(-1, _disk.ReadFile(file).AsSpan().IndexOf("secret"u8)));
    }

    [Fact]
    public void Every_segment_is_prepared_ahead_and_not_only_the_first()
    {
        using (SegmentPreallocator next = new(new SegmentFileManager(_disk.Root, WalWorld.Options), logIdentity: 1))
        {
            next.BeginPrepare(1, isInline: false);
            next.TakeOrCreateSegment(1, 0).Dispose();
            next.BeginPrepare(2, isInline: false);
        }

        Assert.Equal(2, _disk.Files().Count);
    }

    [Fact]
    public void Space_is_low_when_fewer_than_two_more_segments_fit()
    {
        _disk.CapacityBytes = 3 * WalWorld.SegmentBytes;
        using WriteAheadLog log = WalWorld.Open(_disk);
        Assert.False(log.IsNearlyOutOfRoom);
        WalWorld.Fill(log, 60);
        Assert.True(log.IsNearlyOutOfRoom);
    }
}
