using YamlDotNet.Core;
using YamlDotNet.RepresentationModel;

namespace RaftKv.Cli.Settings;

/// <summary>Reads etcd's configuration file: YAML, and so JSON too. Keys that nobody knows are passed over, as etcd does.</summary>
internal static class ConfigFile
{
    private static readonly Dictionary<string, string> Prefixes = new()
    {
        ["client-transport-security"] = "",
        ["peer-transport-security"] = "peer-",
        ["socket-options"] = "socket-",
    };

    public static FlagValues Read(string path)
    {
        FlagValues values = new();
        if (Load(path) is { } settings)
        {
            foreach ((YamlNode key, YamlNode value) in settings.Children)
            {
                string name = Name(key);
                if (Prefixes.TryGetValue(name, out string? prefix) && value is YamlMappingNode group)
                {
                    foreach ((YamlNode inner, YamlNode setting) in group.Children)
                        Set(values, path, Flatten(prefix, Name(inner)), setting);
                }
                else
                {
                    Set(values, path, name, value);
                }
            }
        }
        return values;
    }

    private static YamlMappingNode? Load(string path)
    {
        string text;
        try
        {
            // Reading drops a byte-order mark. Tabs are no indentation in YAML, but people save them.
            text = File.ReadAllText(path).Replace("\t", "  ", StringComparison.Ordinal);
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            throw new SettingsException($"open {path}: no such file or directory");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new SettingsException($"open {path}: {e.Message}");
        }
        try
        {
            YamlStream yaml = [];
            yaml.Load(new StringReader(text));
            if (yaml.Documents.Count == 0)
                return null;
            return yaml.Documents[0].RootNode as YamlMappingNode
                ?? throw new SettingsException($"{path} holds no settings; write them as name: value");
        }
        catch (YamlException e)
        {
            throw new SettingsException($"{path}, line {e.Start.Line}: {e.Message}");
        }
    }

    // In a group for TLS the names lack what tells them apart on the command line.
    private static string Flatten(string prefix, string name) => (prefix, name) switch
    {
        ("peer-", "client-cert-auth") => "peer-client-cert-auth",
        ("peer-", "allowed-cn") => "peer-cert-allowed-cn",
        ("peer-", "allowed-hostname") => "peer-cert-allowed-hostname",
        ("", "allowed-hostname") => "client-cert-allowed-hostname",
        _ => prefix + name,
    };

    private static void Set(FlagValues values, string path, string name, YamlNode value)
    {
        if (!FlagTable.All.TryGetValue(name, out Flag? flag))
            return;
        string text = value is YamlSequenceNode list ? string.Join(',', list.Children.Select(Name)) : Name(value);
        if (text.Length == 0)
            return;
        // Durations are nanoseconds in the file.
        if (flag.Kind == FlagKind.Duration && GoValues.Number(text) is not null)
            text += "ns";
        if (values.Set(flag, text) is { } mistake)
            throw new SettingsException($"{path}: invalid value \"{text}\" for {name}: {mistake}");
    }

    private static string Name(YamlNode node) => (node as YamlScalarNode)?.Value ?? "";
}
