namespace RaftKv.Cli.Settings;

/// <summary>The flag values from the command line, the environment or the file, with defaults for the rest.</summary>
internal sealed class FlagValues
{
    private readonly Dictionary<string, string> _values = [];

    /// <summary>The configuration file; null when the values come from the command line and the environment.</summary>
    public string? File { get; init; }

    /// <summary>The variables and file keys that were ignored, each with the reason.</summary>
    public List<(string Name, string Reason)> Ignored { get; } = [];

    /// <summary>The file's keys whose value is YAML's null, each with the spelling that was used.</summary>
    public Dictionary<string, string> Nulls { get; } = [];

    /// <exception cref="SettingsException">The text is not a valid time.</exception>
    public static DateTimeOffset? Time(string flag, string? text) =>
        text is null ? null
        : TimestampText.Parse(text)
            ?? throw new SettingsException($"{flag} is \"{SecretText.Redact(text)}\", but must be {TimestampText.ExpectedFormat}");

    public bool IsSet(string name) => _values.ContainsKey(FlagTable.All[name].Name);

    public string Text(string name) => _values.TryGetValue(FlagTable.All[name].Name, out string? value) ? value : FlagTable.All[name].Default;

    public bool Switch(string name) => GoValues.Switch(Text(name)) ?? false;

    public long Number(string name) => GoValues.Number(Text(name)) ?? 0;

    public TimeSpan Duration(string name) => GoValues.Duration(Text(name)) ?? TimeSpan.Zero;

    public string? Path(string name) => Text(name) is { Length: > 0 } path ? path : null;

    public string[] List(string name) => Text(name).Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);

    /// <summary>Reads an allow list. An empty result means that everything is allowed.</summary>
    public string[] AllowList(string name) => List(name).Contains("*") ? [] : List(name);

    public string[] Urls(string name) => UrlList.Split(Text(name));

    /// <summary>Sets a flag.</summary>
    /// <returns>The error message in etcd's wording, or null if the value is valid.</returns>
    public string? Set(Flag flag, string value)
    {
        string? error = flag.Kind switch
        {
            FlagKind.Switch when GoValues.Switch(value) is null => "parse error; write true or false",
            FlagKind.Number when GoValues.Number(value) is null => "parse error; write a whole number without a unit",
            FlagKind.Duration when GoValues.Duration(value) is null => "parse error; write a duration such as 500ms, 30s or 24h",
            FlagKind.Choice when !flag.Choices.Contains(value) => $"invalid value; write {string.Join(" or ", flag.Choices)}",
            FlagKind.Urls => UrlList.Validate(value) is { } urlError ? UrlText.Redact(urlError) : null,
            _ => null,
        };
        if (error is null)
            _values[flag.Name] = value;
        return error;
    }
}
