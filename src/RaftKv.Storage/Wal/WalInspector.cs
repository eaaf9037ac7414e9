using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>Inspects the files of a log that is not open, without changing them.</summary>
internal static class WalInspector
{
    /// <summary>Reads the whole log, and reports its content and any damage.</summary>
    /// <param name="directory">The log's directory. Lock it during the call.</param>
    /// <param name="progress">Called before each segment; null for none.</param>
    /// <exception cref="StorageCorruptException">The damage makes it impossible to find the end of the log.</exception>
    /// <exception cref="WalFormatException">A file belongs to another log or a later version.</exception>
    public static WalVerification Verify(IStorageDirectory directory, Action<WalProgress>? progress = null)
    {
        ArgumentNullException.ThrowIfNull(directory);
        using LogRecoveryReader reader = new(directory, readsAhead: false);
        if (reader.IsNewLog)
            return new WalVerification([], [], null, []);
        reader.ReadAndReplaySegments(progress);
        List<WalSegmentInfo> segments = [];
        for (int i = 0; i < reader.Segments.Count; i++)
        {
            WalSegmentHeader header = reader.Segments[i].Header;
            SegmentScanResult scan = reader.SegmentScanResults[i];
            segments.Add(new WalSegmentInfo(
                reader.Segments[i].Name, header.Sequence, header.FileBytes, scan.NextRecordOffset, scan.Records.Count, scan.IsSealed));
        }

        WalGroupInfo[] groups =
            [.. reader.Groups.Values.Select(group => new WalGroupInfo(group.GroupId, group.FirstIndex, group.LastIndex, group.StateBlob.Length))];
        return new WalVerification(segments, groups, reader.TornTail, reader.Damage)
        {
            GroupStates = reader.Groups.ToDictionary(group => group.Key, ReadOnlyMemory<byte> (group) => group.Value.StateBlob),
        };
    }

    /// <summary>Whether a directory holds a log, intact or not. If it holds none, opening it creates one.</summary>
    internal static bool HasLog(IStorageDirectory directory)
    {
        using LogRecoveryReader reader = new(directory, readsAhead: false);
        return !reader.IsNewLog;
    }

    /// <summary>Lists the intact records of one segment, in order.</summary>
    /// <param name="directory">The log's directory.</param>
    /// <param name="file">The segment's file name.</param>
    /// <exception cref="StorageCorruptException">The file is not a valid segment.</exception>
    public static IReadOnlyList<WalRecordInfo> Records(IStorageDirectory directory, string file)
    {
        ArgumentNullException.ThrowIfNull(directory);
        if (!WalSegmentHeader.TryParseFileName(file, out long sequence))
            throw new ArgumentException($"'{file}' is not the name of a segment.", nameof(file));
        CandidateSegmentFile candidate = CandidateSegmentFile.Open(directory, file, sequence);
        using IStorageFile segmentFile = candidate.File;
        if (candidate.Damage is { } damage)
            throw new StorageCorruptException(damage.File, damage.Offset, damage.What);
        return [.. candidate.ReadRecords().Records.Select(ToRecordInfo)];
    }

    private static WalRecordInfo ToRecordInfo(ScannedRecord record)
    {
        WalRecordHeader header = record.Header;
        return new WalRecordInfo(
            record.Offset, header.Type.ToString(), header.GroupId, header.Index, header.Tag, header.Kind, header.PayloadLength,
            header.UncompressedLength);
    }
}
