using System.Globalization;
using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace RaftKv.Cli.Settings;

/// <summary>
/// Reads etcd's configuration file, which is YAML 1.1 or JSON. As in etcd, keys are case-insensitive, the last duplicate wins, and unknown keys are
/// skipped. An unknown key in a security section is an error.
/// </summary>
internal sealed class ConfigFileReader
{
    private const int NestingDepthMax = 32;

    private const string SecuritySectionKeys =
        "cert-file, key-file, client-cert-file, client-key-file, client-cert-auth, trusted-ca-file, auto-tls, allowed-cn, allowed-hostname, crl-file";

    // The file's sections, each with the prefix that turns its keys into flag names.
    private static readonly Dictionary<string, string> FlagPrefixBySection = new()
    {
        [MisspelledSettingDetector.ClientSecuritySection] = "",
        [MisspelledSettingDetector.PeerSecuritySection] = "peer-",
        ["socket-options"] = "socket-",
        ["discovery-config"] = "discovery-",
        ["discovery-client"] = "discovery-",
        ["discovery-secure"] = "discovery-",
        ["discovery-auth"] = "discovery-",
    };

    private static readonly Dictionary<string, string> FlagAliases = new()
    {
        ["peer-allowed-cn"] = "peer-cert-allowed-cn",
        ["peer-allowed-hostname"] = "peer-cert-allowed-hostname",
        ["allowed-cn"] = "client-cert-allowed-cn",
        ["crl-file"] = "client-crl-file",
        ["allowed-hostname"] = "client-cert-allowed-hostname",
        ["experimental-snapshot-catch-up-entries"] = "snapshot-catchup-entries",
    };

    private readonly string _path;
    private readonly FlagValues _flags;

    // A value is a Scalar, a list of values, or a dictionary of them.
    private readonly Dictionary<AnchorName, object> _valuesByYamlAnchor = [];

    private ConfigFileReader(string path) => (_path, _flags) = (path, new FlagValues { ConfigFilePath = path });

    /// <exception cref="SettingsException">The file cannot be read, or a value has the wrong type.</exception>
    public static FlagValues Read(string path)
    {
        ConfigFileReader reader = new(path);
        reader.ApplyToFlags(section: null, reader.LoadFirstDocument());
        return reader._flags;
    }

    private Dictionary<string, object> LoadFirstDocument()
    {
        try
        {
            // ReadAllText drops a byte-order mark. YAML forbids indenting with tabs, but real files contain them.
            Parser parser = new(new StringReader(File.ReadAllText(_path).Replace("\t", "  ", StringComparison.Ordinal)));
            parser.Consume<StreamStart>();
            Dictionary<string, object>? settings = null;
            while (parser.TryConsume<DocumentStart>(out _))
            {
                object document = ParseNode(parser, 0);
                parser.Consume<DocumentEnd>();
                if (document is Scalar scalar && IsNull(scalar))
                    continue;
                foreach (string key in settings is not null && document is Dictionary<string, object> laterDocument
                    ? [.. laterDocument.Keys]
                    : Array.Empty<string>())
                    _flags.IgnoredSettings.Add((key, "only the file's first document is used"));
                settings ??= document as Dictionary<string, object>
                    ?? throw new SettingsException($"{_path} holds no settings; write them as name: value");
            }
            return settings ?? [];
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            throw new SettingsException($"open {_path}: no such file or directory");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new SettingsException($"open {_path}: {e.Message}");
        }
        catch (YamlException e)
        {
            throw new SettingsException($"{_path}, line {e.Start.Line}: {e.Message}");
        }
        catch (InvalidOperationException)
        {
            // YamlDotNet's scanner throws this for an unclosed bracket.
            throw new SettingsException($"{_path} is not valid YAML or JSON; look for a bracket that is not closed");
        }
    }

    // Parses by hand, because YamlDotNet's document model rejects duplicate keys and does not support merge keys.
    private object ParseNode(IParser parser, int depth)
    {
        if (parser.TryConsume<AnchorAlias>(out AnchorAlias? alias))
            return _valuesByYamlAnchor.GetValueOrDefault(alias.Value)
                ?? throw new YamlException(alias.Start, alias.End, $"unknown anchor {alias.Value}");
        NodeEvent startEvent = parser.Consume<NodeEvent>();
        if (depth > NestingDepthMax)
            throw new YamlException(startEvent.Start, startEvent.End, "the file is nested too deeply");
        object value = startEvent switch
        {
            SequenceStart => ParseList(parser, depth + 1),
            MappingStart => ParseMapping(parser, depth + 1),
            _ => startEvent,
        };
        if (!startEvent.Anchor.IsEmpty)
            _valuesByYamlAnchor[startEvent.Anchor] = value;
        return value;
    }

    private List<object> ParseList(IParser parser, int depth)
    {
        List<object> items = [];
        while (!parser.TryConsume<SequenceEnd>(out _))
            items.Add(ParseNode(parser, depth));
        return items;
    }

