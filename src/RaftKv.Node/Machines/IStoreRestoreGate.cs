namespace RaftKv.Node;

/// <summary>What the node must hold back while the store is restored from a backup.</summary>
internal interface IStoreRestoreGate
{
    /// <summary>Why the state must not be served while it holds only a part of a backup. Null for any other state. It must not block.</summary>
    string? PartialRestoreReason { get; }

    /// <summary>Whether the leader may append a command from another member, which may not know of a restore yet. It must not block.</summary>
    bool AdmitsForwardedCommand(ReadOnlyMemory<byte> command);
}
