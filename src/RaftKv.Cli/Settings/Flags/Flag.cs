namespace RaftKv.Cli.Settings;

/// <summary>One flag of the server.</summary>
/// <param name="Name">Its name without dashes.</param>
/// <param name="Kind">What its value must be.</param>
/// <param name="Default">Its value when nobody gives one.</param>
/// <param name="Help">What it does, for <c>--help</c>; empty for one that is accepted and has no effect here.</param>
/// <param name="Choices">The words that a choice allows.</param>
internal sealed record Flag(string Name, FlagKind Kind, string Default, string Help = "", params string[] Choices)
{
    /// <summary>The environment variable that sets it.</summary>
    public string Variable => "ETCD_" + Name.ToUpperInvariant().Replace('-', '_');
}
