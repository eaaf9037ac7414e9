using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Wal;

/// <summary>Recovery from damage to the headers, starts and ends of segments.</summary>
public sealed class SegmentRecoveryTests
{
    private readonly SimulatedDisk _disk = WalWorld.Disk();

    [Fact]
    public void A_segment_without_a_header_loses_exactly_its_entries()
    {
        Write(_disk, log => WalWorld.Fill(log, 150));
        long[] held = [.. Records(2, "Entry").Select(record => record.Index)];
        Zero(2, 0, WalSegmentHeader.HeaderAreaBytes);
        using WriteAheadLog log = OpenDamaged();
        Assert.Equal(new WalLoss(1, held[0], held[^1], false), Assert.Single(Assert.Single(log.Recovery.Damage).Lost));
        WalWorld.Fill(log, 60);
        Assert.Contains(WalSegmentHeader.FileName(2), _disk.Files());
    }

    [Fact]
    public void A_first_segment_with_records_but_no_header_is_not_mistaken_for_a_new_log()
    {
        Write(_disk, log => WalWorld.Fill(log, 10));
        Zero(1, 0, 2 * WalSegmentHeader.HeaderAreaBytes);
        Assert.Throws<StorageCorruptException>(OpenDamaged);
    }

    [Fact]
    public void A_segment_from_another_history_of_the_same_log_is_reported()
    {
        SimulatedDisk other = WalWorld.Disk();
        Write(_disk, log => WalWorld.Fill(log, 80));
        Write(other, log => WalWorld.Fill(log, 80, tag: 8));
        _disk.WriteFile(WalSegmentHeader.FileName(1), other.ReadFile(WalSegmentHeader.FileName(1)));
        Assert.Equal(WalSegmentHeader.FileName(2), Assert.Single(WalInspector.Verify(_disk.Root).Damage).File);
    }

    [Fact]
    public void Damage_at_the_start_of_the_oldest_segment_does_not_report_released_entries_as_lost()
    {
        WriteAndRelease(through: 70);
        Zero(2, WalSegmentHeader.HeaderAreaBytes, 8);
        using WriteAheadLog log = OpenDamaged();
        Assert.Empty(Assert.Single(log.Recovery.Damage).Lost);
    }

    [Fact]
    public void A_destroyed_release_is_restored_by_the_start_of_the_next_segment()
    {
        WriteAndRelease(through: 10);
        Zero(2, Records(2, "Release").Single().Offset, 8);
        using WriteAheadLog log = OpenDamaged();
        Assert.Equal(11, log.FirstIndex(1));
    }

    [Fact]
    public void A_verification_counts_only_the_segments_that_are_needed()
    {
        WriteAndRelease(through: 70);
        List<WalProgress> reports = [];
        using LogRecoveryReader examiner = new(_disk.Root, readsAhead: false);
        examiner.ReadAndReplaySegments(reports.Add);
        Assert.Equal([new(WalSegmentHeader.FileName(2), 0, 2), new(WalSegmentHeader.FileName(3), 1, 2)], reports);
    }

    [Fact]
    public void A_write_that_lost_only_its_beginning_is_torn_and_is_erased_within_the_file()
    {
        Write(_disk, log =>
        {
            WalWorld.Fill(log, 1);
            log.Append(WalWorld.With(batch => Array.ForEach([2, 3], index => batch.AddEntry(1, index, 7, 0, "torn"u8))));
            _disk.Kill();
        });
        WalRecordInfo[] entries = Records(1, "Entry");
        Zero(1, entries[1].Offset, WalRecordHeader.SizeBytes);
        Zero(1, entries[2].Offset + WalRecordHeader.SizeBytes, 1);
        using WriteAheadLog log = WalWorld.Open(_disk);
        Assert.NotNull(log.Recovery.TornTail);
        Assert.False(_disk.ReadFile(WalSegmentHeader.FileName(1)).AsSpan((int)entries[1].Offset).ContainsAnyExcept((byte)0));
        Assert.Equal((1, WalWorld.SegmentBytes), (log.LastIndex(1), _disk.ReadFile(WalSegmentHeader.FileName(1)).Length));
    }

    [Fact]
    public void A_repair_can_change_the_tag_of_the_first_entry()
    {
        using WriteAheadLog log = WalWorld.Open(_disk);
        WalWorld.Fill(log, 2);
        log.Append(WalWorld.With(batch => batch.AddRepair(1, 1, 6, 0, [])));
        Assert.Equal([(1L, 6L), (2L, 7L)], log.TagRuns(1));
    }

    [Theory]
    [InlineData("0000000000000000000.wal")]
    [InlineData("1.wal")]
    public void A_file_whose_name_only_resembles_a_segment_is_ignored(string name) => Assert.False(WalSegmentHeader.TryParseFileName(name, out _));

    [Fact]
    public void A_repair_of_an_entry_in_a_released_segment_is_ignored()
    {
        Write(_disk, log =>
        {
            WalWorld.Fill(log, 80);
            log.Append(WalWorld.With(batch => batch.AddRepair(1, 5, 6, 0, [])));
            log.Release(1, 70);
        });
        using WriteAheadLog log = WalWorld.Open(_disk);
        Assert.Equal([(71L, 7L)], log.TagRuns(1));
    }

    [Fact]
    public void A_loss_stays_unknown_until_a_whole_segment_start_follows_it()
    {
        Write(_disk, log =>
        {
            WalWorld.Fill(log, 80);
            log.Append(WalWorld.Entry(2, 1, 7, "only in the second segment"));
            WalWorld.Fill(log, 60);
        });
        _disk.Root.Delete(WalSegmentHeader.FileName(2));
        Zero(3, Records(3, "GroupStart")[1].Offset, 8);
        using WriteAheadLog log = OpenDamaged();
        Assert.Equal([false, false], log.Recovery.Damage.Select(damage => damage.LossIsKnown));
    }

    [Fact]
    public void Opening_makes_the_name_of_a_segment_durable_that_a_killed_process_had_created()
    {
        Write(_disk, log => WalWorld.Fill(log, 1));
        List<DiskOperationKind> operations = [];
        _disk.Faults = operation =>
        {
            operations.Add(operation.Kind);
            return DiskFault.None;
        };
        using WriteAheadLog log = WalWorld.Open(_disk);
        Assert.Equal([DiskOperationKind.Flush, DiskOperationKind.FlushDirectory], operations.Where(kind => kind != DiskOperationKind.Read));
    }

    private static void Write(SimulatedDisk disk, Action<WriteAheadLog> write)
    {
        using WriteAheadLog log = WalWorld.Open(disk);
        write(log);
    }

    // The release is recorded in the second of three segments.
    private void WriteAndRelease(long through) => Write(_disk, log =>
    {
        WalWorld.Fill(log, 80);
        log.Release(1, through);
        WalWorld.Fill(log, 60);
    });

    private WriteAheadLog OpenDamaged() =>
        WriteAheadLog.Open(_disk.Root, new WalOptions { SegmentBytes = WalWorld.SegmentBytes, KeepWhatFollowsDamage = true, PreparesAhead = false });

    private WalRecordInfo[] Records(long segment, string type) =>
        [.. WalInspector.Records(_disk.Root, WalSegmentHeader.FileName(segment)).Where(record => record.Type == type)];

    private void Zero(long segment, long offset, int bytes)
    {
        byte[] content = _disk.ReadFile(WalSegmentHeader.FileName(segment));
        content.AsSpan((int)offset, bytes).Clear();
        _disk.WriteFile(WalSegmentHeader.FileName(segment), content);
    }
}
