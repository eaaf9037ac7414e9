namespace RaftKv.Raft;

/// <summary>A leader's view of one peer.</summary>
/// <param name="Peer">The peer.</param>
/// <param name="State">The replication state.</param>
/// <param name="Match">The last entry known to be durable there.</param>
/// <param name="Next">The next entry to send.</param>
/// <param name="InflightMessages">The number of unacknowledged append messages.</param>
/// <param name="InflightBytes">Their entry bytes.</param>
/// <param name="Active">Whether the peer has responded since the last quorum check.</param>
/// <param name="Formats">The formats that the peer supports, or null until it has reported them.</param>
public readonly record struct PeerStatus(
    NodeId Peer, PeerState State, LogIndex Match, LogIndex Next, int InflightMessages, long InflightBytes, bool Active,
    LogFormatRange? Formats)
{
    /// <summary>
    /// Whether the peer has responded, with its recorded disk identity, since this leader was elected or the group resumed from quiescence.
    /// </summary>
    public bool HasAnswered { get; init; }

    /// <summary>The ticks since the peer's last response. If there was none, the ticks since the leader began to wait for one.</summary>
    public long SilentTicks { get; init; }
}
