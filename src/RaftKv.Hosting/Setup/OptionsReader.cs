using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Microsoft.Extensions.Configuration;

namespace RaftKv.Hosting.Setup;

/// <summary>Reads a store's or a node's options from a configuration section, and records an error message for each invalid value.</summary>
internal static class OptionsReader
{
    public const string BackupFolderKey = "Backup:Folder";

    private const string WholeNumberDescription = "a whole number";

    // Low enough for one word of a name that has three.
    private const double MisspellingSimilarityMin = 0.35;

    // For each supported type: a description of the expected format, and a parser that returns null for invalid text.
    private static readonly Dictionary<Type, (string Wanted, Func<string, object?> Parse)> Parsers = new()
    {
        [typeof(string)] = ("a string", static text => text),
        [typeof(bool)] = ("true or false", static text => SettingValueParser.ParseBool(text)),
        [typeof(int)] = (WholeNumberDescription, static text => int.TryParse(text, CultureInfo.InvariantCulture, out int value) ? value : null),
        [typeof(long)] = (WholeNumberDescription, static text => long.TryParse(text, CultureInfo.InvariantCulture, out long value) ? value : null),
        [typeof(TimeSpan)] = (DurationSettingParser.ExpectedFormat, static text => DurationSettingParser.Parse(text)),
        [typeof(DateTimeOffset)] = (TimestampParser.ExpectedFormat, static text => TimestampParser.Parse(text)),
    };

    private static readonly string[] ListOptionNames = [nameof(RaftKvOptions.Members), nameof(RaftKvOptions.Peers), nameof(RaftKvOptions.AlsoListen)];

    private static readonly Dictionary<string, SettingDescriptor> OptionsByName = IndexSettableOptions(
        OptionsPropertyTable<RaftKvOptions>.Descriptors);

    /// <summary>The options that a configuration can set for a node.</summary>
    public static IEnumerable<string> NodeOptionNames => NodeOptionsByName.Keys;

    /// <summary>The options that a configuration can set for a store.</summary>
    public static IEnumerable<string> OptionNames => OptionsByName.Keys;

    /// <summary>All valid keys: <see cref="OptionNames"/> and the options that are subsections.</summary>
    public static IEnumerable<string> ValidKeys => OptionNames.Concat([nameof(RaftKvOptions.Backup), nameof(RaftKvOptions.Restore)]);

    // Created on first use, so that an application without a node does not pay for it at startup.
    private static Dictionary<string, SettingDescriptor> NodeOptionsByName =>
        field ??= IndexSettableOptions(OptionsPropertyTable<HostedNodeOptions>.Descriptors);

    /// <summary>Sets the options from the section. An empty value counts as unset, as is usual for environment variables.</summary>
    /// <param name="section">The section.</param>
    /// <param name="options">The options.</param>
    /// <param name="belongsToOtherComponent">Whether a key belongs to another component, and so is not reported as unknown.</param>
    /// <param name="root">The configuration that contains the section.</param>
    public static void Read(IConfigurationSection section, RaftKvOptions options, Func<string, bool> belongsToOtherComponent, IConfiguration root)
    {
        options.SectionPath = section.Path;
        options.EmptySettings.UnionWith(FindEmptySettings(section));
        if (section[BackupFolderKey] == "")
            options.EmptySettings.Add(BackupFolderKey);
        foreach (IConfigurationSection setting in section.GetChildren())
        {
            if (OptionsByName.TryGetValue(setting.Key, out SettingDescriptor? option))
                SetOption(options.ParseErrors, options, option, setting, root);
            else if (setting.Key.Equals(nameof(RaftKvOptions.Backup), StringComparison.OrdinalIgnoreCase))
                options.Backup = ReadSubsection(options, options.Backup, setting);
            else if (setting.Key.Equals(nameof(RaftKvOptions.Restore), StringComparison.OrdinalIgnoreCase))
                options.Restore = ReadSubsection(options, options.Restore, setting);
            else if (!belongsToOtherComponent(setting.Key))
                options.ParseErrors.Add(DescribeUnknownSetting(setting, FindMostSimilarName(setting.Key, ValidKeys)));
        }
    }

    /// <summary>Sets a node's options from its section.</summary>
    public static void Read(IConfiguration root, HostedNodeOptions options)
    {
        options.EmptySettings.UnionWith(FindEmptySettings(root.GetSection(HostedNodeOptions.SectionName)));
        foreach (IConfigurationSection setting in root.GetSection(HostedNodeOptions.SectionName).GetChildren())
        {
            if (NodeOptionsByName.TryGetValue(setting.Key, out SettingDescriptor? option))
                SetOption(options.ParseErrors, options, option, setting, root);
            else if (ValidKeys.Contains(setting.Key, StringComparer.OrdinalIgnoreCase))
                options.ParseErrors.Add(
                    $"{setting.Path} is an option of the key-value store, and AddRaftNode does not support it. Remove it from this section.");
            else
                options.ParseErrors.Add(DescribeUnknownSetting(setting, FindMostSimilarName(setting.Key, NodeOptionNames)));
        }
    }

