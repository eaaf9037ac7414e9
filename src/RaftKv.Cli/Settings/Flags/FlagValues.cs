namespace RaftKv.Cli.Settings;

/// <summary>The flag values from the command line, the environment or the file, with defaults for the rest.</summary>
internal sealed class FlagValues
{
    private readonly Dictionary<string, string> _values = [];

    /// <summary>The configuration file; null when the values come from the command line and the environment.</summary>
    public string? ConfigFilePath { get; init; }

    /// <summary>The variables and file keys that were ignored, each with the reason.</summary>
    public List<(string Name, string Reason)> IgnoredSettings { get; } = [];

    /// <summary>The file's keys whose value is YAML's null, each with the spelling that was used.</summary>
    public Dictionary<string, string> YamlNullLiteralsByFlag { get; } = [];

    /// <exception cref="SettingsException">The text is not a valid time.</exception>
    public static DateTimeOffset? ParseTimestamp(string flag, string? text) =>
        text is null ? null
        : TimestampParser.Parse(text)
            ?? throw new SettingsException($"{flag} is \"{SecretRedactor.Redact(text)}\", but must be {TimestampParser.ExpectedFormat}");

    public bool IsSet(string name) => _values.ContainsKey(FlagTable.FlagsByName[name].Name);

    public string GetText(string name) =>
        _values.TryGetValue(FlagTable.FlagsByName[name].Name, out string? value) ? value : FlagTable.FlagsByName[name].Default;

    public bool GetBool(string name) => GoFlagParser.ParseBool(GetText(name)) ?? false;

    public long GetNumber(string name) => GoFlagParser.ParseInteger(GetText(name)) ?? 0;

    public TimeSpan GetDuration(string name) => GoFlagParser.ParseDuration(GetText(name)) ?? TimeSpan.Zero;

    public string? GetTextOrNull(string name) => GetText(name) is { Length: > 0 } text ? text : null;

    public string[] GetList(string name) => GetText(name).Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);

    /// <summary>Reads a list that allows everything if it is empty.</summary>
    /// <exception cref="SettingsException">It has only blank names, as unset variables leave them in <c>--flag=$FIRST,$SECOND</c>.</exception>
    public string[] GetAllowList(string name) => GetList(name) is var names && (names.Length > 0 || GetText(name).Length == 0)
        ? names
        : throw new SettingsException($"--{name} has only blank names, which would allow every name; list the names, or remove the flag");

    public string[] GetUrls(string name) => EtcdUrlParser.SplitIntoSortedUrls(GetText(name));

    /// <summary>Sets a flag.</summary>
    /// <returns>The error message in etcd's wording, or null if the value is valid.</returns>
    public string? SetOrGetError(FlagDefinition flag, string value)
    {
        string? error = flag.Kind switch
        {
            FlagKind.Switch when GoFlagParser.ParseBool(value) is null => "parse error; write true or false",
            FlagKind.Number when GoFlagParser.ParseInteger(value) is null => "parse error; write a whole number without a unit",
            FlagKind.Duration when GoFlagParser.ParseDuration(value) is null => "parse error; write a duration such as 500ms, 30s or 24h",
            FlagKind.Choice when !flag.Choices.Contains(value) => $"invalid value; write {string.Join(" or ", flag.Choices)}",
            FlagKind.Urls => EtcdUrlParser.FindUrlListError(value) is { } urlError ? UrlRedactor.RedactAllUrls(urlError) : null,
            _ => null,
        };
        if (error is null)
            _values[flag.Name] = value;
        return error;
    }
}
