using Microsoft.Extensions.Options;

namespace RaftKv.Hosting.Settings;

/// <summary>Tests one options instance with candidate settings during one update, and compares what happens with the published settings.</summary>
internal sealed class OptionsTrials(OptionsBindingValidator validator, BoundOptions options, SettingValues published)
{
    private const string UnvalidatedChange = "A change was not validated.";

    private bool _hasHungValidator;

    public ConfigurationReads Reads { get; } = new();

    private BindingAttempt PublishedAttempt => field ??= validator.Bind(options, published, Reads);

    /// <summary>Returns why the options cannot be created from the settings without loss, or null if they can.</summary>
    public SettingsFailure? FindFailure(SettingValues settings)
    {
        BindingAttempt attempt = _hasHungValidator ? PublishedAttempt : validator.Bind(options, settings, Reads);
        SettingsFailure? failure = attempt.Failure is not { } thrown ? null : new SettingsFailure(
            options, thrown.Message, thrown is OptionsValidationException invalid ? [.. invalid.Failures] : [thrown.Message],
            attempt.SuspectOf(thrown));
        bool isUnvalidated = attempt.HasFailedAsynchronously;
        // A search has hundreds of trials, and must not wait for the timeout in each.
        _hasHungValidator = isUnvalidated && attempt.Failure is TimeoutException && PublishedAttempt.Failure is TimeoutException;
        if ((attempt.Swallowed.Length == 0 && !isUnvalidated) || !published.Differences(settings).Any(Reads.DependsOn))
            return failure;
        if (FindLosses(attempt, settings) is [var firstLoss, ..] losses)
        {
            string message = $"{BindingAttempt.Unwrap(firstLoss).Message} {failure?.Message}".TrimEnd();
            HashSet<string> violations = [.. losses.Select(static loss => BindingAttempt.Unwrap(loss).Message), .. failure?.Violations ?? []];
            return new SettingsFailure(options, message, violations, attempt.SuspectOf(firstLoss), IsDisqualifying: true);
        }
        // While the validator's service is down, all settings fail in the same way. That must not let a change pass as no worse.
        return isUnvalidated ? failure! with { Violations = [.. failure!.Violations, UnvalidatedChange], IsDisqualifying = true } : failure;
    }

    // A loss repeats, unlike an exception from a first initialization. Comparing types as well covers messages that differ each time.
    private Exception[] FindLosses(BindingAttempt attempt, SettingValues settings)
    {
        if (attempt.Swallowed.Length == 0 || !attempt.SwallowedBeyond(PublishedAttempt, TypeAndMessageOf).Any())
            return [];
        BindingAttempt repetition = validator.Bind(options, settings, Reads);
        return Repeated(TypeAndMessageOf) is [_, ..] losses ? losses : Repeated(static thrown => BindingAttempt.Unwrap(thrown).GetType());

        Exception[] Repeated<TKind>(Func<Exception, TKind> kindOf) =>
        [
            .. attempt.SwallowedBeyond(PublishedAttempt, kindOf)
                .IntersectBy(repetition.SwallowedBeyond(PublishedAttempt, kindOf).Select(kindOf), kindOf),
        ];
    }

    private static (Type, string) TypeAndMessageOf(Exception thrown) =>
        (BindingAttempt.Unwrap(thrown).GetType(), BindingAttempt.Unwrap(thrown).Message);
}
