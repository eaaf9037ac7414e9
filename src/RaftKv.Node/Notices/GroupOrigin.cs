using System.Globalization;
using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>The initial state that a group's log continues. Log positions are comparable only between members of one origin.</summary>
/// <param name="Name">The form in file names and on the wire.</param>
internal sealed record GroupOrigin(string Name)
{
    private const int NameLengthMax = 100;

    /// <summary>The origin of a directory of an earlier release. It matches every origin.</summary>
    public static GroupOrigin Unknown { get; } = new("");

    public static GroupOrigin Empty { get; } = new("empty");

    /// <summary>Another system's log, which each member may continue from a different position.</summary>
    public static GroupOrigin Takeover { get; } = new("takeover");

    /// <summary>Whether the name can be part of a file name.</summary>
    public bool IsValid => Name.Length <= NameLengthMax && Name.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter == '_');

    private bool IsState => Name.StartsWith("state_", StringComparison.Ordinal);

    /// <param name="position">The last entry that the state includes.</param>
    /// <param name="revision">The revision of a key-value store, or null.</param>
    public static GroupOrigin OfState(LogPosition position, long? revision) =>
        new(string.Create(CultureInfo.InvariantCulture, $"state_{position.Term.Value}_{position.Index.Value}_{revision}").TrimEnd('_'));

    /// <summary>A takeover of a snapshot that has just been restored. It matches <see cref="Takeover"/>, but no other revision.</summary>
    public static GroupOrigin OfRestoredTakeover(long revision) => new(string.Create(CultureInfo.InvariantCulture, $"{Takeover.Name}_{revision}"));

    public bool Matches(GroupOrigin other) => this == other || Includes(other) || other.Includes(this);

    /// <summary>Whether one origin continues another system's log, and the other is a placed state.</summary>
    public bool DiffersInFollows(GroupOrigin other) => (this == Takeover && other.IsState) || (other == Takeover && IsState);

    public override string ToString() => Name.Split('_') switch
    {
        ["empty"] => "an empty state",
        ["takeover"] => "a takeover of another system's log",
        ["takeover", var revision] => $"a server's snapshot restored with revision {revision}",
        ["state", var term, var index] => $"a state restored at entry {term}/{index}",
        ["state", var term, var index, var revision] => $"a store restored at entry {term}/{index} with revision {revision}",
        _ => $"the origin '{Name}'",
    };

    // A store whose files the application has placed itself has no recorded revision.
    private bool Includes(GroupOrigin other) => this == Unknown || other.Name.StartsWith(Name + "_", StringComparison.Ordinal);
}
