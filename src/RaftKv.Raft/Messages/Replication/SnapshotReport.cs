namespace RaftKv.Raft.Messages;

/// <summary>Reports the progress of a snapshot transfer to the leader. An <see cref="AppendResponse"/> reports its completion.</summary>
internal sealed class SnapshotReport() : Message(MessageKind.SnapshotReport)
{
    /// <summary>Whether the transfer failed. The leader may then offer the snapshot again.</summary>
    public required bool Failed { get; init; }

    /// <summary>Bytes that have arrived so far, those of earlier attempts included.</summary>
    public required long ReceivedBytes { get; init; }
}
