namespace RaftKv.Cli.Settings;

/// <summary>What was set, by command line, environment or file, and the defaults for the rest.</summary>
internal sealed class FlagValues
{
    private readonly Dictionary<string, string> _set = [];

    /// <summary>The configuration file; null when the values come from the command line and the environment.</summary>
    public string? File { get; init; }

    /// <summary>Variables and keys of the file that were passed over, with the reason.</summary>
    public List<(string Name, string Reason)> PassedOver { get; } = [];

    /// <summary>Keys of the file whose value is YAML's null, with the way in which it was written.</summary>
    public Dictionary<string, string> Nulls { get; } = [];

    public bool IsSet(string name) => _set.ContainsKey(FlagTable.All[name].Name);

    public string Text(string name) => _set.TryGetValue(FlagTable.All[name].Name, out string? value) ? value : FlagTable.All[name].Default;

    public bool Switch(string name) => GoValues.Switch(Text(name)) ?? false;

    public long Number(string name) => GoValues.Number(Text(name)) ?? 0;

    public TimeSpan Duration(string name) => GoValues.Duration(Text(name)) ?? TimeSpan.Zero;

    public string? Path(string name) => Text(name) is { Length: > 0 } path ? path : null;

    public string[] List(string name) => Text(name).Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);

    /// <summary>A list of what is allowed; empty when everything is.</summary>
    public string[] Allowed(string name) => List(name).Contains("*") ? [] : List(name);

    public string[] Urls(string name) => UrlList.Split(Text(name));

    /// <summary>Sets a flag.</summary>
    /// <returns>What is wrong with the value, in etcd's words; null when nothing is.</returns>
    public string? Set(Flag flag, string value)
    {
        string? mistake = flag.Kind switch
        {
            FlagKind.Switch when GoValues.Switch(value) is null => "parse error; write true or false",
            FlagKind.Number when GoValues.Number(value) is null => "parse error; write a whole number without a unit",
            FlagKind.Duration when GoValues.Duration(value) is null => "parse error; write a duration such as 500ms, 30s or 24h",
            FlagKind.Choice when !flag.Choices.Contains(value) => $"invalid value; write {string.Join(" or ", flag.Choices)}",
            FlagKind.Urls => UrlList.Mistake(value),
            _ => null,
        };
        if (mistake is null)
            _set[flag.Name] = value;
        return mistake;
    }
}