    private Dictionary<string, object> ParseMapping(IParser parser, int depth)
    {
        Dictionary<string, object> settings = [];
        HashSet<string> inheritedKeys = [];
        while (!parser.TryConsume<MappingEnd>(out _))
        {
            Mark position = parser.Current!.Start;
            string key = (ParseNode(parser, depth) as Scalar)?.Value.Trim().ToLowerInvariant()
                ?? throw new YamlException(position, position, "a key is not text; does the file contain an unexpanded {{ }} template?");
            object value = ParseNode(parser, depth);
            if (IsSecuritySection(key) && settings.GetValueOrDefault(key) is Dictionary<string, object> && !inheritedKeys.Remove(key))
                throw new YamlException(position, position, $"{key} appears twice, so its first value would be ignored; merge them");
            if (key != "<<")
                settings[key] = value;
            foreach (Dictionary<string, object> mergedMapping in (key == "<<" ? value as List<object> ?? [value] : [])
                .OfType<Dictionary<string, object>>())
            {
                inheritedKeys.UnionWith(mergedMapping.Keys.Where(name => settings.TryAdd(name, mergedMapping[name])));
            }
        }
        return settings;
    }

    private static bool IsSecuritySection(string? section) =>
        section is MisspelledSettingDetector.ClientSecuritySection or MisspelledSettingDetector.PeerSecuritySection;

    private void ApplyToFlags(string? section, Dictionary<string, object> settings)
    {
        string prefix = section is null ? "" : FlagPrefixBySection[section];
        foreach ((string key, object value) in settings)
        {
            // Old etcd sample files repeat the prefix inside the peer section, as in peer-client-cert-auth.
            string fullName = section == MisspelledSettingDetector.PeerSecuritySection && key.StartsWith(prefix, StringComparison.Ordinal)
                ? key
                : prefix + key;
            string name = FlagAliases.GetValueOrDefault(fullName, fullName);
            if (value is Scalar scalar && IsNull(scalar))
            {
                if (scalar.Value.Length > 0)
                    _flags.YamlNullLiteralsByFlag[name] = scalar.Value;
            }
            else if (FlagPrefixBySection.ContainsKey(name))
            {
                ApplyToFlags(
                    name,
                    value as Dictionary<string, object>
                        ?? throw new SettingsException($"{_path}: {key} must contain nested settings of the form name: value"));
            }
            else if (FlagTable.FlagsByName.TryGetValue(name, out FlagDefinition? flag))
            {
                // etcd ignored keys with a repeated prefix, so such a key must not override the same key without the prefix.
                if (section != MisspelledSettingDetector.PeerSecuritySection || fullName != key || !settings.ContainsKey(key[prefix.Length..]))
                    ApplyToFlags(flag, name, value);
            }
            else if (IsSecuritySection(section) && value is not Scalar { Value: "" })
            {
                throw new SettingsException($"{_path}: {section} has the unrecognized key {key}; its keys are {SecuritySectionKeys}");
            }
            else
            {
                _flags.IgnoredSettings.Add((name, "unrecognized key of the configuration file"));
            }
        }
    }

    private void ApplyToFlags(FlagDefinition flag, string name, object value)
    {
        List<object> items = value as List<object> ?? [value];
        if (!items.TrueForAll(item => item is Scalar))
        {
            if (FlagTable.IgnoredFlags.Contains(flag))
                return;
            throw new SettingsException($"{_path}: {name} takes a value, not nested settings; put the value in quotes");
        }
        // Reject an empty entry, or one with a comma. The entries are joined with commas, so it would allow more names than the file lists, or all
        // names.
        if (name.Contains("allowed-", StringComparison.Ordinal) && value is List<object>
            && items.Cast<Scalar>().Any(item => IsNull(item) || item.Value.Length == 0 || item.Value.Contains(',', StringComparison.Ordinal)))
        {
            throw new SettingsException($"{_path}: {name} has an entry that is empty or contains a comma; write one name in each entry");
        }
        string text = string.Join(',', items.Cast<Scalar>().Where(item => !IsNull(item)).Select(item => ToFlagValue(flag, item.Value)));
        // An empty value means the default, except for initial-cluster. An empty initial-cluster is a template error, and must not create a
        // one-member cluster.
        if (text.Length == 0 && name != "initial-cluster")
            return;
        if (_flags.SetOrGetError(flag, text) is { } error)
            throw new SettingsException($"{_path}: invalid value \"{UrlRedactor.RedactAllUrls(text)}\" for {name}: {error}");
    }

    private static bool IsNull(Scalar value) => value is { Style: ScalarStyle.Plain, Value: "" or "~" or "null" or "Null" or "NULL" };

    // Converts a value to command-line syntax. In the file, a duration without a unit is in nanoseconds.
    private static string ToFlagValue(FlagDefinition flag, string text) => (flag.Kind, text.ToUpperInvariant()) switch
    {
        (FlagKind.Switch, "Y" or "YES" or "ON") => "true",
        (FlagKind.Switch, "N" or "NO" or "OFF") => "false",
        (FlagKind.Number, _) => NormalizeInteger(text) ?? text,
        (FlagKind.Duration, _) when NormalizeInteger(text) is { } nanoseconds => nanoseconds + "ns",
        _ => text,
    };

    // Accepts floating-point notation for an integer, because templates write large numbers as 8.589934592e+09.
    private static string? NormalizeInteger(string text) => GoFlagParser.ParseInteger(text)?.ToString(CultureInfo.InvariantCulture)
        ?? (decimal.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out decimal number) && decimal.IsInteger(number)
            ? number.ToString("0", CultureInfo.InvariantCulture)
            : null);
}
