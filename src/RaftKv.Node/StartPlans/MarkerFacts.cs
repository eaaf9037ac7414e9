namespace RaftKv.Node.Start;

/// <summary>What the empty files in a data directory say about one group.</summary>
/// <param name="WasRestored">The file <c>restored</c> exists.</param>
/// <param name="IsSecondCluster">The file <c>second-cluster</c> exists.</param>
/// <param name="HasInitialState">The file <c>initial-state-G</c> exists, and the log still begins at entry 1.</param>
/// <param name="HasReceivedFirstList">The file <c>joined-empty-G</c> exists.</param>
/// <param name="HasLedAlone">The file <c>led-alone-G-I</c> exists for the group's current identity and disk.</param>
/// <param name="IsSecondLeader">The file <c>second-leader-G-I</c> exists for the group's current identity and disk.</param>
/// <param name="WasRefusedForOrigin">The file <c>other-origin-G-I</c> exists for the current disk.</param>
internal sealed record MarkerFacts(
    bool WasRestored, bool IsSecondCluster, bool HasInitialState, bool HasReceivedFirstList, bool HasLedAlone, bool IsSecondLeader,
    bool WasRefusedForOrigin);
