namespace RaftKv.Hosting.Settings;

/// <summary>The tree of configuration names. A section is written with its last colon, such as <c>Tenants:a:</c>, and the root is empty.</summary>
internal static class SettingNames
{
    public static StringComparer Comparer => StringComparer.OrdinalIgnoreCase;

    public static string SectionOf(string name) => name[..(name.LastIndexOf(':') + 1)];

    public static bool IsIn(string name, string section) => name.StartsWith(section, StringComparison.OrdinalIgnoreCase);

    public static bool HasEmptyPart(string name) => name is [] or [':', ..] or [.., ':'] || name.Contains("::", StringComparison.Ordinal);

    /// <summary>The sections that contain a name, from the innermost to the root.</summary>
    public static IEnumerable<string> SectionsAround(string name)
    {
        for (string section = SectionOf(name); section.Length > 0; section = SectionOf(section[..^1]))
            yield return section;
        yield return "";
    }

    /// <summary>Groups names by the children of the innermost section that contains them all. Two names give at least two groups.</summary>
    public static string[][] SplitIntoSiblings(string[] names)
    {
        int start = SectionsAround(names[0]).First(section => names.All(name => IsIn(name, section))).Length;
        return
        [
            .. names.GroupBy(name => name.IndexOf(':', start) is >= 0 and var end ? name[..(end + 1)] : name, Comparer)
                .Select(static group => group.ToArray()),
        ];
    }

    public static string[] Flatten(string[][] groups) => [.. groups.SelectMany(static group => group)];
}
