using System.Diagnostics.CodeAnalysis;

namespace RaftKv.Raft.Messages;

/// <summary>A message without entries that maintains the leader's authority (Raft 5.2).</summary>
internal sealed class Heartbeat : Message
{
    private LogIndex _commitIndex;
    private long _round;
    private bool _shouldQuiesce;

    /// <summary>Creates a message to be filled by an object initializer.</summary>
    public Heartbeat()
        : base(MessageKind.Heartbeat)
    {
    }

    [SetsRequiredMembers]
    internal Heartbeat(in MessageHeader header)
        : base(MessageKind.Heartbeat, header)
    {
    }

    /// <summary>The leader's commit index, capped at the last index that the recipient has acknowledged.</summary>
    public required LogIndex Commit { get => _commitIndex; init => _commitIndex = value; }

    /// <summary>The confirmation round to echo, or 0 if no response is needed.</summary>
    public required long Round { get => _round; init => _round = value; }

    /// <summary>Whether the group is quiescing. A recipient that has applied the whole log then stops expecting heartbeats.</summary>
    public bool Quiesce { get => _shouldQuiesce; init => _shouldQuiesce = value; }

    internal void SetBody(LogIndex commitIndex, long round, bool quiesce) => (_commitIndex, _round, _shouldQuiesce) = (commitIndex, round, quiesce);
}
