using RaftKv.Commands;

namespace RaftKv.Leases;

/// <summary>
/// Measures time for leases in this process. The running time stands still while no leader is known, and while the process is stopped, suspended or
/// starved, because holders cannot renew then. Not thread-safe: the lease manager's lock guards it.
/// </summary>
/// <param name="time">The clock.</param>
/// <param name="systemClock">
/// The machine's clock, if <paramref name="time"/> is the application's. A step of the application's clock alone is not a pause, and counts in full.
/// </param>
/// <param name="hasLeader">Whether this member knows a leader.</param>
internal sealed class LocalLeaseClock(TimeProvider time, TimeProvider? systemClock, Func<bool> hasLeader)
{
    /// <summary>The interval between the lease manager's passes, in milliseconds.</summary>
    public const int TickMillis = 200;

    // Every pass reads the clock, so a longer step means that the process was paused.
    private const long ProcessPauseThresholdMillis = 500;

    // How much two clocks that run together may differ in one step.
    private const long SkewMillisMax = 50;

    private readonly long _startedAt = time.GetTimestamp();
    private long _systemClockReadAt = systemClock?.GetTimestamp() ?? 0;
    private ClusterTime _now;
    private int _ticksUntilExpiryAllowed;

    /// <summary>False just after a pause, so that the renewals that arrived meanwhile are handled before any lease expires.</summary>
    public bool MayExpireLeases => _ticksUntilExpiryAllowed == 0;

    /// <summary>The wall clock, in milliseconds since 1970.</summary>
    public long WallClockUnixMillis => Math.Max(0, time.GetUtcNow().ToUnixTimeMilliseconds());

    /// <summary>The time since this object was created.</summary>
    public ClusterTime Now()
    {
        // Measured from the start, because rounding each step would lose time under frequent calls.
        long elapsedMillis = (long)time.GetElapsedTime(_startedAt).TotalMilliseconds - _now.MillisIncludingDowntime;
        bool wasAdvancedManually = WasAdvancedManually(elapsedMillis);
        if (elapsedMillis <= 0)
            return _now;
        bool wasPaused = !wasAdvancedManually && elapsedMillis > ProcessPauseThresholdMillis;
        // Do not extend a wait that is running, so that a process that is late for every pass still expires leases at every second pass.
        if (wasPaused && _ticksUntilExpiryAllowed == 0)
            _ticksUntilExpiryAllowed = 2;
        return _now += new ClusterTime(!hasLeader() ? 0 : wasPaused ? ProcessPauseThresholdMillis : elapsedMillis, elapsedMillis);
    }

    /// <summary>Counts a pass of the lease manager.</summary>
    public void Tick()
    {
        Now();
        _ticksUntilExpiryAllowed = Math.Max(0, _ticksUntilExpiryAllowed - 1);
    }

    private bool WasAdvancedManually(long elapsedMillis)
    {
        if (systemClock is null)
            return false;
        (long previousReadAt, _systemClockReadAt) = (_systemClockReadAt, systemClock.GetTimestamp());
        return Math.Abs(elapsedMillis - systemClock.GetElapsedTime(previousReadAt, _systemClockReadAt).TotalMilliseconds) > SkewMillisMax;
    }
}
