using RaftKv.Watch;

namespace RaftKv;

/// <summary>What a feed reads at once: a page of the existing keys, or a batch of changes. Immutable, so feeds can share it.</summary>
internal sealed class FeedChunk
{
    // The objects and array headers of one event.
    private const int EventOverheadBytes = 160;

    // An event that is being sent also exists as UTF-16 text, in the formatter's buffer, and in the connection's.
    private const int SendingCopies = 4;

    public FeedChunk(IReadOnlyList<WatchEvent> events, long revision)
    {
        Events = events;
        Revision = revision;
        for (int index = 0; index < events.Count; index++)
        {
            long bytes = SizeOf(events[index]);
            Bytes += bytes;
            SendingBytes = Math.Max(SendingBytes, SendingCopies * bytes);
        }
    }

    public IReadOnlyList<WatchEvent> Events { get; }

    /// <summary>The revision of the page, or the last revision that the batch covers.</summary>
    public long Revision { get; }

    /// <summary>Whether this is the last page of the existing keys.</summary>
    public bool IsLastPage { get; init; }

    /// <summary>The memory of the events.</summary>
    public long Bytes { get; }

    /// <summary>The further memory that each feed needs to send the largest event.</summary>
    public long SendingBytes { get; }

    public static long SizeOf(WatchEvent change) => EventOverheadBytes + change.Key.Length + (change.Current?.Value.Length ?? 0);
}
