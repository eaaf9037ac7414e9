namespace RaftKv.Hosting.Settings;

/// <summary>
/// Applies as many changes as a test accepts. It bisects sibling sections, and descends only into those that fail as a whole, so it never splits a
/// valid section. One bad section among n takes about 2 log n trials.
/// </summary>
/// <param name="start">The values before the changes.</param>
/// <param name="target">The values after all changes.</param>
/// <param name="trials">Provides hints about the cause of a failure.</param>
/// <param name="accepts">Whether a candidate, the second argument, may replace the values that are accepted so far.</param>
internal sealed class SectionSearch(
    SettingValues start, SettingValues target, SettingsTrials trials, Func<SettingValues, SettingValues, bool> accepts)
{
    private const int LeaveOneOutNamesMax = 16;
    private const int LeaveTwoOutNamesMax = 6;

    private SettingValues _accepted = start;

    /// <summary>Small sets of names to leave out, so that the rest may be valid in combination.</summary>
    public static IEnumerable<string[]> ListOmissions(string[] names)
    {
        IEnumerable<string[]> singles = names.Select(static name => new[] { name });
        IEnumerable<string[]> pairs = names.SelectMany((first, index) => names.Skip(index + 1).Select(second => new[] { first, second }));
        return names.Length > LeaveOneOutNamesMax ? [] : names.Length > LeaveTwoOutNamesMax ? singles : singles.Concat(pairs);
    }

    /// <param name="suspects">Names that were refused before. Trying all others first saves the search for them.</param>
    public SettingValues Run(params IEnumerable<string> suspects)
    {
        string[] names = _accepted.Differences(target);
        if (TryApply(names))
            return _accepted;
        // The settings of valid options stay together, even if they span several sections.
        BoundOptions[] failingOptions = trials.FailingOptions(target);
        TryApply(names.Where(name => !failingOptions.Any(options => trials.Reads[options].DependsOn(name))));
        TryApply(names.Except(suspects, SettingNames.Comparer));
        // A section may have failed only because it refers to one that was applied after it.
        for (SettingValues? before = null; before != _accepted;)
        {
            before = _accepted;
            Search(Pending(names));
        }
        return _accepted;
    }

    private void Search(string[] names)
    {
        if (TryApply(names) || names.Length == 1)
            return;
        List<string[]> failedSiblings = [];
        Bisect(SettingNames.SplitIntoSiblings(names), failedSiblings);
        failedSiblings.ForEach(Search);
        ApplyCombination(Pending(names));
    }

    private void Bisect(string[][] siblings, List<string[]> failedSiblings)
    {
        if (TryApply(SettingNames.Flatten(siblings)))
            return;
        if (siblings is [var sibling])
        {
            failedSiblings.Add(sibling);
            return;
        }
        Bisect(siblings[..(siblings.Length / 2)], failedSiblings);
        Bisect(siblings[(siblings.Length / 2)..], failedSiblings);
    }

    // Some values are valid only together, such as a minimum and a maximum, or the required fields of a record.
    private void ApplyCombination(string[] names)
    {
        while (!TryApply(names))
        {
            IEnumerable<string> unconvertibleNames =
                trials.FailuresOf(_accepted.With(names, target)).Select(static failure => failure.UnconvertibleName).OfType<string>();
            string[] rest = [.. names.Except(unconvertibleNames, SettingNames.Comparer)];
            if (rest.Length == names.Length)
            {
                _ = ListOmissions(rest).Any(omitted => TryApply(rest.Except(omitted)));
                return;
            }
            names = rest;
        }
    }

    private string[] Pending(string[] names) => Array.FindAll(names, name => _accepted[name] != target[name]);

    private bool TryApply(IEnumerable<string> names)
    {
        SettingValues candidate = _accepted.With(names, target);
        if (candidate != _accepted && !accepts(_accepted, candidate))
            return false;
        _accepted = candidate;
        return true;
    }
}
