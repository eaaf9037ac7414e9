using Microsoft.Extensions.Logging;
using RaftKv.Hosting.Running;
using Values = System.Collections.Immutable.ImmutableDictionary<string, string?>;

namespace RaftKv.Hosting.Settings;

/// <summary>Applies only those setting changes to the configuration that the application can use. Not thread-safe.</summary>
internal sealed class ValidatingSettingsPublisher(StoreConfigurationProvider configuration, OptionsBindingValidator bindingValidator, ILogger logger)
{
    // With more rejected values than this, the search for values that are valid only in combination is skipped.
    private const int CombinationSearchValuesMax = 16;

    // Values that made a listener throw. They are remembered, because retrying them would publish them again on every change of another key.
    private readonly Dictionary<string, (string? Value, Exception Reason)> _valuesRejectedByListeners = new(StringComparer.OrdinalIgnoreCase);
    private Values _publishedValues = Values.Empty.WithComparers(StringComparer.OrdinalIgnoreCase);

    /// <summary>Publishes the valid subset of the wanted settings. Rejected settings keep their previous values.</summary>
    /// <param name="desiredValues">All settings.</param>
    /// <param name="isFallback">
    /// Whether older values replace rejected ones. The rejected values are still in the store, so they stay remembered.
    /// </param>
    /// <returns>The names of the rejected settings, each with the reason.</returns>
    public Dictionary<string, Exception> PublishValidSettings(IReadOnlyDictionary<string, string> desiredValues, bool isFallback = false)
    {
        Dictionary<string, Exception> errorsByName = new(StringComparer.OrdinalIgnoreCase);
        foreach ((string name, (string? value, Exception reason)) in _valuesRejectedByListeners)
        {
            if (desiredValues.GetValueOrDefault(name) == value)
                errorsByName[name] = reason;
            else if (!isFallback)
                _valuesRejectedByListeners.Remove(name);
        }
        string[] changedNames =
        [
            .. desiredValues.Keys.Union(_publishedValues.Keys, StringComparer.OrdinalIgnoreCase)
                .Where(name => desiredValues.GetValueOrDefault(name) != _publishedValues.GetValueOrDefault(name) && !errorsByName.ContainsKey(name))
                .Order(StringComparer.Ordinal),
        ];
        if (changedNames.Length == 0)
            return errorsByName;

        // First test the changes without publishing them. Options that already fail with the current settings do not count against a change.
        Values previousValues = _publishedValues;
        Lazy<Dictionary<(Type, string?), Exception>> baselineFailures = new(
            () => configuration.RunWithTrialSettings(previousValues, bindingValidator.FindFailures));
        Values acceptedValues = ApplyValidChanges(previousValues, changedNames, desiredValues, errorsByName, values =>
            configuration.RunWithTrialSettings(values, bindingValidator.FindFailures).FirstOrDefault(
                failure => !baselineFailures.Value.ContainsKey(failure.Key)).Value);

        // Listener failures can be detected only by publishing the values.
        if (acceptedValues == previousValues || PublishAndGetListenerError(acceptedValues) is null)
            return errorsByName;
        changedNames = [.. changedNames.Where(name => !errorsByName.ContainsKey(name))];
        if (PublishAndGetListenerError(previousValues) is { } unrelatedFailure)
            HostingLog.ListenerFailed(logger, unrelatedFailure);
        else
            acceptedValues = ApplyValidChanges(previousValues, changedNames, desiredValues, errorsByName, PublishAndGetListenerError);
        foreach (string name in changedNames.Where(errorsByName.ContainsKey))
            _valuesRejectedByListeners.TryAdd(name, (desiredValues.GetValueOrDefault(name), errorsByName[name]));
        if (acceptedValues != _publishedValues)
            PublishAndGetListenerError(acceptedValues);
        return errorsByName;
    }

    // Bisects the changes, so that finding one bad value among n takes about 2 log n trials.
    private static Values ApplyValidChanges(
        Values acceptedValues, string[] changedNames, IReadOnlyDictionary<string, string> desiredValues, Dictionary<string, Exception> errorsByName,
        Func<Values, Exception?> validate)
    {
        List<string> rejectedNames = [];
        Bisect(changedNames);
        // Retry the rejected values together, leaving out one at a time. A minimum and a maximum, for example, may be valid only in combination.
        if (changedNames.Length > 2 && rejectedNames.Count is > 1 and <= CombinationSearchValuesMax)
            _ = rejectedNames.Exists(excluded => AcceptOrGetError([.. rejectedNames.Where(name => name != excluded)]) is null);
        return acceptedValues;

        void Bisect(string[] names)
        {
            if (AcceptOrGetError(names) is not { } failure)
                return;
            if (names is [var name])
            {
                errorsByName[name] = failure;
                rejectedNames.Add(name);
                return;
            }
            Bisect(names[..(names.Length / 2)]);
            Bisect(names[(names.Length / 2)..]);
        }

        Exception? AcceptOrGetError(string[] names)
        {
            Values candidate = names.Aggregate(
                acceptedValues, (values, name) =>
                    desiredValues.TryGetValue(name, out string? value) ? values.SetItem(name, value) : values.Remove(name));
            if (validate(candidate) is { } failure)
                return failure;
            acceptedValues = candidate;
            Array.ForEach(names, name => errorsByName.Remove(name));
            return null;
        }
    }

    private Exception? PublishAndGetListenerError(Values values)
    {
        _publishedValues = values;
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
