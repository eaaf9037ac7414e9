namespace RaftKv.Raft.Membership;

/// <summary>A configuration and the log entry that carries it.</summary>
/// <param name="Index">The entry's index, or the log's base index for the configuration at the base.</param>
/// <param name="Configuration">The configuration that takes effect there.</param>
public readonly record struct ConfigurationEntry(LogIndex Index, Configuration Configuration);
