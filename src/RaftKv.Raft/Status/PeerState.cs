namespace RaftKv.Raft;

/// <summary>How a leader replicates to one peer.</summary>
public enum PeerState : byte
{
    /// <summary>The leader searches for the last matching entry, one message at a time.</summary>
    Probe = 0,

    /// <summary>The leader streams entries, up to a limit of unacknowledged messages.</summary>
    Replicate = 1,

    /// <summary>Waiting for a snapshot to be installed.</summary>
    Snapshot = 2,
}
