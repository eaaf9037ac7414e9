using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>What a driver needs from its directory and its host to detect a split brain.</summary>
/// <remarks>No call waits. A record is durable before the group's next write to the log.</remarks>
internal interface ISplitBrainRecords
{
    GroupOrigin Origin { get; set; }

    /// <summary>Whether the group began with files at position zero, so that an empty log does not mean an empty member.</summary>
    bool HasInitialState { get; }

    /// <summary>Whether <see cref="RefuseForOrigin"/> was ever called for this disk.</summary>
    bool WasRefusedForOrigin { get; }

    /// <summary>If the list of members may be outdated, the first entry at which a peer's other voters would prove that. Otherwise null.</summary>
    LogIndex? QuestionedSince { get; }

    /// <summary>The refusal that stands unless the list turns out to be outdated, or null.</summary>
    RaftKvException? PendingRefusal { get; }

    /// <summary>Whether a <see cref="Discovery.RestoredMemberGuard"/> still keeps the member from serving.</summary>
    bool AwaitsDiscovery { get; }

    /// <summary>Whether a peer has proved that the list in the damaged log is outdated.</summary>
    bool IsListOutdated { get; }

    /// <summary>Whether the member has led alone after a restart, so that its log and state may have writes that the cluster lacks.</summary>
    bool HasLedAlone { get; set; }

    SplitBrainCheckSupport SupportOf(NodeId peer);

    /// <summary>Whether a peer refuses connections, or a group of this host has waited for it in vain.</summary>
    bool IsAbsent(NodeId peer);

    void SetAbsent(NodeId peer, bool isAbsent);

    /// <summary>Makes the next driver repair the log without relying on its list. <see cref="Inputs.ListOutdatedInput"/> follows.</summary>
    void MarkListOutdated();

    void ReportSecondLeader(NodeId member);

    /// <summary>Prevents further starts. The <see cref="Inputs.FaultInput"/> that stops the member follows.</summary>
    void RefuseAsSecondLeader();

    /// <summary>Records the refusal. The <see cref="Inputs.FaultInput"/> that stops the member follows.</summary>
    void RefuseForOrigin(NodeId leader, GroupOrigin leaderOrigin);
}
