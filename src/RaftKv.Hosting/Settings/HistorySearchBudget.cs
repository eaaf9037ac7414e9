namespace RaftKv.Hosting.Settings;

/// <summary>Bounds the reads and trials that one update spends on earlier values, however many sections are invalid.</summary>
internal sealed class HistorySearchBudget(SettingsTrials trials, int keyCount)
{
    // A read or a trial handles all keys, so many keys allow fewer steps.
    private const int HandledKeysMax = 400_000;
    private const int StepsMin = 400;
    private const int StepsMax = 10_000;

    private readonly int _stepLimit = Math.Clamp(HandledKeysMax / (keyCount + 1), StepsMin, StepsMax);
    private int? _trialsBeforeSearch;
    private int _reads;

    /// <summary>Whether a quarter is held back, so that options that nothing can repair leave some steps for the other sections.</summary>
    public bool KeepsReserve { get; set; }

    public bool IsExhausted => Math.Max(_reads, (trials.Count - _trialsBeforeSearch) ?? 0) >= (KeepsReserve ? _stepLimit * 3 / 4 : _stepLimit);

    /// <summary>Counts a read of the history, unless the budget is exhausted. Trials count from the first read on.</summary>
    public bool TrySpendRead()
    {
        if (IsExhausted)
            return false;
        _trialsBeforeSearch ??= trials.Count;
        _reads++;
        return true;
    }
}
