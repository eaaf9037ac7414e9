using RaftKv.Raft.Membership;

namespace RaftKv.Raft;

/// <summary>The state that a member reads from its disk at startup. A new member provides only its initial configuration.</summary>
/// <remarks>The core cannot detect an omitted configuration. <see cref="RaftCore.Create"/> derives this state from the stored entries.</remarks>
public sealed class RaftRestore
{
    /// <summary>The last durable hard state; default for a fresh member.</summary>
    public HardState HardState { get; init; }

    /// <summary>The position before the first entry of the log; zero while nothing was compacted.</summary>
    public LogPosition Base { get; init; }

    /// <summary>The configuration as of <see cref="Base"/>.</summary>
    public required Configuration Configuration { get; init; }

    /// <summary>The first position of each term after <see cref="Base"/>, in ascending order. Empty if the log is empty.</summary>
    public IReadOnlyList<LogPosition> TermRuns { get; init; } = [];

    /// <summary>The last entry of the log; the base's index when the log is empty.</summary>
    public LogIndex Last { get; init; }

    /// <summary>The last index that the state machine has applied. Entries up to this index are not delivered again.</summary>
    public LogIndex Applied { get; init; }

    /// <summary>The configurations of entries after <see cref="Base"/>, ascending by index.</summary>
    public IReadOnlyList<ConfigurationEntry> Configurations { get; init; } = [];

    /// <summary>Returns the configuration that was in effect at an index. Pass <see cref="Last"/> for the current configuration.</summary>
    /// <param name="index">An entry of the log, or its base.</param>
    public Configuration ConfigurationAt(LogIndex index)
    {
        Configuration current = Configuration;
        foreach (ConfigurationEntry entry in Configurations)
        {
            if (entry.Index <= index)
                current = entry.Configuration;
        }
        return current;
    }
}
