namespace RaftKv.Node.Start;

/// <summary>What speaks against creating a member in a directory without an identity.</summary>
/// <param name="NamesMembers">A setting lists, finds or joins members.</param>
/// <param name="Voters">The setting <c>Voters</c>.</param>
/// <param name="ExpectsMembers">The store is on disk, and a list of members is blank.</param>
/// <param name="MayBeMisplaced">The setting for the directory is blank.</param>
internal sealed record NewDirectoryFacts(bool NamesMembers, int Voters, bool ExpectsMembers, bool MayBeMisplaced);
