using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Coordination;
using RaftKv.Hosting.Running;
using RaftKv.Node.Telemetry;
using RaftKv.Watch;

namespace RaftKv.Hosting.Settings;

/// <summary>Loads the keys under a prefix into the configuration, and keeps them up to date.</summary>
internal sealed class LiveSettingsWatcher(
    IKeyValueStore store, string prefix, ValidatingSettingsPublisher publisher, SettingsCatchUpTracker catchUpTracker, ILogger logger,
    CancellationToken appStarted)
    : BackgroundService
{
    // How many earlier versions of a key are searched for a valid value.
    private const int FallbackVersionsMax = 100;

    private const int RedactedValueLengthMin = 4;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan StartupWaitMax = TimeSpan.FromSeconds(5);

    private readonly KeyRange _watchedRange = KeyRange.Prefix(prefix);
    private readonly StartupGracePeriod _startupGrace = new(StoreEnvironment.TimeProviderOf(store));

    // The invalid values that were already handled. This keeps each from being logged and looked up in the history again whenever another key
    // changes.
    private HashSet<(string Name, long Revision)> _reportedInvalidSettings = [];

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        try
        {
            if (!DocumentGenerationDetector.IsGenerating)
                await RunAsync(stoppingToken).ConfigureAwait(false);
        }
        finally
        {
            catchUpTracker.MarkStopped();
        }
    }

    private async Task RunAsync(CancellationToken stoppingToken)
    {
        TraceSuppressor.Suppress();
        // Wait until startup has finished. Otherwise a bad value that is read at startup, such as the web server's addresses, would fail every start,
        // and nobody could correct the key. The wait is bounded, because a service may block startup until a setting arrives.
        using (CancellationTokenSource linkedSource = CancellationTokenSource.CreateLinkedTokenSource(appStarted, stoppingToken))
            await Task.Delay(StartupWaitMax, TimeProvider.System, linkedSource.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        for (bool allowsStaleRead = true; ;)
        {
            try
            {
                await LoadAndWatchAsync(allowsStaleRead, stoppingToken).ConfigureAwait(false);
            }
            catch (CompactedException)
            {
                // The watch fell behind a compaction. Reload all settings, but not from a proxy's cache, which would repeat the revision.
                allowsStaleRead = false;
            }
            catch (Exception error) when (stoppingToken.IsCancellationRequested || TransientFailureClassifier.IsStoreClosed(error))
            {
                if (!stoppingToken.IsCancellationRequested)
                    HostingLog.SettingsEnded(logger, error.Message);
                return;
            }
            catch (Exception failure) when (TransientFailureClassifier.IsRequestFailure(failure))
            {
                if (!_startupGrace.Excuses(failure))
                    HostingLog.SettingsUnread(logger, failure.Message);
                await Task.Delay(RetryDelay, TimeProvider.System, stoppingToken).ConfigureAwait(false);
            }
        }
    }

    // Starts with a serializable read. Stale settings are acceptable at first, and are available without a quorum.
    private async Task LoadAndWatchAsync(bool allowsStaleRead, CancellationToken stoppingToken)
    {
        RangeResult rangeResult = await store.RangeAsync(
            _watchedRange, new RangeOptions { Serializable = allowsStaleRead }, stoppingToken).ConfigureAwait(false);
        Dictionary<string, KeyValue> pairs = [];
        foreach (KeyValue pair in rangeResult.Items)
            pairs[KeyToBase64(pair.Key)] = pair;
        await PublishAsync(pairs, rangeResult.Revision, stoppingToken).ConfigureAwait(false);

        WatchOptions watchOptions = new() { FromRevision = rangeResult.Revision + 1 };
        await foreach (WatchBatch batch in store.WatchAsync(_watchedRange, watchOptions, stoppingToken).ConfigureAwait(false))
        {
            foreach (WatchEvent change in batch.Events)
            {
                if (change.Current is { } current)
                    pairs[KeyToBase64(current.Key)] = current;
                else
                    pairs.Remove(KeyToBase64(change.Key));
            }
            await PublishAsync(pairs, batch.Revision, stoppingToken).ConfigureAwait(false);
        }
    }

    private async Task PublishAsync(Dictionary<string, KeyValue> pairs, long revision, CancellationToken stoppingToken)
    {
        Dictionary<string, KeyValue> settings = IndexBySettingName(pairs);
        Dictionary<string, Exception> errorsByName = publisher.PublishValidSettings(ValuesOf(settings));
        if (FindUnreportedInvalidPairs(settings, errorsByName) is { Count: > 0 } invalidPairs)
        {
            await FallBackToOlderVersionsAsync(new Dictionary<string, KeyValue>(pairs), invalidPairs, stoppingToken).ConfigureAwait(false);
            // Try again: a value may have been rejected only because it depends on a value that the fallback has now supplied.
            errorsByName = publisher.PublishValidSettings(ValuesOf(settings));
        }
        HashSet<(string, long)> reportedSettings = [];
        foreach ((string name, Exception reason) in errorsByName)
        {
            // The pair is null if the rejected change is a deletion.
            KeyValue? pair = settings.GetValueOrDefault(name);
            reportedSettings.Add((name, pair?.ModRevision ?? 0));
            if (!_reportedInvalidSettings.Contains((name, pair?.ModRevision ?? 0)))
            {
                HostingLog.SettingRefused(
                    logger, pair?.KeyText ?? prefix + name.Replace(':', '/'), pair?.ModRevision ?? revision, RedactValues(reason.Message, settings));
            }
        }
        _reportedInvalidSettings = reportedSettings;
        catchUpTracker.RecordPublished(revision, pairs.Count);
    }

    // The binder quotes a value that it cannot convert, and a validator may name any. Replacing a short value everywhere would garble the message.
    private static string RedactValues(string message, Dictionary<string, KeyValue> settings) => settings.Values
        .Select(static pair => pair.ValueText.Trim()).Where(static value => value.Length > 0).OrderByDescending(static value => value.Length)
        .Aggregate(message, static (text, value) => value.Length < RedactedValueLengthMin
            ? text.Replace($"'{value}'", "'***'", StringComparison.Ordinal)
            : text.Replace(value, "***", StringComparison.Ordinal));

    private List<KeyValue> FindUnreportedInvalidPairs(Dictionary<string, KeyValue> settings, Dictionary<string, Exception> errorsByName) =>
    [
        .. errorsByName.Keys.Where(
            name => settings.TryGetValue(name, out KeyValue? pair) && !_reportedInvalidSettings.Contains((name, pair.ModRevision)))
            .Select(name => settings[name]),
    ];

    // Searches the history for the last valid value. This process may never have seen it: it may predate the start, or have arrived in the same batch
    // as the invalid one.
    private async Task FallBackToOlderVersionsAsync(Dictionary<string, KeyValue> pairs, List<KeyValue> invalidPairs, CancellationToken stoppingToken)
    {
        for (int versionsBack = 0; versionsBack < FallbackVersionsMax; versionsBack++)
        {
            bool hasFallback = false;
            foreach (KeyValue pair in invalidPairs)
            {
                KeyValue? previousVersion = await ReadPreviousVersionAsync(pair, stoppingToken).ConfigureAwait(false);
                if (previousVersion is not null && !_reportedInvalidSettings.Contains((SettingNameOf(previousVersion), previousVersion.ModRevision)))
                    (pairs[KeyToBase64(pair.Key)], hasFallback) = (previousVersion, true);
            }
            // Remove keys that have no earlier version only as a last resort, because another key's older value may make them valid.
            if (!hasFallback)
            {
                foreach (KeyValue firstVersion in invalidPairs.Where(static pair => pair.Version == 1))
                    hasFallback |= pairs.Remove(KeyToBase64(firstVersion.Key));
            }
            if (!hasFallback)
                return;
            Dictionary<string, KeyValue> settings = IndexBySettingName(pairs);
            invalidPairs = FindUnreportedInvalidPairs(settings, publisher.PublishValidSettings(ValuesOf(settings), isFallback: true));
        }
    }

    private async ValueTask<KeyValue?> ReadPreviousVersionAsync(KeyValue pair, CancellationToken stoppingToken)
    {
        try
        {
            ReadOptions readOptions = new() { Serializable = true, Revision = pair.ModRevision - 1 };
            return pair.Version == 1 ? null : await store.GetAsync(pair.Key, readOptions, stoppingToken).ConfigureAwait(false);
        }
        catch (Exception error) when (error is CompactedException or FutureRevisionException)
        {
            // The queried member does not have that revision.
            return null;
        }
    }

    // Configuration names are case-insensitive, and a slash in a key becomes a colon. If several keys map to one name, the last written wins.
    private Dictionary<string, KeyValue> IndexBySettingName(Dictionary<string, KeyValue> pairs)
    {
        Dictionary<string, KeyValue> settings = new(StringComparer.OrdinalIgnoreCase);
        foreach (KeyValue pair in pairs.Values.OrderBy(static pair => pair.ModRevision).ThenBy(static pair => pair.KeyText, StringComparer.Ordinal))
            settings[SettingNameOf(pair)] = pair;
        return settings;
    }

    private string SettingNameOf(KeyValue pair) => pair.KeyText[prefix.Length..].Replace('/', ':');

    // Uses base64, because different keys that are not valid UTF-8 can decode to the same text.
    private static string KeyToBase64(ReadOnlyMemory<byte> key) => Convert.ToBase64String(key.Span);

    private static Dictionary<string, string> ValuesOf(Dictionary<string, KeyValue> settings) =>
        settings.ToDictionary(static pair => pair.Key, static pair => pair.Value.ValueText, StringComparer.OrdinalIgnoreCase);
}
