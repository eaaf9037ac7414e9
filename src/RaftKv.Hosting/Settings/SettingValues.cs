using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;

namespace RaftKv.Hosting.Settings;

/// <summary>An immutable set of setting values, by configuration name.</summary>
internal sealed class SettingValues
{
    private SettingValues(ImmutableDictionary<string, string> items, UInt128 fingerprint)
    {
        Items = items;
        Fingerprint = fingerprint;
    }

    public static SettingValues Empty { get; } = new(ImmutableDictionary.Create<string, string>(SettingNames.Comparer), 0);

    public ImmutableDictionary<string, string> Items { get; }

    /// <summary>Identifies the content, so that a search recognizes values that it has tried before.</summary>
    public UInt128 Fingerprint { get; }

    public string? this[string name] => Items.GetValueOrDefault(name);

    /// <summary>Sets a value. Null removes it.</summary>
    public SettingValues With(string name, string? value) => this[name] == value
        ? this
        : new(value is null ? Items.Remove(name) : Items.SetItem(name, value), Fingerprint ^ Hash(name, this[name]) ^ Hash(name, value));

    /// <summary>Copies the named settings from a source, and removes those that the source lacks.</summary>
    public SettingValues With(IEnumerable<string> names, SettingValues source) =>
        names.Aggregate(this, (values, name) => values.With(name, source[name]));

    /// <summary>The names whose values differ, in an order that is the same on all replicas.</summary>
    public string[] Differences(SettingValues other) => Items == other.Items ? [] :
    [
        .. other.Items.Where(item => this[item.Key] != item.Value).Concat(Items.Where(item => !other.Items.ContainsKey(item.Key)))
            .Select(static item => item.Key).Order(SettingNames.Comparer),
    ];

    private static UInt128 Hash(string name, string? value) =>
        value is null ? 0 : BitConverter.ToUInt128(SHA256.HashData(Encoding.UTF8.GetBytes($"{name.Length}:{name.ToUpperInvariant()}{value}")));
}
