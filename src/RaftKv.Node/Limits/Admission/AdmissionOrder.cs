namespace RaftKv.Node.Limits;

/// <summary>Chooses the next waiter of an <see cref="AdmissionQueue"/>. Not thread-safe.</summary>
/// <remarks>
/// That is the oldest, unless many callers give up in a lasting backlog. The oldest is then about to give up too, and the cluster would work only for
/// callers that have left. So the newest waiter goes first that shares neither a key nor its token with an earlier one.
/// </remarks>
internal sealed class AdmissionOrder(TimeProvider time)
{
    private const int CanceledTokensMin = 8;
    private const int AdmissionsPerCancellationMax = 16;

    // Bounds the work for one admission, because Raft's loop needs the queue's lock.
    private const int StepsMax = 256;

    private static readonly TimeSpan PeriodLength = TimeSpan.FromSeconds(1);

    private readonly WriteConflictGraph _conflicts = new();
    private readonly Dictionary<CancellationToken, WriteConflictGraph.Write> _lastWritesByToken = [];
    private readonly HashSet<CancellationToken> _canceledTokens = [];
    private LinkedListNode<AdmissionWaiter>? _lastInGraph;
    private long _periodStartedAt;
    private Period _current;
    private Period _previous;

    public void OnCanceled(AdmissionWaiter waiter, long now)
    {
        StartPeriodIfDue(now);
        if (_canceledTokens.Count < CanceledTokensMin && _canceledTokens.Add(waiter.Request.CallerToken))
            _current.CanceledTokens++;
        _current.Cancellations++;
        _current.WaitBeforeCancellations += time.GetElapsedTime(waiter.StartedAt, now);
    }

    /// <summary>Call this before a waiter leaves its list.</summary>
    public void OnLeaving(LinkedListNode<AdmissionWaiter> entry)
    {
        if (entry == _lastInGraph)
            _lastInGraph = entry.Previous;
        if (entry.Value.Conflicts is { } write)
            _conflicts.Remove(write);
    }

    public LinkedListNode<AdmissionWaiter> ChooseNext(LinkedList<AdmissionWaiter> waiters, bool isLastingBacklog, TimeSpan waitMax, long now)
    {
        StartPeriodIfDue(now);
        LinkedListNode<AdmissionWaiter> oldest = waiters.First!;
        int admissions = ++_current.Admissions + _previous.Admissions;
        int cancellations = _current.Cancellations + _previous.Cancellations;
        if (!isLastingBacklog || _current.CanceledTokens + _previous.CanceledTokens < CanceledTokensMin
            || cancellations < admissions / AdmissionsPerCancellationMax || !oldest.Value.MayOvertake)
        {
            return oldest;
        }
        // A caller that has waited much longer than those who gave up is patient, and must not starve.
        TimeSpan usualPatience = (_current.WaitBeforeCancellations + _previous.WaitBeforeCancellations) / cancellations;
        TimeSpan longestWait = time.GetElapsedTime(oldest.Value.StartedAt, now);
        if (longestWait > 2 * usualPatience || longestWait > 0.9 * waitMax)
            return oldest;
        ExtendGraph(oldest);
        LinkedListNode<AdmissionWaiter>? candidate = _lastInGraph;
        for (int step = 0; step < StepsMax && candidate is not null; step++, candidate = candidate.Previous)
        {
            if (candidate.Value.MayOvertake && !candidate.Value.Conflicts!.IsBlocked)
                return candidate;
        }
        return oldest;
    }

    // The graph always holds the oldest waiters without a gap, so it knows every blocker of each.
    private void ExtendGraph(LinkedListNode<AdmissionWaiter> oldest)
    {
        for (int steps = 0; steps < StepsMax && (_lastInGraph is null ? oldest : _lastInGraph.Next) is { } next; _lastInGraph = next)
        {
            WriteKeys keys = next.Value.Request.Keys.List();
            steps += Math.Max(1, keys.Intervals.Count);
            _conflicts.Add(next.Value.Conflicts = new(), keys);
            if (next.Value.Request.CallerToken is { CanBeCanceled: true } token)
                FollowSameToken(next.Value.Conflicts, token);
        }
    }

    private void FollowSameToken(WriteConflictGraph.Write write, CancellationToken token)
    {
        if (_lastWritesByToken.TryGetValue(token, out WriteConflictGraph.Write? earlier))
        {
            write.Follow(earlier);
            earlier.OnLeft = null;
        }
        _lastWritesByToken[token] = write;
        write.OnLeft = () => _lastWritesByToken.Remove(token);
    }

    private void StartPeriodIfDue(long now)
    {
        TimeSpan age = time.GetElapsedTime(_periodStartedAt, now).Duration();
        if (age < PeriodLength)
            return;
        _previous = age < 2 * PeriodLength ? _current : default;
        _current = default;
        _canceledTokens.Clear();
        _periodStartedAt = now;
    }

    private record struct Period(int Admissions, int Cancellations, int CanceledTokens, TimeSpan WaitBeforeCancellations);
}
