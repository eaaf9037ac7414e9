namespace RaftKv.Node.Limits;

/// <summary>Follows the first write that a shrunk window admits. Not thread-safe.</summary>
/// <remarks>
/// If the load had caused the latency, this write would be fast. Its age shows the opposite before it completes, which matters because a waiter
/// does not outlast two slow round trips.
/// </remarks>
internal struct ShrinkProbe
{
    private bool _awaitsAdmission;
    private TimeSpan? _admittedAt;

    public void OnShrinking() => _awaitsAdmission = true;

    public void OnAdmitted(TimeSpan now)
    {
        if (_awaitsAdmission)
            (_awaitsAdmission, _admittedAt) = (false, now);
    }

    public void OnCompleted(TimeSpan admittedAt)
    {
        if (admittedAt >= _admittedAt)
            _admittedAt = null;
    }

    /// <summary>Forgets a write that has left the window without completing, because it was held or lost.</summary>
    public void OnWindowEmpty() => _admittedAt = null;

    /// <summary>Returns how long the write has been in flight, or zero if there is none.</summary>
    public readonly TimeSpan AgeAt(TimeSpan now) => now - (_admittedAt ?? now);
}
