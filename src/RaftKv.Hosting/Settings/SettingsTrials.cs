namespace RaftKv.Hosting.Settings;

/// <summary>Tests candidate settings during one update, without publishing them. No candidate is tested twice.</summary>
internal sealed class SettingsTrials(OptionsBindingValidator validator, List<ListenerRefusal> listenerRefusals, CancellationToken cancellationToken)
{
    private readonly Dictionary<BoundOptions, ConfigurationReads> _reads =
        validator.ListOptions().ToDictionary(static options => options, static _ => new ConfigurationReads());

    private readonly Dictionary<UInt128, SettingsFailure[]> _failuresByCandidate = [];
    private SettingValues? _lastTested;

    public int Count => _failuresByCandidate.Count;

    public IReadOnlyDictionary<BoundOptions, ConfigurationReads> Reads => _reads;

    public SettingsFailure[] FailuresOf(SettingValues values) =>
    [
        .. _failuresByCandidate.GetValueOrDefault(values.Fingerprint) ?? Test(values),
        .. listenerRefusals.Where(refusal => refusal.Names.All(name => values[name] == refusal.Values[name]))
            .Select(static refusal => new SettingsFailure(refusal, refusal.Reason, [refusal.Reason])),
    ];

    public SettingsFailure? FailureOf(object source, SettingValues values) =>
        Array.Find(FailuresOf(values), failure => failure.Source.Equals(source));

    /// <summary>The options that fail, except those that fail before they read any setting.</summary>
    public BoundOptions[] FailingOptions(SettingValues values) =>
        [.. FailuresOf(values).Select(static failure => failure.Source).OfType<BoundOptions>().Where(options => !_reads[options].IsEmpty)];

    /// <summary>Returns a failure with a violation that the current settings do not have, or null.</summary>
    public SettingsFailure? FindNewViolation(SettingValues current, SettingValues candidate) =>
        Array.Find(FailuresOf(candidate), failure => FailureOf(failure.Source, current)?.Violations.IsSupersetOf(failure.Violations) != true);

    public bool AddsNoViolation(SettingValues current, SettingValues candidate) => FindNewViolation(current, candidate) is null;

    /// <summary>Also lets failing options exchange one violation for another, as they do while required keys arrive one at a time.</summary>
    public bool IsNoWorse(SettingValues current, SettingValues candidate) => FailuresOf(candidate).All(failure =>
        FailureOf(failure.Source, current) is { } before && !failure.Violations.IsProperSupersetOf(before.Violations)
        && (failure.UnconvertibleName is not { } name || current[name] == candidate[name]));

    private SettingsFailure[] Test(SettingValues values)
    {
        cancellationToken.ThrowIfCancellationRequested();
        string[] changedNames = _lastTested?.Differences(values) ?? [];
        SettingsFailure[] failures =
        [
            .. _reads.Select(options => _lastTested is null || changedNames.Any(options.Value.DependsOn)
                ? validator.FindFailure(options.Key, values, options.Value)
                : FailureOf(options.Key, _lastTested)).OfType<SettingsFailure>(),
        ];
        _lastTested = values;
        _failuresByCandidate[values.Fingerprint] = failures;
        return failures;
    }
}
