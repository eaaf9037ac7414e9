namespace RaftKv.Node.Start;

/// <summary>What a group whose log is damaged can fall back on.</summary>
/// <param name="IsExtentKnown">Whether only known entries are lost. Otherwise the term, the vote or the last entries may be lost too.</param>
/// <param name="CheckpointHasEntries">Whether the state machine's checkpoint includes all the entries that are known to be lost.</param>
/// <param name="AcceptsEntries">Whether lost entries can be written back. A custom log store does not allow that.</param>
/// <param name="IsSoleMember">Whether the group has no other member.</param>
/// <param name="OthersHaveQuorum">Whether the other voters are a quorum. True if the members are unknown.</param>
internal sealed record LogDamageFacts(bool IsExtentKnown, bool CheckpointHasEntries, bool AcceptsEntries, bool IsSoleMember, bool OthersHaveQuorum);
