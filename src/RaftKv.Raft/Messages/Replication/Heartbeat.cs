using System.Diagnostics.CodeAnalysis;

namespace RaftKv.Raft.Messages;

/// <summary>A message without entries that maintains the leader's authority (Raft 5.2).</summary>
public sealed class Heartbeat : Message
{
    private LogIndex _commit;
    private long _round;
    private bool _quiesce;

    /// <summary>Creates a message to be filled by an object initializer.</summary>
    public Heartbeat()
        : base(MessageKind.Heartbeat)
    {
    }

    [SetsRequiredMembers]
    internal Heartbeat(RaftOptions sender)
        : base(MessageKind.Heartbeat, sender)
    {
    }

    /// <summary>The leader's commit index, capped at the last index that the recipient has acknowledged.</summary>
    public required LogIndex Commit { get => _commit; init => _commit = value; }

    /// <summary>The confirmation round to echo, or 0 if no response is needed.</summary>
    public required long Round { get => _round; init => _round = value; }

    /// <summary>Whether the group is quiescing. A recipient that has applied the whole log then stops expecting heartbeats.</summary>
    public bool Quiesce { get => _quiesce; init => _quiesce = value; }

    internal void SetBody(LogIndex commit, long round, bool quiesce) => (_commit, _round, _quiesce) = (commit, round, quiesce);
}
