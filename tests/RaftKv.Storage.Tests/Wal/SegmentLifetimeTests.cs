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
        Assert.Equal([SegmentHeader.FileName(3)], _disk.Files());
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
        using (NextSegment next = new(new SegmentFiles(_disk.Root, WalWorld.Options), identity: 1))
            next.Begin(1, isInline: false);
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
}
