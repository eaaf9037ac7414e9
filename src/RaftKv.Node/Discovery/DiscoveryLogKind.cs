namespace RaftKv.Node.Discovery;

/// <summary>The kind of a <see cref="PeerFinder"/> log message.</summary>
internal enum DiscoveryLogKind
{
    /// <summary>The node binds itself to a proposal, bootstraps, asks to join, or as the leader adds or moves a member.</summary>
    Decision,

    /// <summary>The node has no leader, and reports what it is waiting for.</summary>
    WaitReason,

    /// <summary>Like <see cref="WaitReason"/>, but the wait has lasted longer than the other replicas should take to start.</summary>
    LastingWaitReason,
}
