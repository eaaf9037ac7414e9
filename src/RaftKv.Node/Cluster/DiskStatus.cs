namespace RaftKv.Node;

/// <summary>How a member's disk has done lately.</summary>
public sealed class DiskStatus
{
    internal DiskStatus()
    {
    }

    /// <summary>How many flushes of the log <see cref="MedianFlushTime"/> is taken from: the last 64 of ten minutes.</summary>
    public int Flushes { get; internal init; }

    /// <summary>Half of those took at least this long, with their writes; zero without any.</summary>
    public TimeSpan MedianFlushTime { get; internal init; }

    /// <summary>Whether the disk has so little space that writes wait or are refused.</summary>
    public bool IsShortOfSpace { get; internal init; }
}
