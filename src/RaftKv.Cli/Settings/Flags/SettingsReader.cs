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
            throw new SettingsException($"'{SecretRedactor.Redact(extraArgs[0])}' is not a valid flag");
        if ((values.GetTextOrNull("config-file") ?? ReadVariable(environment, "ETCD_CONFIG_FILE")) is not { Length: > 0 } configFilePath)
        {
            ReadEnvironment(environment, values);
            RecordMisprefixedVariables(environment, values);
            MisspelledSettingDetector.ThrowIfMisspelled(values);
            MisspelledSettingDetector.ThrowIfBackupKeyIgnored(values, environment);
            return values;
        }
        FlagValues fileValues = ConfigFileReader.Read(configFilePath);
        RecordMisprefixedVariables(environment, fileValues);
        MisspelledSettingDetector.ThrowIfMisspelled(fileValues);
        foreach (string name in FlagTable.FlagsByName.Keys.Where(name => name != "config-file"))
        {
            if (name == FlagTable.FlagsByName[name].Name && values.IsSet(name))
                fileValues.IgnoredSettings.Add(($"--{name}", "only the configuration file is used"));
            if (ReadVariable(environment, FlagDefinition.ToEnvironmentVariableName(name)).Length > 0)
                fileValues.IgnoredSettings.Add((FlagDefinition.ToEnvironmentVariableName(name), "only the configuration file is used"));
        }
        MisspelledSettingDetector.ThrowIfBackupKeyIgnored(fileValues, environment);
        return fileValues;
    }

    private static string[] ReadCommandLine(string[] args, FlagValues values)
    {
        for (int index = 0; index < args.Length; index++)
        {
            string arg = args[index];
            if (arg.Length < 2 || arg[0] != '-')
                return args[index..];
            string argWithoutDashes = arg.StartsWith("--", StringComparison.Ordinal) ? arg[2..] : arg[1..];
            if (argWithoutDashes.Length == 0)
                return args[(index + 1)..];
            string[] nameAndValue = argWithoutDashes.Split('=', 2);
            if (!FlagTable.FlagsByName.TryGetValue(nameAndValue[0], out FlagDefinition? flag))
                throw new UsageException($"flag provided but not defined: -{nameAndValue[0]}");
            string? value = nameAndValue.Length > 1 ? nameAndValue[1] : flag.Kind is FlagKind.Switch or FlagKind.Ignored ? "true" : null;
            // Never take a known flag as the value. That would silently swallow the next flag after an empty shell variable.
            if (value is null && ++index < args.Length && !IsKnownFlag(args[index]))
                value = args[index];
            if (value is null)
                throw new UsageException($"flag needs an argument: -{nameAndValue[0]}");
            if (values.SetOrGetError(flag, value) is { } error)
            {
                throw new UsageException(flag.Kind == FlagKind.Switch
                    ? $"invalid boolean value \"{SecretRedactor.Redact(value)}\" for -{nameAndValue[0]}: {error}"
                    : $"invalid value \"{SecretRedactor.Redact(value)}\" for flag -{nameAndValue[0]}: {error}");
            }
        }
        return [];
    }

    private static bool IsKnownFlag(string arg) =>
        arg.StartsWith("--", StringComparison.Ordinal) && FlagTable.FlagsByName.ContainsKey(arg[2..].Split('=')[0]);

    private static void ReadEnvironment(IDictionary environment, FlagValues values)
    {
        Dictionary<string, FlagDefinition> flagsByVariableName = FlagTable.FlagsByName.ToDictionary(
            pair => FlagDefinition.ToEnvironmentVariableName(pair.Key), pair => pair.Value);
        HashSet<FlagDefinition> commandLineFlags = [.. flagsByVariableName.Values.Where(flag => values.IsSet(flag.Name))];
        foreach (string name in environment.Keys.OfType<string>().Where(name => name.StartsWith("ETCD_", StringComparison.Ordinal)).Order())
        {
            string value = ReadVariable(environment, name);
            if (value.Length == 0)
                continue;
            if (!flagsByVariableName.TryGetValue(name, out FlagDefinition? flag))
            {
                values.IgnoredSettings.Add((name, "unrecognized environment variable"));
            }
            else if (commandLineFlags.Contains(flag))
            {
                throw new SettingsException(
                    $"conflicting environment variable \"{name}\" is shadowed by corresponding command-line flag "
                    + "(either unset environment variable or disable flag)");
            }
            else if (values.SetOrGetError(flag, value) is { } error)
            {
                throw new SettingsException($"invalid value \"{SecretRedactor.Redact(value)}\" for {name}: {error}");
            }
        }
    }

    // Reports server settings with the wrong prefix. The other commands read RAFTKV_ variables and applications read RaftKv__, so users try both
    // here.
    private static void RecordMisprefixedVariables(IDictionary environment, FlagValues values)
    {
        HashSet<string> knownVariableNames = [.. FlagTable.FlagsByName.Keys.Select(FlagDefinition.ToEnvironmentVariableName)];
        foreach (string name in environment.Keys.OfType<string>().Where(name => ReadVariable(environment, name).Length > 0).Order())
        {
            if (name.ToUpperInvariant().Split('_', StringSplitOptions.RemoveEmptyEntries) is ["RAFTKV", .. var words]
                && knownVariableNames.Contains(FlagDefinition.ToEnvironmentVariableName(string.Join('-', words))))
            {
                values.IgnoredSettings.Add((name, "the server's variables begin with ETCD_"));
            }
        }
    }

    // An empty variable counts as unset. Trim removes the carriage return of an environment file that was saved on Windows.
    private static string ReadVariable(IDictionary environment, string name) => Unquote((environment[name] as string ?? "").Trim());

    // Some tools, such as docker's --env-file, keep the quotes that a shell would remove.
    private static string Unquote(string value) =>
        value.Length > 1 && value[0] is '"' or '\'' && value[^1] == value[0] ? value[1..^1] : value;
}
