using Microsoft.Extensions.Logging;
using RaftKv.Hosting.Running;
using Values = System.Collections.Immutable.ImmutableDictionary<string, string?>;

namespace RaftKv.Hosting.Settings;

/// <summary>Applies only those setting changes to the configuration that the application can use. Not thread-safe.</summary>
internal sealed class ValidatingSettingsPublisher(StoreConfigurationProvider configuration, OptionsBindingTester tester, ILogger logger)
{
    // With more rejected values than this, the search for values that are valid only in combination is skipped.
    private const int CombinationSearchMax = 16;

    // Values that made a listener throw. They are remembered, because retrying them would publish them again on every change of another key.
    private readonly Dictionary<string, (string? Value, Exception Reason)> _listenerRejections = new(StringComparer.OrdinalIgnoreCase);
    private Values _published = Values.Empty.WithComparers(StringComparer.OrdinalIgnoreCase);

    /// <summary>Publishes the valid subset of the wanted settings. Rejected settings keep their previous values.</summary>
    /// <param name="desired">All settings.</param>
    /// <param name="isFallback">
    /// Whether older values replace rejected ones. The rejected values are still in the store, so they stay remembered.
    /// </param>
    /// <returns>The names of the rejected settings, each with the reason.</returns>
    public Dictionary<string, Exception> PublishValid(IReadOnlyDictionary<string, string> desired, bool isFallback = false)
    {
        Dictionary<string, Exception> refused = new(StringComparer.OrdinalIgnoreCase);
        foreach ((string name, (string? value, Exception reason)) in _listenerRejections)
        {
            if (desired.GetValueOrDefault(name) == value)
                refused[name] = reason;
            else if (!isFallback)
                _listenerRejections.Remove(name);
        }
        string[] changed =
        [
            .. desired.Keys.Union(_published.Keys, StringComparer.OrdinalIgnoreCase)
                .Where(name => desired.GetValueOrDefault(name) != _published.GetValueOrDefault(name) && !refused.ContainsKey(name))
                .Order(StringComparer.Ordinal),
        ];
        if (changed.Length == 0)
            return refused;

        // First test the changes without publishing them. Options that already fail with the current settings do not count against a change.
        Values before = _published;
        Lazy<Dictionary<(Type, string?), Exception>> baselineFailures = new(() => configuration.RunWithTrialSettings(before, tester.FindFailures));
        Values accepted = FilterValid(before, changed, desired, refused, values =>
            configuration.RunWithTrialSettings(values, tester.FindFailures).FirstOrDefault(
                failure => !baselineFailures.Value.ContainsKey(failure.Key)).Value);

        // Listener failures can be detected only by publishing the values.
        if (accepted == before || Publish(accepted) is null)
            return refused;
        changed = [.. changed.Where(name => !refused.ContainsKey(name))];
        if (Publish(before) is { } unrelatedFailure)
            HostingLog.ListenerFailed(logger, unrelatedFailure);
        else
            accepted = FilterValid(before, changed, desired, refused, Publish);
        foreach (string name in changed.Where(refused.ContainsKey))
            _listenerRejections.TryAdd(name, (desired.GetValueOrDefault(name), refused[name]));
        if (accepted != _published)
            Publish(accepted);
        return refused;
    }

    // Bisects the changes, so that finding one bad value among n takes about 2 log n trials.
    private static Values FilterValid(
        Values accepted, string[] changed, IReadOnlyDictionary<string, string> desired, Dictionary<string, Exception> refused,
        Func<Values, Exception?> validate)
    {
        List<string> rejectedNames = [];
        Bisect(changed);
        // Retry the rejected values together, leaving out one at a time. A minimum and a maximum, for example, may be valid only in combination.
        if (changed.Length > 2 && rejectedNames.Count is > 1 and <= CombinationSearchMax)
            _ = rejectedNames.Exists(excluded => TryAccept([.. rejectedNames.Where(name => name != excluded)]) is null);
        return accepted;

        void Bisect(string[] names)
        {
            if (TryAccept(names) is not { } failure)
                return;
            if (names is [var name])
            {
                refused[name] = failure;
                rejectedNames.Add(name);
                return;
            }
            Bisect(names[..(names.Length / 2)]);
            Bisect(names[(names.Length / 2)..]);
        }

        Exception? TryAccept(string[] names)
        {
            Values candidate = names.Aggregate(
                accepted, (values, name) => desired.TryGetValue(name, out string? value) ? values.SetItem(name, value) : values.Remove(name));
            if (validate(candidate) is { } failure)
                return failure;
            accepted = candidate;
            Array.ForEach(names, name => refused.Remove(name));
            return null;
        }
    }

    private Exception? Publish(Values values)
    {
        _published = values;
        try
        {
            configuration.Publish(values);
            return null;
        }
        catch (AggregateException failures)
        {
            return failures.Flatten().InnerExceptions[0];
        }
    }
}
