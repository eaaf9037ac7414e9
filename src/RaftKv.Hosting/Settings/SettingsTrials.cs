namespace RaftKv.Hosting.Settings;

/// <summary>Tests candidate settings during one update, without publishing them. No candidate is tested twice.</summary>
internal sealed class SettingsTrials(
    OptionsBindingValidator validator, SettingValues published, List<ListenerRefusal> listenerRefusals, CancellationToken cancellationToken)
{
    private const string NotText = "The value is not UTF-8 text.";

    private readonly Dictionary<BoundOptions, OptionsTrials> _trialsByOptions =
        validator.ListOptions().ToDictionary(static options => options, options => new OptionsTrials(validator, options, published));

    private readonly Dictionary<UInt128, SettingsFailure[]> _failuresByCandidate = [];
    private SettingValues? _lastTested;

    public int Count => _failuresByCandidate.Count;

    public IReadOnlyDictionary<BoundOptions, ConfigurationReads> Reads =>
        field ??= _trialsByOptions.ToDictionary(static options => options.Key, static options => options.Value.Reads);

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
        [.. FailuresOf(values).Select(static failure => failure.Source).OfType<BoundOptions>().Where(options => !Reads[options].IsEmpty)];

    /// <summary>Returns a failure with a violation that the current settings do not have, or null.</summary>
    public SettingsFailure? FindNewViolation(SettingValues current, SettingValues candidate) =>
        Array.Find(FailuresOf(candidate), failure => FailureOf(failure.Source, current)?.Violations.IsSupersetOf(failure.Violations) != true);

    public bool AddsNoViolation(SettingValues current, SettingValues candidate) => FindNewViolation(current, candidate) is null;

    /// <summary>Also lets failing options exchange one violation for another, as they do while required keys arrive one at a time.</summary>
    public bool IsNoWorse(SettingValues current, SettingValues candidate) => FailuresOf(candidate).All(failure =>
        FailureOf(failure.Source, current) is { } before && !failure.Violations.IsProperSupersetOf(before.Violations)
        && (!failure.IsDisqualifying || before.Violations.IsSupersetOf(failure.Violations))
        && (failure.UnconvertibleName is not { } name || current[name] == candidate[name]));

    private SettingsFailure[] Test(SettingValues values)
    {
        cancellationToken.ThrowIfCancellationRequested();
        string[] changedNames = _lastTested?.Differences(values) ?? [];
        SettingsFailure[] failures =
        [
            .. values.Items.Where(static item => !StoredSettings.IsText(item.Value))
                .Select(static item => new SettingsFailure(item.Key, NotText, [NotText], item.Key)),
            .. _trialsByOptions.Select(options => _lastTested is null || changedNames.Any(options.Value.Reads.DependsOn)
                ? options.Value.FindFailure(values)
                : FailureOf(options.Key, _lastTested)).OfType<SettingsFailure>(),
        ];
        _lastTested = values;
        _failuresByCandidate[values.Fingerprint] = failures;
        return failures;
    }
}
