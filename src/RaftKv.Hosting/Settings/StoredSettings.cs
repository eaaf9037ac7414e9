using System.Buffers;
using System.Text;
using System.Text.Unicode;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Settings;

/// <summary>The keys under the settings' prefix at one revision, by configuration name.</summary>
internal sealed class StoredSettings
{
    // No UTF-8 decodes to an unpaired surrogate.
    private const char BinaryMarker = '\uD800';

    private readonly Dictionary<string, KeyValue> _pairsByName;

    public StoredSettings(string prefix, IReadOnlyCollection<KeyValue> pairs, long revision)
        : this(prefix, pairs.Select(pair => new NamedPair(NameOf(prefix, pair.KeyText), pair)).ToArray(), revision)
    {
    }

    /// <summary>Takes names that were computed before, because each update has all settings.</summary>
    public StoredSettings(string prefix, IReadOnlyCollection<NamedPair> pairs, long revision)
    {
        Prefix = prefix;
        Revision = revision;
        _pairsByName = new Dictionary<string, KeyValue>(pairs.Count, SettingNames.Comparer);
        // Configuration names are case-insensitive. If several keys map to one name, the last written wins.
        foreach ((string name, KeyValue pair) in
            pairs.OrderBy(static named => named.Pair.ModRevision).ThenBy(static named => named.Pair.Key, KeyBytesComparer.Instance))
        {
            // Consul has an empty key for each folder. As a setting, it would be an element without a name.
            if (!pair.Value.IsEmpty || name is not ([] or [.., ':']))
                _pairsByName[name] = pair;
        }
    }

    public string Prefix { get; }

    public long Revision { get; }

    public IEnumerable<string> Names => _pairsByName.Keys;

    /// <summary>The sections that contain a key, at any depth.</summary>
    public HashSet<string> ListSections() => new(Names.SelectMany(SettingNames.SectionsAround), SettingNames.Comparer);

    /// <summary>Keeps only the keys whose direct parent is one of the sections.</summary>
    public StoredSettings LimitTo(HashSet<string> sections)
    {
        KeyValue[] kept = [.. _pairsByName.Where(named => sections.Contains(SettingNames.SectionOf(named.Key))).Select(static named => named.Value)];
        return kept.Length == _pairsByName.Count ? this : new StoredSettings(Prefix, kept, Revision);
    }

    public static string NameOf(string prefix, string key) => key[prefix.Length..].Replace('/', ':');

    public string NameOf(string key) => NameOf(Prefix, key);

    public string KeyOf(string name) => _pairsByName.GetValueOrDefault(name)?.KeyText ?? Prefix + name.Replace(':', '/');

    /// <summary>The revision of a setting's last put, or 0 if the setting does not exist.</summary>
    public long ModRevisionOf(string name) => _pairsByName.GetValueOrDefault(name)?.ModRevision ?? 0;

    /// <summary>Whether a setting existed at a revision, and was put again later.</summary>
    public bool WasOverwrittenAfter(string name, long revision) =>
        _pairsByName.GetValueOrDefault(name) is { } pair && pair.CreateRevision <= revision && pair.ModRevision > revision;

    /// <summary>The value without a byte order mark, or null if the setting does not exist.</summary>
    public string? ValueOf(string name) => _pairsByName.GetValueOrDefault(name) is not { } pair ? null
        : Utf8.IsValid(pair.Value.Span) ? pair.ValueText.TrimStart('\uFEFF') : $"{BinaryMarker}{pair.ModRevision}";

    /// <summary>False if a result of <see cref="ValueOf"/> is only a placeholder for bytes that are not UTF-8.</summary>
    public static bool IsText(string value) => value is not [BinaryMarker, >= '0' and <= '9', ..];

    /// <summary>Replaces the values of the selected names with the stored ones.</summary>
    public SettingValues CopyInto(SettingValues values, Func<string, bool> isSelected) =>
        Names.Concat(values.Items.Keys.Where(name => !_pairsByName.ContainsKey(name)))
            .Where(name => isSelected(name) && !HasValue(name, values[name])).Aggregate(values, (copy, name) => copy.With(name, ValueOf(name)));

    // Each update compares all settings, so this creates no string.
    private bool HasValue(string name, string? value)
    {
        if (value is null || !_pairsByName.TryGetValue(name, out KeyValue? pair) || !Utf8.IsValid(pair.Value.Span))
            return false;
        char[] buffer = ArrayPool<char>.Shared.Rent(pair.Value.Length);
        bool isEqual = buffer.AsSpan(0, Encoding.UTF8.GetChars(pair.Value.Span, buffer)).TrimStart('\uFEFF').SequenceEqual(value);
        // A setting can be a secret.
        ArrayPool<char>.Shared.Return(buffer, clearArray: true);
        return isEqual;
    }

    /// <summary>A key with its configuration name.</summary>
    public sealed record NamedPair(string Name, KeyValue Pair);
}
