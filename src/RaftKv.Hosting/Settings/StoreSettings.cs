using Microsoft.Extensions.Configuration;

namespace RaftKv.Hosting.Settings;

/// <summary>The configuration provider for settings in the store. It is empty until the store is open.</summary>
internal sealed class StoreSettings : ConfigurationProvider, IConfigurationSource
{
    private volatile Trial? _trial;

    public IConfigurationProvider Build(IConfigurationBuilder builder) => this;

    public override bool TryGet(string key, out string? value) =>
        OwnTrial is { } trial ? trial.TryGet(key, out value) : base.TryGet(key, out value);

    public override IEnumerable<string> GetChildKeys(IEnumerable<string> earlierKeys, string? parentPath) =>
        OwnTrial is { } trial ? trial.GetChildKeys(earlierKeys, parentPath) : base.GetChildKeys(earlierKeys, parentPath);

    /// <summary>Replaces the settings and notifies the change listeners. Exceptions from listeners propagate.</summary>
    public void Show(IReadOnlyDictionary<string, string?> settings)
    {
        Data = Copy(settings);
        OnReload();
    }

    /// <summary>Runs a function with trial settings. Only the calling thread sees them, and listeners are not notified.</summary>
    public T Try<T>(IReadOnlyDictionary<string, string?> settings, Func<T> read)
    {
        _trial = new Trial(settings);
        try
        {
            return read();
        }
        finally
        {
            _trial = null;
        }
    }

    private Trial? OwnTrial => _trial is { } trial && trial.Thread == Environment.CurrentManagedThreadId ? trial : null;

    private static Dictionary<string, string?> Copy(IReadOnlyDictionary<string, string?> settings) => new(settings, StringComparer.OrdinalIgnoreCase);

    private sealed class Trial : ConfigurationProvider
    {
        public Trial(IReadOnlyDictionary<string, string?> settings) => Data = Copy(settings);

        public int Thread { get; } = Environment.CurrentManagedThreadId;
    }
}
