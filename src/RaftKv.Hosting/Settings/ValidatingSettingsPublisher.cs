using Microsoft.Extensions.Logging;
using RaftKv.Hosting.Running;

namespace RaftKv.Hosting.Settings;

/// <summary>Applies only those setting changes to the configuration that the application can use. Not thread-safe.</summary>
internal sealed class ValidatingSettingsPublisher(
    StoreConfigurationProvider configuration, OptionsBindingValidator validator, SettingsProblemReporter reporter, ILogger logger)
{
    private const int ListenerFallbacksMax = 100;

    // Remembered, because retrying these values would publish them again on every change of another key.
    private readonly List<ListenerRefusal> _listenerRefusals = [];
    private readonly SettingTransactions _transactions = new();
    private SettingValues _published = SettingValues.Empty;
    private SettingValues _desired = SettingValues.Empty;

    /// <summary>The settings of the last update, or null before the first one.</summary>
    public StoredSettings? Stored { get; private set; }

    public bool HasProblems => reporter.RefusedKeys.Count + reporter.InvalidOptions.Count > 0;

    public async Task UpdateAsync(SettingsHistory history, CancellationToken cancellationToken)
    {
        string[] suspects = _published.Differences(_desired);
        _desired = history.Current.CopyInto(_desired, static _ => true);
        _transactions.RecordEvents(history.WatchedEvents, history.Current);
        _transactions.RecordPuts(history.Current);
        SettingsTrials trials = new(validator, _published, _listenerRefusals, cancellationToken);
        // The first trial also shows which options read which settings.
        _ = trials.FailuresOf(_desired);
        ForgetOutdatedRefusals(history.Current, trials);
        Stored = history.Current;
        PublishUnaffectedOptions(history, trials);
        HistorySearchBudget budget = new(trials, _desired.Items.Count);
        IEnumerable<string> heldBackNames = [];
        // Only a listener knows what it accepts. While it refuses a value, it is offered the previous one, so it never sees an outdated good value.
        for (int fallbacks = 0; fallbacks <= (history.IsEmpty ? 0 : ListenerFallbacksMax); fallbacks++)
        {
            LastGoodSettingsFinder finder = new(trials, _transactions, history, budget, history.WithoutDeletedSections(_published), _desired);
            SettingValues valid = await finder.FindAsync(suspects).ConfigureAwait(false);
            heldBackNames = finder.HeldBackNames;
            PublishWhatListenersAccept(valid, history, trials);
            if (_published.Fingerprint == valid.Fingerprint)
                break;
        }
        // A listener refuses a transaction as a whole, so any of its keys may be the cause.
        heldBackNames = heldBackNames.Except(_listenerRefusals.SelectMany(static refusal => refusal.Names), SettingNames.Comparer);
        reporter.Report(Stored, _desired, _published, trials, _transactions, [.. heldBackNames]);
        _transactions.ForgetApplied(_published, _desired, Stored);
    }

    // The search among invalid settings can take seconds, and the other settings must not wait for it.
    private void PublishUnaffectedOptions(SettingsHistory history, SettingsTrials trials)
    {
        SettingValues unaffected = new ValidSettingsSelector(trials, _transactions).SelectUnaffected(_published, _desired);
        int refusalCount = _listenerRefusals.Count;
        PublishWhatListenersAccept(unaffected, history, trials);
        // A listener may accept these values together with the remaining ones.
        _listenerRefusals.RemoveRange(refusalCount, _listenerRefusals.Count - refusalCount);
    }

    private void ForgetOutdatedRefusals(StoredSettings current, SettingsTrials trials)
    {
        if (Stored is not { } previous || _listenerRefusals.Count == 0)
            return;
        string[] writtenNames = [.. current.Names.Union(previous.Names).Where(name => current.ModRevisionOf(name) != previous.ModRevisionOf(name))];
        _listenerRefusals.RemoveAll(refusal => refusal.Names.Any(refused => writtenNames.Any(written => SharesSection(refused, written))));

        // The root is the section only of options that are bound to it. Other top-level settings are unrelated.
        bool SharesSection(string refused, string written) => SettingNames.SectionOf(refused) is { Length: > 0 } section
            ? SettingNames.IsIn(written, section)
            : SettingNames.Comparer.Equals(refused, written) || trials.Reads.Values.Any(reads => reads.HasRead(refused) && reads.HasRead(written));
    }

    // Listener failures can be detected only by publishing the values.
    private void PublishWhatListenersAccept(SettingValues valid, SettingsHistory history, SettingsTrials trials)
    {
        SettingValues previous = history.WithoutDeletedSections(_published);
        Dictionary<UInt128, (SettingValues Values, Exception Error)> failures = [];
        if (valid.Fingerprint == _published.Fingerprint || TryPublish(valid))
            return;
        // The failure may be transient, so the same values get a second try after the rollback.
        failures.Clear();
        // The rollback keeps required settings. Without them, the options' listeners would not be called, and would seem to accept anything.
        SettingValues rolledBack = new SectionSearch(valid, previous, trials, trials.IsNoWorse).Run();
        SettingValues accepted = valid;
        if (TryPublish(rolledBack))
            accepted = new SectionSearch(rolledBack, valid, trials, (current, next) => MayOffer(current, next) && TryPublish(next)).Run();
        else
            HostingLog.ListenerFailed(logger, SettingValueRedactor.Redact(failures[rolledBack.Fingerprint].Error, previous, valid));
        if (_published.Fingerprint != accepted.Fingerprint)
            Publish(accepted);

        string[] refusedNames = accepted.Differences(valid);
        _transactions.RecordListenerRefusal(refusedNames, history.Current);
        foreach ((SettingValues values, Exception error) in failures.Values)
        {
            if (Array.FindAll(refusedNames, name => values[name] == valid[name]) is { Length: > 0 } names)
                _listenerRefusals.Add(new ListenerRefusal(names, values, SettingValueRedactor.Redact(error.Message, previous, valid)));
        }

        bool MayOffer(SettingValues current, SettingValues next) =>
            trials.IsNoWorse(current, next) && !_transactions.ListPrematureChanges(current, next, valid, history.Current, trials).Any();

        bool TryPublish(SettingValues values)
        {
            if (failures.ContainsKey(values.Fingerprint))
                return false;
            // IOptionsMonitor is a listener too, and throws for options that are already known to fail.
            if (Publish(values).FirstOrDefault(error => trials.FailuresOf(values).All(known => known.Message != error.Message)) is not { } thrown)
                return true;
            failures[values.Fingerprint] = (values, thrown);
            return false;
        }
    }

    private IReadOnlyList<Exception> Publish(SettingValues values)
    {
        _published = values;
        return configuration.Publish(values);
    }
}
