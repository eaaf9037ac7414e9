using System.Collections;

namespace RaftKv.Cli.Settings;

/// <summary>
/// Reads settings as etcd does: only from the configuration file if there is one, otherwise from the command line and the environment.
/// </summary>
internal static class SettingsReader
{
    /// <exception cref="UsageException">The command line cannot be read.</exception>
    /// <exception cref="SettingsException">The environment or the file cannot be used.</exception>
    public static FlagValues Read(string[] args, IDictionary environment)
    {
        FlagValues values = new();
        string[] extraArgs = ReadCommandLine(args, values);
        if (extraArgs.Length > 0)
            throw new SettingsException($"'{SecretText.Redact(extraArgs[0])}' is not a valid flag");
        if ((values.Path("config-file") ?? Variable(environment, "ETCD_CONFIG_FILE")) is not { Length: > 0 } file)
        {
            ReadEnvironment(environment, values);
            RecordMisprefixedVariables(environment, values);
            MisspellingCheck.RequireNoneSkipped(values);
            MisspellingCheck.RequireNoKeySkipped(values, environment);
            return values;
        }
        FlagValues fileValues = ConfigFile.Read(file);
        RecordMisprefixedVariables(environment, fileValues);
        MisspellingCheck.RequireNoneSkipped(fileValues);
        foreach (string name in FlagTable.All.Keys.Where(name => name != "config-file"))
        {
            if (name == FlagTable.All[name].Name && values.IsSet(name))
                fileValues.Ignored.Add(($"--{name}", "only the configuration file is used"));
            if (Variable(environment, Flag.Variable(name)).Length > 0)
                fileValues.Ignored.Add((Flag.Variable(name), "only the configuration file is used"));
        }
        MisspellingCheck.RequireNoKeySkipped(fileValues, environment);
        return fileValues;
    }

    private static string[] ReadCommandLine(string[] args, FlagValues values)
    {
        for (int index = 0; index < args.Length; index++)
        {
            string arg = args[index];
            if (arg.Length < 2 || arg[0] != '-')
                return args[index..];
            string text = arg.StartsWith("--", StringComparison.Ordinal) ? arg[2..] : arg[1..];
            if (text.Length == 0)
                return args[(index + 1)..];
            string[] parts = text.Split('=', 2);
            if (!FlagTable.All.TryGetValue(parts[0], out Flag? flag))
                throw new UsageException($"flag provided but not defined: -{parts[0]}");
            string? value = parts.Length > 1 ? parts[1] : flag.Kind is FlagKind.Switch or FlagKind.Ignored ? "true" : null;
            // Never take a known flag as the value. That would silently swallow the next flag after an empty shell variable.
            if (value is null && ++index < args.Length && !IsFlag(args[index]))
                value = args[index];
            if (value is null)
                throw new UsageException($"flag needs an argument: -{parts[0]}");
            if (values.Set(flag, value) is { } error)
            {
                throw new UsageException(flag.Kind == FlagKind.Switch
                    ? $"invalid boolean value \"{SecretText.Redact(value)}\" for -{parts[0]}: {error}"
                    : $"invalid value \"{SecretText.Redact(value)}\" for flag -{parts[0]}: {error}");
            }
        }
        return [];
    }

    private static bool IsFlag(string arg) =>
        arg.StartsWith("--", StringComparison.Ordinal) && FlagTable.All.ContainsKey(arg[2..].Split('=')[0]);

    private static void ReadEnvironment(IDictionary environment, FlagValues values)
    {
        Dictionary<string, Flag> flags = FlagTable.All.ToDictionary(pair => Flag.Variable(pair.Key), pair => pair.Value);
        HashSet<Flag> onCommandLine = [.. flags.Values.Where(flag => values.IsSet(flag.Name))];
        foreach (string name in environment.Keys.OfType<string>().Where(name => name.StartsWith("ETCD_", StringComparison.Ordinal)).Order())
        {
            string value = Variable(environment, name);
            if (value.Length == 0)
                continue;
            if (!flags.TryGetValue(name, out Flag? flag))
            {
                values.Ignored.Add((name, "unrecognized environment variable"));
            }
            else if (onCommandLine.Contains(flag))
            {
                throw new SettingsException(
                    $"conflicting environment variable \"{name}\" is shadowed by corresponding command-line flag "
                    + "(either unset environment variable or disable flag)");
            }
            else if (values.Set(flag, value) is { } error)
            {
                throw new SettingsException($"invalid value \"{SecretText.Redact(value)}\" for {name}: {error}");
            }
        }
    }

    // Reports server settings with the wrong prefix. The other commands read RAFTKV_ variables and applications read RaftKv__, so users try both
    // here.
    private static void RecordMisprefixedVariables(IDictionary environment, FlagValues values)
    {
        HashSet<string> variables = [.. FlagTable.All.Keys.Select(Flag.Variable)];
        foreach (string name in environment.Keys.OfType<string>().Where(name => Variable(environment, name).Length > 0).Order())
        {
            if (name.ToUpperInvariant().Split('_', StringSplitOptions.RemoveEmptyEntries) is ["RAFTKV", .. var words]
                && variables.Contains(Flag.Variable(string.Join('-', words))))
            {
                values.Ignored.Add((name, "the server's variables begin with ETCD_"));
            }
        }
    }

    // An empty variable counts as unset. Trim removes the carriage return of an environment file that was saved on Windows.
    private static string Variable(IDictionary environment, string name) => Unquote((environment[name] as string ?? "").Trim());

    // Some tools, such as docker's --env-file, keep the quotes that a shell would remove.
    private static string Unquote(string value) =>
        value.Length > 1 && value[0] is '"' or '\'' && value[^1] == value[0] ? value[1..^1] : value;
}
