using System.Runtime.CompilerServices;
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
    private readonly TimerHeap _timers = new();
    private readonly string _threadName;

    // When the thread next checks the timers.
    private long _wakeTimestamp = long.MaxValue;
    private bool _isTimerThreadRunning;
    private int _threadId;

    private TimerThreadTimeProvider(string threadName) => _threadName = threadName;

    /// <summary>The clock for most timers. Calls retry and fail on its thread, so a flood of calls can make these timers late.</summary>
    public static TimerThreadTimeProvider Instance { get; } = new("RaftKv time");

    /// <summary>The clock for Raft's ticks. Late ticks would cost a leader its leadership.</summary>
    public static TimerThreadTimeProvider ForTicks { get; } = new("RaftKv ticks");

    /// <summary>The clock that notifies holders before their leases can expire. No step of a call may run on its thread.</summary>
    public static TimerThreadTimeProvider ForHolds { get; } = new("RaftKv holds");

    /// <summary>Whether the caller runs in a callback of this clock.</summary>
    public bool IsCurrentThread => _threadId == Environment.CurrentManagedThreadId;

    public override long TimestampFrequency => ContinuousClock.Instance.TimestampFrequency;

    /// <summary>Returns the given clock, or this one instead of the system clock.</summary>
    public static TimeProvider ReplaceIfSystemClock(TimeProvider clock) => clock == System ? Instance : clock;

    /// <summary>Returns this clock instead of one that has the same time. The clock of an application or a simulation keeps its own timers.</summary>
    public TimeProvider ReplaceIfRealTime(TimeProvider clock) => clock switch
    {
        ExceptionCatchingTimeProvider wrapper => wrapper.WithInnerClock(ReplaceIfRealTime(wrapper.InnerClock)),
        TimerThreadTimeProvider or ThreadScheduler or ContinuousClock => this,
        _ => clock,
    };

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
            _timers.Schedule(timer, GetTimestamp() + ToTimestampUnits(dueTime));
            if (!_isTimerThreadRunning)
                DedicatedThreadContext.StartMarkedThread(_threadName, RunTimerLoop);
            else if (timer.DueTimestamp < _wakeTimestamp)
                Monitor.Pulse(_gate);
            _isTimerThreadRunning = true;
        }
    }

    private void RunTimerLoop()
    {
        _threadId = Environment.CurrentManagedThreadId;
        while (true)
            FireNextTimer();
    }

    // Not inlined, so that no variable keeps the last timer and its owner alive while the thread waits.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private void FireNextTimer()
    {
        ThreadTimer? timer;
        using (Uninterruptible.Enter(_gate))
        {
            while ((timer = TakeDueTimer()) is null)
                WaitForNextTimer();
        }
        timer.Fire();
    }

    private void WaitForNextTimer()
    {
        double remainingMs = _wakeTimestamp == long.MaxValue
            ? Timeout.Infinite
            : Math.Max(0, Math.Ceiling(GetElapsedTime(GetTimestamp(), _wakeTimestamp).TotalMilliseconds));
        Monitor.Wait(_gate, (int)Math.Min(remainingMs, int.MaxValue));
    }

    private ThreadTimer? TakeDueTimer()
    {
        long now = GetTimestamp();
        _wakeTimestamp = _timers.Earliest?.DueTimestamp ?? long.MaxValue;
        if (_wakeTimestamp > now)
            return null;
        ThreadTimer timer = (ThreadTimer)_timers.Earliest!;
        // Missed periods are skipped.
        long nextDueTimestamp = timer.DueTimestamp + timer.PeriodTimestampUnits;
        if (timer.PeriodTimestampUnits == 0)
            _timers.Remove(timer);
        else
            _timers.Schedule(timer, nextDueTimestamp > now ? nextDueTimestamp : now + timer.PeriodTimestampUnits);
        return timer;
    }

    private long ToTimestampUnits(TimeSpan duration) => (long)(duration.TotalSeconds * TimestampFrequency);

    private sealed class ThreadTimer(TimerThreadTimeProvider timeProvider, TimerCallback callback, object? state) : TimerHeap.Entry, ITimer
    {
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
            AmbientContext.Clear();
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
