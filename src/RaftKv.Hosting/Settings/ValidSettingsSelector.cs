namespace RaftKv.Hosting.Settings;

/// <summary>Decides which changes apply when the stored settings move from one state to the next.</summary>
internal sealed class ValidSettingsSelector(SettingsTrials trials, SettingTransactions transactions)
{
    private const int RemovalTrialsMax = 100;

    /// <summary>The changes that the last selection left out only because another change of their transaction was refused.</summary>
    public HashSet<string> HeldBackNames { get; } = new(SettingNames.Comparer);

    /// <summary>Returns the target, except that refused settings and the rest of their transactions keep their current values or have none.</summary>
    /// <param name="current">The values before the changes.</param>
    /// <param name="target">The values after all changes.</param>
    /// <param name="state">The keys that the changes come from.</param>
    /// <param name="suspects">The names that were refused before.</param>
    public SettingValues Select(SettingValues current, SettingValues target, StoredSettings state, string[] suspects)
    {
        HeldBackNames.Clear();
        while (true)
        {
            SettingValues accepted = SelectValid(current, target.With(HeldBackNames, current), suspects);
            int heldBackCount = HeldBackNames.Count;
            if (accepted != target)
                HeldBackNames.UnionWith(transactions.ListPrematureChanges(current, accepted, target, state, trials));
            if (HeldBackNames.Count == heldBackCount)
                return accepted;
        }
    }

    /// <summary>If the target has invalid options, applies only the changes that do not concern them. Otherwise applies nothing.</summary>
    public SettingValues SelectUnaffected(SettingValues current, SettingValues target)
    {
        ConfigurationReads[] failing = [.. trials.FailingOptions(target).Select(options => trials.Reads[options])];
        if (failing.Length == 0)
            return current;
        string[] changedNames = current.Differences(target);
        HashSet<string> waiting = new(changedNames.Where(name => failing.Any(reads => reads.DependsOn(name))), SettingNames.Comparer);
        waiting.UnionWith(trials.FailuresOf(target).Select(static failure => failure.Source).OfType<ListenerRefusal>()
            .SelectMany(static refusal => refusal.Names));
        // Valid options that share a waiting setting wait as a whole, so that they never see half of a transaction.
        for (int count = 0; count < waiting.Count;)
        {
            count = waiting.Count;
            foreach (ConfigurationReads reads in trials.Reads.Values.Where(reads => waiting.Any(reads.HasRead)))
                waiting.UnionWith(changedNames.Where(reads.DependsOn));
        }
        SettingValues candidate = current.With(changedNames.Except(waiting, SettingNames.Comparer), target);
        return trials.AddsNoViolation(current, candidate) ? candidate : current;
    }

    private SettingValues SelectValid(SettingValues current, SettingValues target, string[] suspects)
    {
        if (trials.FailuresOf(target).Length == 0)
            return target;
        SettingValues accepted = new SectionSearch(current, target, trials, trials.AddsNoViolation).Run(suspects);
        if (trials.FailuresOf(accepted).Length == 0)
            return accepted;

        // Some options failed before these changes too. They must block nothing, but they may be valid without some of their settings.
        accepted = new SectionSearch(accepted, target, trials, trials.IsNoWorse).Run(suspects);
        string[] changedNames = current.Differences(accepted);
        foreach (BoundOptions options in trials.FailingOptions(accepted).Where(options => changedNames.Any(trials.Reads[options].DependsOn)))
        {
            if (FindValidSubset(options, accepted) is { } subset)
                accepted = new SectionSearch(subset, target, trials, trials.IsNoWorse).Run();
        }
        return accepted;
    }

    private SettingValues? FindValidSubset(BoundOptions options, SettingValues values)
    {
        string[] names = [.. values.Items.Keys.Where(trials.Reads[options].DependsOn).Order(SettingNames.Comparer)];
        return SectionSearch.ListOmissions(names).Concat(ListSectionRemovals(names)).Take(RemovalTrialsMax)
            .Select(removed => values.With(removed, SettingValues.Empty))
            .FirstOrDefault(subset => trials.FailureOf(options, subset) is null && trials.IsNoWorse(values, subset));
    }

    // Goes from large parts to small ones. Removing a part finds a bad one. Removing its siblings finds a good one, if at least one is required.
    private static IEnumerable<string[]> ListSectionRemovals(string[] names)
    {
        Queue<(string[][] Siblings, string[] Parent)> parts = new([([names], names)]);
        while (parts.TryDequeue(out (string[][] Siblings, string[] Parent) part))
        {
            string[] partNames = SettingNames.Flatten(part.Siblings);
            yield return partNames;
            yield return [.. part.Parent.Except(partNames)];
            if (partNames.Length < 2)
                continue;
            if (part.Siblings.Length == 1)
                part = (SettingNames.SplitIntoSiblings(partNames), partNames);
            parts.Enqueue((part.Siblings[..(part.Siblings.Length / 2)], part.Parent));
            parts.Enqueue((part.Siblings[(part.Siblings.Length / 2)..], part.Parent));
        }
    }
}
