using Microsoft.Extensions.Configuration;

namespace RaftKv.Hosting.Settings;

/// <summary>The configuration provider for settings in the store. It is empty until the store is open.</summary>
internal sealed class StoreConfigurationProvider : ConfigurationProvider, IConfigurationSource
{
    private volatile TrialSettingsProvider? _trialSettings;
    private volatile int _publishingThreadId;

    /// <summary>Whether the calling change listener runs because of this provider, and not because of another configuration source.</summary>
    public bool IsPublishingOnThisThread => _publishingThreadId == Environment.CurrentManagedThreadId;

    public IConfigurationProvider Build(IConfigurationBuilder builder) => this;

    public override bool TryGet(string key, out string? value) =>
        TrialSettingsForThisThread is { } trial ? trial.TryGet(key, out value) : base.TryGet(key, out value);

    public override IEnumerable<string> GetChildKeys(IEnumerable<string> earlierKeys, string? parentPath) =>
        TrialSettingsForThisThread is { } trial ? trial.GetChildKeys(earlierKeys, parentPath) : base.GetChildKeys(earlierKeys, parentPath);

    /// <summary>Replaces the settings, notifies the change listeners, and returns their exceptions.</summary>
    public IReadOnlyList<Exception> Publish(SettingValues settings)
    {
        Data = Copy(settings);
        _publishingThreadId = Environment.CurrentManagedThreadId;
        try
        {
            using (AmbientContext.Preserve())
                OnReload();
            return [];
        }
        catch (AggregateException failures)
        {
            return failures.Flatten().InnerExceptions;
        }
        finally
        {
            _publishingThreadId = 0;
        }
    }

    /// <summary>Runs an action with trial settings. Only the calling thread sees them, and listeners are not notified.</summary>
    public void RunWithTrialSettings(SettingValues settings, ConfigurationReads reads, Action read)
    {
        _trialSettings = new TrialSettingsProvider(settings, reads);
        try
        {
            using (AmbientContext.Preserve())
                read();
        }
        finally
        {
            _trialSettings = null;
        }
    }

    private TrialSettingsProvider? TrialSettingsForThisThread =>
        _trialSettings is { } trial && trial.ThreadId == Environment.CurrentManagedThreadId ? trial : null;

    private static Dictionary<string, string?> Copy(SettingValues settings) =>
        settings.Items.ToDictionary(static item => item.Key, static string? (item) => item.Value, SettingNames.Comparer);

    private sealed class TrialSettingsProvider : ConfigurationProvider
    {
        private readonly ConfigurationReads _reads;

        public TrialSettingsProvider(SettingValues settings, ConfigurationReads reads)
        {
            Data = Copy(settings);
            _reads = reads;
        }

        public int ThreadId { get; } = Environment.CurrentManagedThreadId;

        public override bool TryGet(string key, out string? value)
        {
            _reads.RecordValue(key);
            return base.TryGet(key, out value);
        }

        public override IEnumerable<string> GetChildKeys(IEnumerable<string> earlierKeys, string? parentPath)
        {
            _reads.RecordListing(parentPath);
            return base.GetChildKeys(earlierKeys, parentPath);
        }
    }
}
