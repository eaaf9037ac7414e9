namespace RaftKv.Node.Discovery;

/// <summary>What a line of a <see cref="PeerFinder"/> in the log is about.</summary>
internal enum DiscoveryEvent
{
    /// <summary>It binds itself, founds, asks to join, or as the leader adds or moves a member.</summary>
    Decided,

    /// <summary>It has no leader, and says what it waits for.</summary>
    Waits,
}
