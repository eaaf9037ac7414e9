using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Checkers;

/// <summary>
/// Checks that a lock has one holder at a time, and that only the holder writes the keys that it fences, even if a former holder is still running
/// (Raft thesis 6.4).
/// </summary>
/// <remarks>
/// A lock is a key. A transaction acquires it by putting a unique token if the key does not exist. A transaction releases or breaks it by deleting
/// the key if it still has that token. A fenced key has the lock's name under another prefix, and its values begin with the writer's token and a dot.
/// </remarks>
/// <param name="locks">The key prefix of the locks.</param>
/// <param name="fenced">The key prefix of the fenced keys.</param>
internal sealed class LockSafety(string locks, string fenced) : IHistoryChecker
{
    /// <inheritdoc/>
    public string Property => "a lock has one holder at a time";

    /// <inheritdoc/>
    public IReadOnlyList<string> Check(History history)
    {
        ArgumentNullException.ThrowIfNull(history);
        return [.. CheckRevisions(history.RevisionLog), .. CheckClientView(history.Calls)];
    }

    // Checks the store's changes, revision by revision. A revision is atomic, so its fenced writes are checked against the previous holder.
    private IEnumerable<string> CheckRevisions(RevisionLog log)
    {
        Dictionary<string, string> holderByLock = [];
        for (long revision = log.First; log.IsComplete && revision <= log.Last; revision++)
        {
            IReadOnlyList<HistoryChange> changes = log[revision]?.Changes ?? [];
            foreach (HistoryChange write in changes)
            {
                string? holder = StripPrefix(write.Key, fenced) is { } name ? holderByLock.GetValueOrDefault(name, "nobody") : null;
                if (holder is not null && write.Value is { } value && !value.StartsWith($"{holder}.", StringComparison.Ordinal))
                    yield return $"revision {revision} put {value} to {write.Key} while {holder} held its lock.";
            }
            foreach (HistoryChange change in changes)
            {
                if (StripPrefix(change.Key, locks) is not { } name)
                    continue;
                if (change.Value is { } token && holderByLock.TryGetValue(name, out string? holder))
                    yield return $"revision {revision} gave {change.Key} to {token} while {holder} held it.";
                if (change.Value is null)
                    holderByLock.Remove(name);
                else
                    holderByLock[name] = change.Value;
            }
        }
    }

    // Checks the clients' view. A lock is certainly held from the response that grants it until the start of a call that releases or breaks it.
    private IEnumerable<string> CheckClientView(IReadOnlyList<HistoryCall> calls)
    {
        Dictionary<string, string> holderByLock = [];
        HashSet<string> releasedTokens = [];
        IEnumerable<(int At, HistoryCall Call, bool IsEnd)> lockEvents =
        [
            .. calls.Where(call => FindLockAcquiringPut(call.Call) is not null && call.Answer is { Succeeded: true })
                .Select(call => (call.Ended, call, true)),
            .. calls.Where(call => FindLockReleaseGuard(call.Call) is not null).Select(call => (call.Started, call, false)),
        ];
        foreach ((_, HistoryCall call, bool isAcquisition) in lockEvents.OrderBy(lockEvent => lockEvent.At))
        {
            if (!isAcquisition)
            {
                StoreGuard releaseGuard = FindLockReleaseGuard(call.Call)!;
                releasedTokens.Add(releaseGuard.Value!);
                if (holderByLock.GetValueOrDefault(releaseGuard.Key) == releaseGuard.Value)
                    holderByLock.Remove(releaseGuard.Key);
                continue;
            }
            // Skip a late response if another client has already asked to break this hold, because the caller may no longer have the lock.
            StoreStep acquisition = FindLockAcquiringPut(call.Call)!;
            if (releasedTokens.Contains(acquisition.Text!))
                continue;
            if (holderByLock.TryGetValue(acquisition.Key, out string? holder))
                yield return $"{call}: the lock was acquired while {holder} held it, and no release had been requested.";
            holderByLock[acquisition.Key] = acquisition.Text!;
        }
    }

    // Returns the put with which a call acquires a lock, or null.
    private StoreStep? FindLockAcquiringPut(StoreCall call) => call.Then.FirstOrDefault(step =>
        step.Kind == StoreStepKind.Put && StripPrefix(step.Key, locks) is not null && call.Guards.Contains(new StoreGuard(step.Key, null)));

    // Returns the hold that a call releases or breaks, or null.
    private StoreGuard? FindLockReleaseGuard(StoreCall call) => call.Guards.FirstOrDefault(guard =>
        guard.Value is not null && call.Then.Any(step => step.Kind == StoreStepKind.Delete && step.Key == guard.Key)
        && StripPrefix(guard.Key, locks) is not null);

    private static string? StripPrefix(string key, string prefix) => key.StartsWith(prefix, StringComparison.Ordinal) ? key[prefix.Length..] : null;
}
