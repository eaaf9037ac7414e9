using System.Runtime.CompilerServices;
using Microsoft.Extensions.Configuration;

namespace RaftKv;

/// <summary>Reads a setting that can be written as one string, or as an array or section.</summary>
/// <remarks>
/// .NET keeps a key's value and its children side by side, so a string in the environment does not hide an array in a file. Here the later source
/// wins, as it does for every other setting.
/// </remarks>
internal static class ListSettingReader
{
    private const string SectionTypeName = "Microsoft.Extensions.Configuration.ConfigurationSection";
    private const string ChainedProviderTypeName = "Microsoft.Extensions.Configuration.ChainedConfigurationProvider";
    private const string AssemblySuffix = ", Microsoft.Extensions.Configuration";

    /// <summary>Whether a setting is present but has no entry, as when it is made of unset variables.</summary>
    public static bool IsBlank(string? text) => text?.All(static letter => letter is ',' or ';' || char.IsWhiteSpace(letter)) == true;

    /// <summary>Returns the entries separated by commas, or null if there are none.</summary>
    /// <param name="section">The setting.</param>
    /// <param name="root">The configuration that contains the setting, or null if the caller has only the section.</param>
    /// <param name="withKeys">Whether each entry of a section is written as <c>key=value</c>.</param>
    /// <param name="error">A sentence for the user if the setting is ambiguous; otherwise null.</param>
    public static string? ReadCommaSeparated(IConfigurationSection section, IConfiguration? root, bool withKeys, out string? error)
    {
        error = null;
        IConfigurationSection[] entries = [.. section.GetChildren()];
        if (entries.Length > 0 && !string.IsNullOrEmpty(section.Value))
        {
            IConfigurationProvider[] sources = root is IConfigurationRoot configurationRoot
                ? [.. FlattenProviders(configurationRoot)]
                : SourcesOf(section);
            int lastStringSourceIndex = Array.FindLastIndex(sources, source => source.TryGet(section.Path, out _));
            if (lastStringSourceIndex < 0 || sources[lastStringSourceIndex].GetChildKeys([], section.Path).Any())
            {
                error = $"{section.Path} is set both as a string and as a list of entries. Remove one of them.";
                return null;
            }
            string[] overridingKeys = [.. sources.Skip(lastStringSourceIndex + 1).SelectMany(source => source.GetChildKeys([], section.Path))];
            entries = [.. entries.Where(entry => overridingKeys.Contains(entry.Key, StringComparer.OrdinalIgnoreCase))];
        }
        if (entries.Length == 0)
            return string.IsNullOrEmpty(section.Value) ? null : section.Value;
        return string.Join(',', entries.Select(entry => withKeys ? $"{entry.Key}={entry.Value}" : entry.Value ?? entry.Path));
    }

    // Finds a section's configuration sources, for existing callers of Get<KeyValueStoreOptions>(). That binder passes only the section, and no
    // public API leads from a section to its sources. If they cannot be found, the setting is reported as ambiguous.
    private static IConfigurationProvider[] SourcesOf(IConfigurationSection section)
    {
        try
        {
            return section.GetType().FullName == SectionTypeName ? [.. FlattenProviders(RootOf(section))] : [];
        }
        catch (MissingMemberException)
        {
            return [];
        }
    }

    private static IEnumerable<IConfigurationProvider> FlattenProviders(IConfigurationRoot root) => root.Providers.SelectMany(static source =>
        source.GetType().FullName == ChainedProviderTypeName && GetChainedConfiguration(source) is IConfigurationRoot chainedRoot
            ? FlattenProviders(chainedRoot)
            : [source]);

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_root")]
    private static extern ref IConfigurationRoot RootOf([UnsafeAccessorType(SectionTypeName + AssemblySuffix)] object section);

    // This property is public, but its type is in a package that the library does not reference.
    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_Configuration")]
    private static extern IConfiguration GetChainedConfiguration([UnsafeAccessorType(ChainedProviderTypeName + AssemblySuffix)] object source);
}