    /// <summary>Describes a key of the section that is not an option but resembles the given one. Returns null if there is none.</summary>
    public static string? FindMisspellingError(IConfigurationSection section, string optionName) => section.GetChildren()
        .Where(setting => Similarity(setting.Key, optionName) >= MisspellingSimilarityMin
            && !ValidKeys.Contains(setting.Key, StringComparer.OrdinalIgnoreCase))
        .Select(setting => DescribeUnknownSetting(setting, optionName)).FirstOrDefault();

    /// <summary>Lets a store with a blank backup folder serve and report that, whichever other backup settings it has.</summary>
    public static void DropBackupWithBlankFolder(RaftKvOptions options)
    {
        if (options.Backup is { Folder: null or "", Target: null } && options.EmptySettings.Contains(BackupFolderKey))
            (options.Backup, options.LacksBackupFolder) = (null, true);
    }

    private static IEnumerable<string> FindEmptySettings(IConfigurationSection section) =>
        section.GetChildren().Where(static setting => setting.Value == "").Select(static setting => setting.Key);

    private static T? ReadSubsection<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] T>(
        RaftKvOptions options, T? subsectionOptions, IConfigurationSection section)
        where T : class, new()
    {
        Dictionary<string, SettingDescriptor> knownOptions = IndexSettableOptions(OptionsPropertyTable<T>.Descriptors);
        if (!string.IsNullOrEmpty(section.Value))
        {
            options.ParseErrors.Add(
                $"{section.Path} is '{SecretRedactor.Redact(section.Value)}', but must be a section; write {section.Path}:Folder.");
        }
        foreach (IConfigurationSection setting in section.GetChildren())
        {
            if (!knownOptions.TryGetValue(setting.Key, out SettingDescriptor? option))
                options.ParseErrors.Add(
                    DescribeUnknownSetting(
                        setting, FindTopLevelOption(options, section, setting) ?? FindMostSimilarName(setting.Key, knownOptions.Keys)));
            else if (!string.IsNullOrEmpty(setting.Value) || setting.GetChildren().Any())
                SetOption(options.ParseErrors, subsectionOptions ??= new T(), option, setting, root: null);
        }
        return subsectionOptions;
    }

    private static Dictionary<string, SettingDescriptor> IndexSettableOptions(IEnumerable<SettingDescriptor> options) =>
        options.Where(static option => Parsers.ContainsKey(option.Type)).ToDictionary(static option => option.Name, StringComparer.OrdinalIgnoreCase);

    private static string DescribeUnknownSetting(IConfigurationSection setting, string suggestion) =>
        $"{setting.Path} is not a RaftKv option. Did you mean {suggestion}?";

    // Finds an option that is named after a group but is not in it, such as BackupEncryptionKey for Backup:EncryptionKey.
    private static string? FindTopLevelOption(RaftKvOptions options, IConfigurationSection subsection, IConfigurationSection setting)
    {
        string StripSubsectionName(string name) => name.Replace(subsection.Key, "", StringComparison.OrdinalIgnoreCase);
        return OptionNames.Where(
            name => StripSubsectionName(name) != name
                && StripSubsectionName(name).Equals(StripSubsectionName(setting.Key), StringComparison.OrdinalIgnoreCase))
            .Select(name => $"{options.SectionPath}:{name}").FirstOrDefault();
    }

    private static void SetOption(
        List<string> errors, object targetOptions, SettingDescriptor option, IConfigurationSection setting, IConfiguration? root)
    {
        bool isList = ListOptionNames.Contains(option.Name);
        bool isSize = option.Name.Contains("Bytes", StringComparison.Ordinal);
        (string expectedFormat, Func<string, object?> parse) = Parsers[option.Type];
        string? error = null;
        string? text = isList
            ? ListSettingReader.ReadCommaSeparated(setting, root, option.Name == nameof(RaftKvOptions.Members), out error)
            : setting.Value;
        if (error is not null)
            errors.Add(error);
        else if (!string.IsNullOrEmpty(text) && parse(isSize ? SettingValueParser.ExpandSizeSuffixToBytes(text) : text) is { } value)
            option.Property.SetValue(targetOptions, value);
        else if (!string.IsNullOrEmpty(text))
            errors.Add(
                $"{setting.Path} is '{SecretRedactor.Redact(text)}', but must be "
                    + $"{(isSize ? SettingValueParser.ExpectedSizeFormat : expectedFormat)}.");
        else if (!isList && setting.GetChildren().Any())
            errors.Add($"{setting.Path} is a section or an array, but must be {expectedFormat}.");
    }

    private static string FindMostSimilarName(string name, IEnumerable<string> names) => names.MaxBy(known => Similarity(name, known))!;

    // The share of letter pairs that two names have in common.
    private static double Similarity(string name, string known) => 2.0 * Bigrams(known).Count(Bigrams(name).Contains) / (known.Length + name.Length);

    private static HashSet<string> Bigrams(string name) =>
        [.. Enumerable.Range(0, Math.Max(0, name.Length - 1)).Select(index => name.Substring(index, 2).ToUpperInvariant())];
}
