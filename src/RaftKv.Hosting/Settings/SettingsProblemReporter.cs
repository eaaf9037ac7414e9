using Microsoft.Extensions.Logging;
using RaftKv.Hosting.Running;

namespace RaftKv.Hosting.Settings;

/// <summary>Logs each problem with the live settings once, and keeps the current problems for the health check and <c>raftkv doctor</c>.</summary>
internal sealed class SettingsProblemReporter(string? storeKey, ILogger logger)
{
    private HashSet<(string Name, long Revision, bool HasValue)> _refusals = [];
    private volatile string[] _refusedKeys = [];
    private volatile BoundOptions[] _invalidOptions = [];
    private bool _hasWarnedOfEmptyPart;

    public string? StoreKey => storeKey;

    public IReadOnlyList<string> RefusedKeys => _refusedKeys;

    /// <summary>The options that have live settings, and that cannot be created.</summary>
    public IReadOnlyList<BoundOptions> InvalidOptions => _invalidOptions;

    /// <summary>Reports the settings that differ from the stored ones, except those that only wait for another.</summary>
    public void Report(
        StoredSettings stored, SettingValues desired, SettingValues published, SettingsTrials trials, SettingTransactions transactions,
        string[] heldBackNames)
    {
        if (!_hasWarnedOfEmptyPart && stored.Names.FirstOrDefault(SettingNames.HasEmptyPart) is { } odd)
        {
            _hasWarnedOfEmptyPart = true;
            HostingLog.SettingNameHasEmptyPart(logger, stored.KeyOf(odd), odd, stored.Prefix);
        }

        string[] refusedNames = [.. published.Differences(desired).Except(heldBackNames, SettingNames.Comparer)];
        HashSet<(string, long, bool)> refusals = [.. refusedNames.Select(name => (name, stored.ModRevisionOf(name), published[name] is not null))];
        foreach ((string name, long revision, bool hasValue) in refusals.Except(_refusals))
        {
            string effect = hasValue ? "its last good value stays in effect" : "the application's default applies, as no good value is known";
            if (heldBackNames.Length > 0 && transactions.ListCompanions([name], trials).Overlaps(heldBackNames))
                effect += ", and its options hold back the rest of its transaction";
            HostingLog.SettingRefused(logger, stored.KeyOf(name), revision == 0 ? stored.Revision : revision, effect, Explain(name));
        }
        BoundOptions[] invalidOptions = [.. trials.FailingOptions(published).Where(options => stored.Names.Any(trials.Reads[options].HasRead))];
        foreach (BoundOptions options in invalidOptions.Except(_invalidOptions))
        {
            string reason = SettingValueRedactor.Redact(trials.FailureOf(options, published)!, published, published, trials);
            HostingLog.OptionsInvalid(logger, options.ToString(), reason);
        }
        _refusals = refusals;
        _refusedKeys = [.. refusedNames.Select(stored.KeyOf)];
        _invalidOptions = invalidOptions;

        // If a whole record is refused, a valid key alone fails only for lack of the others. The record's failure names the real cause.
        string Explain(string name)
        {
            string section = SettingNames.SectionOf(name);
            SettingValues tested = published.With(name, desired[name]);
            if (section.Length > 0 && trials.FindNewViolation(published, tested)?.UnconvertibleName is null
                && !published.Items.Keys.Any(other => SettingNames.IsIn(other, section)))
                tested = published.With(refusedNames.Where(other => SettingNames.IsIn(other, section)), desired);
            if (trials.AddsNoViolation(published, tested))
                tested = published.With(transactions.ListCompanions([name], trials), desired);
            return trials.FindNewViolation(published, tested) is { } failure
                ? SettingValueRedactor.Redact(failure, tested, published, trials)
                : "It depends on another setting that cannot be used.";
        }
    }
}
