using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>Recovers the beginning of logs that were renamed because their end cannot be found. The files are only read.</summary>
internal static class SetAsideLogReader
{
    /// <summary>Opens each such log on a scratch copy. Earlier repairs may have left the files of several logs.</summary>
    /// <param name="directory">The log's directory.</param>
    /// <param name="suffix">What was appended to each segment's name. Further characters may follow it.</param>
    public static IEnumerable<WriteAheadLog> OpenAll(IStorageDirectory directory, string suffix)
    {
        foreach (var segments in ReadHeaders(directory, suffix).GroupBy(static segment => segment.Header.LogIdentity))
        {
            using OverlayDirectory copy = new(directory);
            copy.DeleteMatchingDurably(name => !segments.Any(segment => segment.Name == name));
            // Of two files for one segment, the newer has the longer name, and so replaces the other.
            foreach ((string name, WalSegmentHeader header) in segments)
            {
                // With its full length, a truncated segment ends like one whose last write was interrupted.
                using (IStorageFile file = copy.Open(name))
                    file.SetLength(Math.Max(file.Length, header.FileBytes));
                copy.Rename(name, WalSegmentHeader.FileName(header.Sequence));
            }
            if (TryOpen(copy) is { } log)
                yield return log;
        }
    }

    private static IEnumerable<(string Name, WalSegmentHeader Header)> ReadHeaders(IStorageDirectory directory, string suffix)
    {
        foreach (string name in directory.List())
        {
            if (name.Split(suffix) is not [var segmentName, _] || !WalSegmentHeader.TryParseFileName(segmentName, out long sequence))
                continue;
            using CandidateSegmentFile file = CandidateSegmentFile.Open(directory, name, sequence);
            if (file.Header.Sequence == sequence)
                yield return (name, file.Header);
        }
    }

    private static WriteAheadLog? TryOpen(OverlayDirectory copy)
    {
        try
        {
            return WriteAheadLog.OpenUnguarded(copy, WalOptions.ForScratchCopy(acceptsUnknownEnd: true));
        }
        catch (StorageCorruptException)
        {
            // Not even the beginning is left. The caller reports the log as lost in either case.
            return null;
        }
    }
}
