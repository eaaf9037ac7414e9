using Microsoft.Extensions.Configuration;

namespace RaftKv.Hosting.Settings;

/// <summary>The configuration provider for settings in the store. It is empty until the store is open.</summary>
internal sealed class StoreConfigurationProvider : ConfigurationProvider, IConfigurationSource
{
    private volatile TrialSettingsProvider? _trialSettings;

    public IConfigurationProvider Build(IConfigurationBuilder builder) => this;

    public override bool TryGet(string key, out string? value) =>
        TrialSettingsForThisThread is { } trial ? trial.TryGet(key, out value) : base.TryGet(key, out value);

    public override IEnumerable<string> GetChildKeys(IEnumerable<string> earlierKeys, string? parentPath) =>
        TrialSettingsForThisThread is { } trial ? trial.GetChildKeys(earlierKeys, parentPath) : base.GetChildKeys(earlierKeys, parentPath);

    /// <summary>Replaces the settings and notifies the change listeners. Exceptions from listeners propagate.</summary>
    public void Publish(IReadOnlyDictionary<string, string?> settings)
    {
        Data = Copy(settings);
        OnReload();
    }

    /// <summary>Runs a function with trial settings. Only the calling thread sees them, and listeners are not notified.</summary>
    public T RunWithTrialSettings<T>(IReadOnlyDictionary<string, string?> settings, Func<T> read)
    {
        _trialSettings = new TrialSettingsProvider(settings);
        try
        {
            return read();
        }
        finally
        {
            _trialSettings = null;
        }
    }

    private TrialSettingsProvider? TrialSettingsForThisThread =>
        _trialSettings is { } trial && trial.ThreadId == Environment.CurrentManagedThreadId ? trial : null;

    private static Dictionary<string, string?> Copy(IReadOnlyDictionary<string, string?> settings) => new(settings, StringComparer.OrdinalIgnoreCase);

    private sealed class TrialSettingsProvider : ConfigurationProvider
    {
        public TrialSettingsProvider(IReadOnlyDictionary<string, string?> settings) => Data = Copy(settings);

        public int ThreadId { get; } = Environment.CurrentManagedThreadId;
    }
}
