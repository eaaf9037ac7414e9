using System.Text;
using RaftKv.Raft;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Wal;

/// <summary>Shared helpers for log tests: small segments, one-line batches, and a log's content as text.</summary>
internal static class WalWorld
{
    public const int SegmentBytes = 64 << 10;

    public static WalOptions Options => new() { SegmentBytes = SegmentBytes, Identity = 0x1234_5678_9ABC_DEF0, PreparesAhead = false };

    /// <summary>The same options, but the next segment is prepared while the current segment is in use.</summary>
    public static WalOptions Ahead => new()
    {
        SegmentBytes = SegmentBytes, Identity = 0x1234_5678_9ABC_DEF0, PreparesAhead = true, PreparesSegmentsInline = true,
    };

    public static SimulatedDisk Disk(ulong seed = 1) => new(new SplittableRandom(seed));

    public static WriteAheadLog Open(SimulatedDisk disk, bool isAhead = false) => WriteAheadLog.Open(disk.Root, isAhead ? Ahead : Options);

    public static WalBatch Entry(long group, long index, long tag, string payload) =>
        With(batch => batch.AddEntry(group, index, tag, 0, Encoding.UTF8.GetBytes(payload)));

    public static WalBatch With(Action<WalBatch> add)
    {
        WalBatch batch = new();
        add(batch);
        return batch;
    }

    /// <summary>Appends entries of 1,000 bytes to group 1, one in each batch. About 57 fill a segment.</summary>
    public static void Fill(WriteAheadLog log, int entries, long tag = 7)
    {
        for (int i = 0; i < entries; i++)
            log.Append(With(batch => batch.AddEntry(1, log.LastIndex(1) + 1, tag, 0, new byte[1000])));
    }

    public static List<WalEntry> ReadAll(WriteAheadLog log, long group)
    {
        List<WalEntry> entries = [];
        while (log.FirstIndex(group) + entries.Count <= log.LastIndex(group))
            log.Read(group, log.FirstIndex(group) + entries.Count, log.LastIndex(group), 1 << 16, entries);
        return entries;
    }

    /// <summary>Everything a log holds: per group its state and its entries as index/tag:payload.</summary>
    public static string Text(WriteAheadLog log)
    {
        StringBuilder text = new();
        foreach (long group in log.Groups)
        {
            text.Append(System.Globalization.CultureInfo.InvariantCulture, $"{group} [{Encoding.UTF8.GetString(log.State(group).Span)}]");
            foreach (WalEntry entry in ReadAll(log, group))
            {
                string payload = Encoding.UTF8.GetString(entry.Payload.Span);
                text.Append(System.Globalization.CultureInfo.InvariantCulture, $" {entry.Index}/{entry.Tag}:{payload}");
            }

            text.Append('\n');
        }

        return text.ToString();
    }
}
