using RaftKv.Storage;

namespace RaftKv.Node.Threads;

/// <summary>
/// The default clock of nodes. It includes the time that the machine sleeps (<see cref="ContinuousClock"/>). Its timers fire on a dedicated thread,
/// because those of <see cref="TimeProvider.System"/> depend on the thread pool.
/// </summary>
/// <remarks>All nodes of a process share that thread, so a callback must be quick, such as waking a thread or closing a connection.</remarks>
internal sealed class TimerThreadTimeProvider : TimeProvider
{
    private readonly object _gate = new();
    private readonly HashSet<ThreadTimer> _timers = [];
    private readonly List<ThreadTimer> _dueTimers = [];

    // When the thread next checks the timers.
    private long _wakeTimestamp = long.MaxValue;
    private bool _isTimerThreadRunning;

    private TimerThreadTimeProvider()
    {
    }

    public static TimerThreadTimeProvider Instance { get; } = new();

    public override long TimestampFrequency => ContinuousClock.Instance.TimestampFrequency;

    /// <summary>Returns the given clock, or this one instead of the system clock.</summary>
    public static TimeProvider ReplaceIfSystemClock(TimeProvider clock) => clock == System ? Instance : clock;

    public override long GetTimestamp() => ContinuousClock.Instance.GetTimestamp();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        ThreadTimer timer = new(this, callback, state);
        timer.Change(dueTime, period);
        return timer;
    }

    private void ScheduleTimer(ThreadTimer timer, TimeSpan dueTime, TimeSpan period)
    {
        using (Uninterruptible.Enter(_gate))
        {
            timer.PeriodTimestampUnits = period > TimeSpan.Zero ? ToTimestampUnits(period) : 0;
            if (dueTime < TimeSpan.Zero)
            {
                _timers.Remove(timer);
                return;
            }
            timer.DueTimestamp = GetTimestamp() + ToTimestampUnits(dueTime);
            _timers.Add(timer);
            if (!_isTimerThreadRunning)
                DedicatedThreadContext.StartMarkedThread("RaftKv time", RunTimerLoop);
            else if (timer.DueTimestamp < _wakeTimestamp)
                Monitor.Pulse(_gate);
            _isTimerThreadRunning = true;
        }
    }

    private void RunTimerLoop()
    {
        while (true)
        {
            using (Uninterruptible.Enter(_gate))
            {
                while (!CollectDueTimers())
                    WaitForNextTimer();
            }
            foreach (ThreadTimer timer in _dueTimers)
                timer.Fire();
            _dueTimers.Clear();
        }
    }

    private void WaitForNextTimer()
    {
        double remainingMs = _wakeTimestamp == long.MaxValue
            ? Timeout.Infinite
            : Math.Max(0, Math.Ceiling(GetElapsedTime(GetTimestamp(), _wakeTimestamp).TotalMilliseconds));
        Monitor.Wait(_gate, (int)Math.Min(remainingMs, int.MaxValue));
    }

    // There are only a few timers per connection, and they change often, so scanning them is cheaper than keeping them sorted.
    private bool CollectDueTimers()
    {
        long now = GetTimestamp();
        _wakeTimestamp = long.MaxValue;
        foreach (ThreadTimer timer in _timers)
        {
            if (timer.DueTimestamp <= now)
                _dueTimers.Add(timer);
            else
                _wakeTimestamp = Math.Min(_wakeTimestamp, timer.DueTimestamp);
        }
        foreach (ThreadTimer timer in _dueTimers)
        {
            // Missed periods are skipped.
            long nextDueTimestamp = timer.DueTimestamp + timer.PeriodTimestampUnits;
            timer.DueTimestamp = nextDueTimestamp > now ? nextDueTimestamp : now + timer.PeriodTimestampUnits;
            if (timer.PeriodTimestampUnits == 0)
                _timers.Remove(timer);
        }
        return _dueTimers.Count > 0;
    }

    private long ToTimestampUnits(TimeSpan duration) => (long)(duration.TotalSeconds * TimestampFrequency);

    private sealed class ThreadTimer(TimerThreadTimeProvider timeProvider, TimerCallback callback, object? state) : ITimer
    {
        public long DueTimestamp { get; set; }

        /// <summary>0 for a timer that fires once.</summary>
        public long PeriodTimestampUnits { get; set; }

        // Catch everything, because the thread serves all nodes of the process.
        public void Fire()
        {
            try
            {
                callback(state);
            }
            catch (Exception unexpected)
            {
                UnhandledErrorReporter.Report(unexpected, handler: null);
            }
        }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            timeProvider.ScheduleTimer(this, dueTime, period);
            return true;
        }

        public void Dispose() => timeProvider.ScheduleTimer(this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
