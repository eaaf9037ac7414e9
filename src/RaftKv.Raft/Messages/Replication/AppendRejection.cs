namespace RaftKv.Raft.Messages;

/// <summary>Rejects an append, because the follower's log does not contain the entry that precedes the new entries (Raft 5.3).</summary>
internal sealed class AppendRejection() : Message(MessageKind.AppendRejection)
{
    /// <summary>The previous index of the rejected request.</summary>
    public required LogIndex Previous { get; init; }

    /// <summary>The follower's last entry that could match the leader's log. It lets the leader skip whole terms in one step.</summary>
    public required LogPosition Hint { get; init; }
}
