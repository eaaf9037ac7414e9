namespace RaftKv.Hosting.Settings;

/// <summary>
/// Finds the values that a replica would have if it had seen every revision. For each invalid section, it goes back to a valid state, and applies
/// the later states as a running replica did. All of that happens in trials, so listeners see only the result.
/// </summary>
internal sealed class LastGoodSettingsFinder(
    SettingsTrials trials, SettingTransactions transactions, SettingsHistory history, HistorySearchBudget budget, SettingValues published,
    SettingValues desired)
{
    // Each version has two states: one before it, and one after it.
    private const int StatesPerKeyMax = 2 * 100;
    private const int StatesMax = 10 * StatesPerKeyMax;

    private readonly ValidSettingsSelector _selector = new(trials, transactions);

    // The sections that were recovered together with another one, because a transaction spans them.
    private readonly HashSet<string> _joinedSections = new(SettingNames.Comparer);

    /// <inheritdoc cref="ValidSettingsSelector.HeldBackNames"/>
    public IEnumerable<string> HeldBackNames => _selector.HeldBackNames;

    /// <param name="suspects">The names that the last update refused.</param>
    public async Task<SettingValues> FindAsync(string[] suspects)
    {
        SettingValues values = _selector.Select(published, desired, history.Current, suspects);
        if (history.IsEmpty || trials.FailuresOf(desired).Length == 0)
            return values;
        budget.KeepsReserve = true;
        // Failing options come first, because their failure can hide whether a section within them is valid.
        foreach (BoundOptions options in trials.FailingOptions(values).OrderBy(CountKeys).TakeWhile(_ => !budget.IsExhausted))
            values = await RecoverOptionsAsync(options, values).ConfigureAwait(false);
        budget.KeepsReserve = false;
        foreach (string section in ListInvalidSections(values).Where(section => !_joinedSections.Contains(section))
            .TakeWhile(_ => !budget.IsExhausted))
            values = await RecoverSectionAsync(section, values).ConfigureAwait(false);
        // A refused value may depend on a recovered one of another section.
        return _selector.Select(values, desired, history.Current, []);

        int CountKeys(BoundOptions options) => desired.Items.Keys.Count(trials.Reads[options].DependsOn);
    }

    // A record that was refused as a whole counts as one section, with its subsections. The top-level section with the fewest invalid
    // sections comes first, so that a single typo is handled before many refused records exhaust the budget.
    private string[] ListInvalidSections(SettingValues values)
    {
        HashSet<string> sectionsWithValues = new(values.Items.Keys.SelectMany(SettingNames.SectionsAround).Append(""), SettingNames.Comparer);
        return
        [
            .. values.Differences(desired)
                .Select(name => SettingNames.SectionsAround(name).TakeWhile((section, up) => up == 0 || !sectionsWithValues.Contains(section)).Last())
                .Distinct(SettingNames.Comparer).OrderBy(static section => section.Length)
                .GroupBy(static section => section.Split(':')[0], SettingNames.Comparer).OrderBy(static group => group.Count())
                .SelectMany(static group => group),
        ];
    }

    private async Task<SettingValues> RecoverOptionsAsync(BoundOptions options, SettingValues values)
    {
        ConfigurationReads reads = trials.Reads[options];
        HashSet<string> companions = transactions.ListCompanions([.. values.Differences(desired).Where(reads.DependsOn)], trials);
        Func<string, bool> isInScope = name => reads.DependsOn(name) || companions.Contains(name);
        long[] deletions = await history.FindDeletionsAsync(isInScope, 0).ConfigureAwait(false);
        // A refused or deleted key is the likely cause, and has a much shorter history than all keys.
        foreach (IEnumerable<string> names in (IEnumerable<string>[])[values.Differences(desired), desired.Items.Keys])
        {
            IAsyncEnumerable<StoredSettings> states = WalkBackAsync([.. names.Where(isInScope)], deletions);
            (SettingValues replayed, _) = await ReplayAsync(values, isInScope, states, IsValid).ConfigureAwait(false);
            if (IsValid(replayed))
                return replayed;
        }
        return values;

        bool IsValid(SettingValues state) => trials.FailureOf(options, state) is null && trials.IsNoWorse(values, state);
    }

    // Follows only the refused keys, because a section can have many others. If that shows another key to be the cause, it follows that key too.
    private async Task<SettingValues> RecoverSectionAsync(string section, SettingValues values)
    {
        HashSet<string> joinedSections = new(SettingNames.Comparer);
        Func<string, bool> isInScope = name => SettingNames.IsIn(name, section) || joinedSections.Contains(SettingNames.SectionOf(name));
        HashSet<string> followedNames = new(SettingNames.Comparer);
        long[] deletions = [];
        FollowRefusedNames();
        for (int followedCount = 0; followedCount < CountFollowed() && budget.TrySpendRead();)
        {
            followedCount = CountFollowed();
            (SettingValues replayed, long validRevision) =
                await ReplayAsync(values, isInScope, WalkBackAsync(followedNames, deletions), IsValid).ConfigureAwait(false);
            if (IsValid(replayed))
                values = replayed;
            FollowRefusedNames();
            if (deletions.Length == 0 && followedNames.Any(name => values[name] is null || desired[name] is null))
                deletions = await history.FindDeletionsAsync(isInScope, validRevision + 1).ConfigureAwait(false);
        }
        _joinedSections.UnionWith(joinedSections);
        return values;

        bool IsValid(SettingValues state) => trials.AddsNoViolation(values, state);

        int CountFollowed() => followedNames.Count + deletions.Length + joinedSections.Count;

        // Replaying only one section of a transaction would apply that part of it.
        void FollowRefusedNames()
        {
            string[] refusedNames = values.Differences(desired);
            for (int joinedCount = -1; joinedCount < joinedSections.Count;)
            {
                joinedCount = joinedSections.Count;
                followedNames.UnionWith(refusedNames.Where(isInScope));
                joinedSections.UnionWith(transactions.ListCompanions(followedNames, trials)
                    .Where(name => !SettingNames.IsIn(name, section)).Select(SettingNames.SectionOf));
            }
        }
    }

    // Changes only the names in scope. The revision is that of the valid state at which the replay began, or 0 if the history has none.
    private async Task<(SettingValues Values, long ValidRevision)> ReplayAsync(
        SettingValues values, Func<string, bool> isInScope, IAsyncEnumerable<StoredSettings> earlierStates, Func<SettingValues, bool> isValid)
    {
        SettingValues replayed = values.With(values.Differences(published).Where(isInScope), published);
        long validRevision = 0;
        Stack<(SettingValues Values, StoredSettings Stored)> states = new([(history.Current.CopyInto(values, isInScope), history.Current)]);
        StoredSettings later = history.Current;
        await foreach (StoredSettings stored in earlierStates.TakeWhile(_ => budget.TrySpendRead()).ConfigureAwait(false))
        {
            transactions.RecordEarlierState(stored, later);
            later = stored;
            SettingValues state = stored.CopyInto(states.Peek().Values, isInScope);
            if (isValid(state))
            {
                replayed = state;
                validRevision = stored.Revision;
                break;
            }
            if (state != states.Peek().Values)
                states.Push((state, stored));
        }
        if (validRevision == 0 && (states.Count == 1 || budget.IsExhausted))
            return (values, 0);

        string[] refusedNames = [];
        while (states.TryPop(out (SettingValues Values, StoredSettings Stored) state))
        {
            // The current state applies even if no trials are left.
            if (states.Count > 0 && budget.IsExhausted)
                continue;
            replayed = _selector.Select(replayed, state.Values, state.Stored, refusedNames);
            refusedNames = replayed.Differences(state.Values);
        }
        return (replayed, validRevision);
    }

    private IAsyncEnumerable<StoredSettings> WalkBackAsync(HashSet<string> names, long[] deletions) =>
        history.WalkBackAsync(names, deletions).Take((int)Math.Min(StatesMax, (names.Count + deletions.LongLength) * StatesPerKeyMax));
}
