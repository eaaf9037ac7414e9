namespace RaftKv.Node;

/// <summary>The recent performance of a member's disk.</summary>
public sealed class DiskStatus
{
    internal DiskStatus()
    {
    }

    /// <summary>The number of log flushes used to compute <see cref="MedianFlushTime"/>: at most the last 64, within ten minutes.</summary>
    public int Flushes { get; internal init; }

    /// <summary>The median duration of those flushes, including their writes. Zero if there were none.</summary>
    public TimeSpan MedianFlushTime { get; internal init; }

    /// <summary>Whether disk space is so low that writes wait or are rejected.</summary>
    public bool IsShortOfSpace { get; internal init; }

    /// <summary>Whether a write to the log is waiting for disk space.</summary>
    internal bool IsLogFull { get; init; }
}
