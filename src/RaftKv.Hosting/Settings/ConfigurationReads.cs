namespace RaftKv.Hosting.Settings;

/// <summary>What one options instance has read from the configuration during its trials.</summary>
internal sealed class ConfigurationReads
{
    private readonly HashSet<string> _names = new(SettingNames.Comparer);
    private readonly HashSet<string> _listedSections = new(SettingNames.Comparer);

    public string? LastName { get; private set; }

    public bool IsEmpty => _names.Count + _listedSections.Count == 0;

    public void RecordValue(string name)
    {
        _names.Add(name);
        LastName = name;
    }

    public void RecordListing(string? path) => _listedSections.Add(path is null ? "" : $"{path}:");

    public bool HasRead(string name) => _names.Contains(name);

    /// <summary>Whether a change of the setting can affect the options.</summary>
    public bool DependsOn(string name) => HasRead(name) || SettingNames.SectionsAround(name).Any(_listedSections.Contains);
}
