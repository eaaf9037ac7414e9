using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Checkers;

/// <summary>
/// Checks that a watch delivers every revision exactly once, complete and in order, across interruptions. It also checks that all watches deliver the
/// same changes (Raft 5.3, State Machine Safety).
/// </summary>
public sealed class WatchOrder : IHistoryChecker
{
    /// <inheritdoc/>
    public string Property => "watches see every revision once and in order";

    /// <inheritdoc/>
    public IReadOnlyList<string> Check(History history)
    {
        ArgumentNullException.ThrowIfNull(history);
        RevisionLog log = history.Revisions;
        List<string> violations = [];
        Dictionary<string, long> nextRevisionByWatch = [];
        foreach (HistoryEvent historyEvent in history.Events)
        {
            switch (historyEvent)
            {
                case WatchStarted started:
                    nextRevisionByWatch[started.Actor] = started.FromRevision;
                    break;
                case WatchRefused refused when refused.CompactedRevision <= nextRevisionByWatch.GetValueOrDefault(refused.Actor):
                    violations.Add(
                        $"{refused.Actor} was told that revision {nextRevisionByWatch[refused.Actor]} is compacted, but the store was only "
                        + $"compacted up to {refused.CompactedRevision}.");
                    break;
                case WatchDelivered delivered:
                    CheckDelivery(delivered, nextRevisionByWatch, log, violations);
                    break;
                default:
                    break;
            }
        }
        return violations;
    }

    private static void CheckDelivery(
        WatchDelivered delivered, Dictionary<string, long> nextRevisionByWatch, RevisionLog log, List<string> violations)
    {
        string watch = delivered.Actor;
        long expected = nextRevisionByWatch.GetValueOrDefault(watch, 2);
        IReadOnlyList<HistoryChange> changes = delivered.Changes;
        // Split the batch into runs of one revision. A revision that appears in two runs was delivered twice.
        for (int start = 0, end; start < changes.Count; start = end)
        {
            long revision = changes[start].Revision;
            for (end = start + 1; end < changes.Count && changes[end].Revision == revision;)
                end++;
            if (revision < expected)
                violations.Add($"{watch} got revision {revision} again or out of order, after {expected - 1}.");
            for (; expected < revision; expected++)
            {
                if (log[expected] is { } missed)
                    violations.Add($"{watch} missed revision {expected}, which {missed.Watch} saw.");
            }
            if (log[revision] is { } known && !AreChangesEqual(known.Changes, changes, start, end))
            {
                violations.Add($"{watch} saw revision {revision} as {string.Join(' ', changes.Take(start..end))}, but {known.Watch} saw it as "
                    + $"{string.Join(' ', known.Changes)}.");
            }
            expected = Math.Max(expected, revision + 1);
        }
        if (delivered.Through < expected - 1)
            violations.Add($"{watch} was given revision {expected - 1} in a batch that claims to end at revision {delivered.Through}.");
        for (; expected <= delivered.Through; expected++)
        {
            if (log[expected] is { } missed)
                violations.Add($"{watch} missed revision {expected}, which {missed.Watch} saw.");
        }
        nextRevisionByWatch[watch] = expected;
    }

    private static bool AreChangesEqual(IReadOnlyList<HistoryChange> known, IReadOnlyList<HistoryChange> changes, int start, int end)
    {
        if (known.Count != end - start)
            return false;
        for (int i = 0; i < known.Count; i++)
        {
            if (known[i] != changes[start + i])
                return false;
        }
        return true;
    }
}
