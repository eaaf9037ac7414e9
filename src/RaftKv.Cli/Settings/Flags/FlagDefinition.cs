namespace RaftKv.Cli.Settings;

/// <summary>One flag of the server.</summary>
/// <param name="Name">Its name without dashes.</param>
/// <param name="Kind">The type of its value.</param>
/// <param name="Default">Its default value.</param>
/// <param name="Help">Its <c>--help</c> text, or the reason why it has no effect.</param>
/// <param name="Choices">The allowed values of a choice.</param>
internal sealed record FlagDefinition(string Name, FlagKind Kind, string Default, string Help = "", params string[] Choices)
{
    /// <summary>Whether etcd 3.5 has the flag with the prefix <c>experimental-</c>. Both names set the same value.</summary>
    public bool HasExperimentalAlias { get; init; }

    /// <summary>The names that set it.</summary>
    public string[] NameAndAliases => HasExperimentalAlias ? [Name, "experimental-" + Name] : [Name];

    /// <summary>The environment variable for a flag's name.</summary>
    public static string ToEnvironmentVariableName(string name) => "ETCD_" + name.ToUpperInvariant().Replace('-', '_');
}
