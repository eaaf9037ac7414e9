using System.Collections;

namespace RaftKv.Cli.Settings;

/// <summary>Reads settings as etcd does: a file alone, or else the command line and the environment.</summary>
internal static class SettingsReader
{
    /// <exception cref="UsageException">The command line cannot be read.</exception>
    /// <exception cref="SettingsException">The environment or the file cannot be used.</exception>
    public static FlagValues Read(string[] args, IDictionary environment)
    {
        FlagValues values = new();
        string[] stray = ReadCommandLine(args, values);
        if (stray.Length > 0)
            throw new SettingsException($"'{stray[0]}' is not a valid flag");
        string file = values.IsSet("config-file") ? values.Text("config-file") : environment["ETCD_CONFIG_FILE"] as string ?? "";
        if (file.Length > 0)
            return ConfigFile.Read(file);
        ReadEnvironment(environment, values);
        return values;
    }

    private static string[] ReadCommandLine(string[] args, FlagValues values)
    {
        for (int at = 0; at < args.Length; at++)
        {
            string given = args[at];
            if (given.Length < 2 || given[0] != '-')
                return args[at..];
            string text = given.StartsWith("--", StringComparison.Ordinal) ? given[2..] : given[1..];
            if (text.Length == 0)
                return args[(at + 1)..];
            string[] parts = text.Split('=', 2);
            if (!FlagTable.All.TryGetValue(parts[0], out Flag? flag))
                throw new UsageException($"flag provided but not defined: -{parts[0]}");
            string? value = parts.Length > 1 ? parts[1] : flag.Kind == FlagKind.Switch ? "true" : null;
            if (value is null && ++at < args.Length)
                value = args[at];
            if (value is null)
                throw new UsageException($"flag needs an argument: -{flag.Name}");
            if (values.Set(flag, value) is { } mistake)
            {
                throw new UsageException(flag.Kind == FlagKind.Switch
                    ? $"invalid boolean value \"{value}\" for -{flag.Name}: {mistake}"
                    : $"invalid value \"{value}\" for flag -{flag.Name}: {mistake}");
            }
        }
        return [];
    }

    private static void ReadEnvironment(IDictionary environment, FlagValues values)
    {
        foreach (Flag flag in FlagTable.All.Values)
        {
            // An empty one counts as absent. Files that were saved on Windows leave a carriage return behind.
            string value = (environment[flag.Variable] as string ?? "").Trim();
            if (value.Length == 0)
                continue;
            if (values.IsSet(flag.Name))
            {
                throw new SettingsException(
                    $"conflicting environment variable \"{flag.Variable}\" is shadowed by corresponding command-line flag "
                    + "(either unset environment variable or disable flag)");
            }
            if (values.Set(flag, Unquote(value)) is { } mistake)
                throw new SettingsException($"invalid value \"{value}\" for {flag.Variable}: {mistake}");
        }
    }

    // docker's --env-file, for one, leaves quotes where a shell would take them away.
    private static string Unquote(string value) =>
        value.Length > 1 && value[0] is '"' or '\'' && value[^1] == value[0] ? value[1..^1] : value;
}
