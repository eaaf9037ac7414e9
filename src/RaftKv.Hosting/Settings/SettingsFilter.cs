using Microsoft.Extensions.Logging;
using RaftKv.Hosting.Running;
using Values = System.Collections.Immutable.ImmutableDictionary<string, string?>;

namespace RaftKv.Hosting.Settings;

/// <summary>Applies only those setting changes to the configuration that the application can use. Not thread-safe.</summary>
internal sealed class SettingsFilter(StoreSettings configuration, OptionsProbe options, ILogger logger)
{
    // With more rejected values than this, the search for values that are valid only in combination is skipped.
    private const int SuspectsMax = 16;

    // Values that made a listener throw. They are remembered, because retrying them would publish them again on every change of another key.
    private readonly Dictionary<string, (string? Value, Exception Reason)> _failedListeners = new(StringComparer.OrdinalIgnoreCase);
    private Values _shown = Values.Empty.WithComparers(StringComparer.OrdinalIgnoreCase);

    /// <summary>Publishes the valid subset of the wanted settings. Rejected settings keep their previous values.</summary>
    /// <param name="wanted">All settings.</param>
    /// <param name="isFallback">
    /// Whether older values replace rejected ones. The rejected values are still in the store, so they stay remembered.
    /// </param>
    /// <returns>The names of the rejected settings, each with the reason.</returns>
    public Dictionary<string, Exception> Show(IReadOnlyDictionary<string, string> wanted, bool isFallback = false)
    {
        Dictionary<string, Exception> refused = new(StringComparer.OrdinalIgnoreCase);
        foreach ((string name, (string? value, Exception reason)) in _failedListeners)
        {
            if (wanted.GetValueOrDefault(name) == value)
                refused[name] = reason;
            else if (!isFallback)
                _failedListeners.Remove(name);
        }
        string[] changed =
        [
            .. wanted.Keys.Union(_shown.Keys, StringComparer.OrdinalIgnoreCase)
                .Where(name => wanted.GetValueOrDefault(name) != _shown.GetValueOrDefault(name) && !refused.ContainsKey(name))
                .Order(StringComparer.Ordinal),
        ];
        if (changed.Length == 0)
            return refused;

        // First test the changes without publishing them. Options that already fail with the current settings do not count against a change.
        Values before = _shown;
        Lazy<Dictionary<(Type, string?), Exception>> failing = new(() => configuration.Try(before, options.FindFailures));
        Values good = Sift(before, changed, wanted, refused, values =>
            configuration.Try(values, options.FindFailures).FirstOrDefault(failure => !failing.Value.ContainsKey(failure.Key)).Value);

        // Listener failures can be detected only by publishing the values.
        if (good == before || Publish(good) is null)
            return refused;
        changed = [.. changed.Where(name => !refused.ContainsKey(name))];
        if (Publish(before) is { } always)
            HostingLog.ListenerFailed(logger, always);
        else
            good = Sift(before, changed, wanted, refused, Publish);
        foreach (string name in changed.Where(refused.ContainsKey))
            _failedListeners.TryAdd(name, (wanted.GetValueOrDefault(name), refused[name]));
        if (good != _shown)
            Publish(good);
        return refused;
    }

    // Bisects the changes, so that finding one bad value among n takes about 2 log n trials.
    private static Values Sift(
        Values good, string[] changed, IReadOnlyDictionary<string, string> wanted, Dictionary<string, Exception> refused,
        Func<Values, Exception?> judge)
    {
        List<string> suspects = [];
        Take(changed);
        // Retry the rejected values together, leaving out one at a time. A minimum and a maximum, for example, may be valid only in combination.
        if (changed.Length > 2 && suspects.Count is > 1 and <= SuspectsMax)
            _ = suspects.Exists(left => TryTake([.. suspects.Where(name => name != left)]) is null);
        return good;

        void Take(string[] names)
        {
            if (TryTake(names) is not { } failure)
                return;
            if (names is [var name])
            {
                refused[name] = failure;
                suspects.Add(name);
                return;
            }
            Take(names[..(names.Length / 2)]);
            Take(names[(names.Length / 2)..]);
        }

        Exception? TryTake(string[] names)
        {
            Values tried = names.Aggregate(
                good, (values, name) => wanted.TryGetValue(name, out string? value) ? values.SetItem(name, value) : values.Remove(name));
            if (judge(tried) is { } failure)
                return failure;
            good = tried;
            Array.ForEach(names, name => refused.Remove(name));
            return null;
        }
    }

    private Exception? Publish(Values values)
    {
        _shown = values;
        try
        {
            configuration.Show(values);
            return null;
        }
        catch (AggregateException failures)
        {
            return failures.Flatten().InnerExceptions[0];
        }
    }
}
