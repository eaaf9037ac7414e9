namespace RaftKv.Node.Links;

/// <summary>Spaces a host's trials, because each loads the other links, and may move the leadership. Not thread-safe.</summary>
/// <remarks>All times are in election timeouts.</remarks>
internal sealed class LinkTrialSchedule
{
    private const int PauseMin = 2;
    private const int PauseMax = 16;
    private const int ProbationMin = 20;
    private const int ProbationMax = 640;
    private const int RecoveredAfter = 5;

    private long _now;
    private long _lastSlowAt;
    private long _nextTrialAt;
    private long _probationEndsAt;
    private int _pause = PauseMin;
    private int _probation = ProbationMin;

    /// <summary>Called once in each election timeout. Returns whether a trial is due.</summary>
    /// <param name="isSlow">Whether this host's links hold up a group that it leads.</param>
    /// <param name="isLoadInherited">Whether any successor would be as slow; see <see cref="InheritedLoadDetector"/>.</param>
    public bool Advance(bool isSlow, bool isLoadInherited = false)
    {
        _now++;
        if (isSlow)
            _lastSlowAt = _now;
        if (_now - _lastSlowAt >= RecoveredAfter)
            (_pause, _nextTrialAt) = (PauseMin, 0);
        if (_now - _lastSlowAt >= 2 * RecoveredAfter && _now < _probationEndsAt)
            (_probation, _probationEndsAt) = (ProbationMin, 0);
        if (!isSlow || isLoadInherited || _now < _nextTrialAt || _now < _probationEndsAt)
            return false;
        // The pause grows slowly, because the first trials must match a large backlog, and a good link can fail them.
        (_nextTrialAt, _pause) = (_now + _pause, Math.Min(_pause + 1, PauseMax));
        return true;
    }

    /// <summary>
    /// Records that this host has taken over after a trial. If its links then prove no better, the trial was misleading. The next one waits longer
    /// each time, so that the leadership does not circulate.
    /// </summary>
    public void OnTakeover()
    {
        if (_now >= _probationEndsAt)
            (_lastSlowAt, _probationEndsAt, _probation) = (_now, _now + _probation, Math.Min(2 * _probation, ProbationMax));
    }
}
