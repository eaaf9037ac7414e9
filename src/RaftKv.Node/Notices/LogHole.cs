using RaftKv.Raft;

namespace RaftKv.Node.Persistence;

/// <summary>A range of entries in the middle of a log that was lost to damage.</summary>
/// <param name="First">The first missing index.</param>
/// <param name="Last">The last missing index.</param>
/// <param name="Anchor">
/// A known position of this log, at the last missing entry or right after it. Any log that contains this position has exactly the missing entries
/// (Raft 5.3, Log Matching).
/// </param>
internal readonly record struct LogHole(LogIndex First, LogIndex Last, LogPosition Anchor)
{
    /// <summary>Describes the range.</summary>
    public override string ToString() => First == Last ? $"entry {First}" : $"entries {First} to {Last}";
}
