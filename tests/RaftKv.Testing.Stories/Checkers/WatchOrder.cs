using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Checkers;

/// <summary>
/// Checks that a watch delivers every revision exactly once, complete and in order, across interruptions. It also checks that all watches deliver the
/// same changes (Raft 5.3, State Machine Safety).
/// </summary>
internal sealed class WatchOrder : IHistoryChecker
{
    /// <inheritdoc/>
    public string Property => "watches see every revision once and in order";

    /// <inheritdoc/>
    public IReadOnlyList<string> Check(History history)
    {
        ArgumentNullException.ThrowIfNull(history);
        RevisionLog log = history.RevisionLog;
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
                case WatchDelivered delivery:
                    CheckDelivery(delivery, nextRevisionByWatch, log, violations);
                    break;
                default:
                    break;
            }
        }
        return violations;
    }

    private static void CheckDelivery(
        WatchDelivered delivery, Dictionary<string, long> nextRevisionByWatch, RevisionLog log, List<string> violations)
    {
        string watchName = delivery.Actor;
        long expectedRevision = nextRevisionByWatch.GetValueOrDefault(watchName, 2);
        IReadOnlyList<HistoryChange> changes = delivery.Changes;
        // Split the batch into runs of one revision. A revision that appears in two runs was delivered twice.
        for (int start = 0, end; start < changes.Count; start = end)
        {
            long revision = changes[start].Revision;
            for (end = start + 1; end < changes.Count && changes[end].Revision == revision;)
                end++;
            if (revision < expectedRevision)
                violations.Add($"{watchName} got revision {revision} again or out of order, after {expectedRevision - 1}.");
            for (; expectedRevision < revision; expectedRevision++)
            {
                if (log[expectedRevision] is { } missedRevision)
                    violations.Add($"{watchName} missed revision {expectedRevision}, which {missedRevision.Watch} saw.");
            }
            if (log[revision] is { } loggedRevision && !AreChangesEqual(loggedRevision.Changes, changes, start, end))
            {
                violations.Add(
                    $"{watchName} saw revision {revision} as {string.Join(' ', changes.Take(start..end))}, but {loggedRevision.Watch} saw it as "
                    + $"{string.Join(' ', loggedRevision.Changes)}.");
            }
            expectedRevision = Math.Max(expectedRevision, revision + 1);
        }
        if (delivery.Through < expectedRevision - 1)
            violations.Add($"{watchName} was given revision {expectedRevision - 1} in a batch that claims to end at revision {delivery.Through}.");
        for (; expectedRevision <= delivery.Through; expectedRevision++)
        {
            if (log[expectedRevision] is { } missedRevision)
                violations.Add($"{watchName} missed revision {expectedRevision}, which {missedRevision.Watch} saw.");
        }
        nextRevisionByWatch[watchName] = expectedRevision;
    }

    private static bool AreChangesEqual(IReadOnlyList<HistoryChange> loggedChanges, IReadOnlyList<HistoryChange> changes, int start, int end)
    {
        if (loggedChanges.Count != end - start)
            return false;
        for (int i = 0; i < loggedChanges.Count; i++)
        {
            if (loggedChanges[i] != changes[start + i])
                return false;
        }
        return true;
    }
}
