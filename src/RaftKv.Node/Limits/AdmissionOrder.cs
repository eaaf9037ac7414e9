namespace RaftKv.Node.Limits;

/// <summary>Chooses the next waiter of an <see cref="AdmissionQueue"/>. Not thread-safe.</summary>
/// <remarks>
/// That is the oldest, unless many callers give up. The oldest is then about to give up too, and the cluster would work only for callers that have
/// left.
/// </remarks>
internal sealed class AdmissionOrder(TimeProvider time)
{
    private const int CancellationsMin = 8;
    private const int AdmissionsPerCancellationMax = 16;
    private const int NewestWaitersExaminedMax = 16;

    private static readonly TimeSpan PeriodLength = TimeSpan.FromSeconds(1);

    private long _periodStartedAt;
    private Period _current;
    private Period _previous;

    public void OnCanceled(AdmissionWaiter waiter, long now)
    {
        StartPeriodIfDue(now);
        _current.Cancellations++;
        _current.WaitBeforeCancellations += time.GetElapsedTime(waiter.StartedAt, now);
    }

    public LinkedListNode<AdmissionWaiter> ChooseNext(LinkedList<AdmissionWaiter> waiters, long now)
    {
        StartPeriodIfDue(now);
        LinkedListNode<AdmissionWaiter> oldest = waiters.First!;
        int admissions = ++_current.Admissions + _previous.Admissions;
        int cancellations = _current.Cancellations + _previous.Cancellations;
        if (cancellations < Math.Max(CancellationsMin, admissions / AdmissionsPerCancellationMax) || !oldest.Value.MayOvertake)
            return oldest;
        // A caller that has waited much longer than those who gave up is patient, and must not starve.
        TimeSpan usualPatience = (_current.WaitBeforeCancellations + _previous.WaitBeforeCancellations) / cancellations;
        if (time.GetElapsedTime(oldest.Value.StartedAt, now) > 2 * usualPatience)
            return oldest;
        LinkedListNode<AdmissionWaiter> newest = waiters.Last!;
        for (int i = 0; i < NewestWaitersExaminedMax && !newest.Value.MayOvertake; i++)
            newest = newest.Previous!;
        return newest.Value.MayOvertake ? newest : oldest;
    }

    private void StartPeriodIfDue(long now)
    {
        TimeSpan age = time.GetElapsedTime(_periodStartedAt, now).Duration();
        if (age < PeriodLength)
            return;
        _previous = age < 2 * PeriodLength ? _current : default;
        _current = default;
        _periodStartedAt = now;
    }

    private record struct Period(int Admissions, int Cancellations, TimeSpan WaitBeforeCancellations);
}
