namespace RaftKv.Node;

/// <summary>What a peer's handshake says about the need for a <see cref="SplitBrainNotice"/>.</summary>
internal enum SplitBrainCheckSupport
{
    /// <summary>There has been no handshake yet.</summary>
    Unknown,

    /// <summary>The peer never responds to a query, because its transport delivers no datagrams or its release is refused.</summary>
    None,

    /// <summary>The peer responds, and has recorded the same origin as this host for every group.</summary>
    SameOrigins,

    OtherOrigins,
}
