namespace RaftKv.Raft;

/// <summary>How a read request ended.</summary>
public enum ReadOutcome : byte
{
    /// <summary>A quorum confirmed the leader after the request was made. Serve the read once <see cref="ReadResult.Index"/> is applied.</summary>
    Confirmed = 0,

    /// <summary>The leader changed, or the request timed out. Retry the read.</summary>
    Dropped = 1,
}
