namespace RaftKv.Testing.Stores;

/// <summary>The simulation's own time, for clients outside of all members. Its timers fire once.</summary>
internal sealed class WorldClock(KeyValueWorkload workload) : TimeProvider
{
    public override long TimestampFrequency => 1_000_000;

    public override long GetTimestamp() => workload.Now;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        Timer timer = new(workload, () => callback(state));
        timer.Change(dueTime, period);
        return timer;
    }

    private sealed class Timer(KeyValueWorkload workload, Action callback) : ITimer
    {
        private long _setting;

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            _setting++;
            if (dueTime != Timeout.InfiniteTimeSpan)
                _ = FireAsync(dueTime, _setting);
            return true;
        }

        public void Dispose() => _setting++;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }

        private async Task FireAsync(TimeSpan dueTime, long setting)
        {
            await workload.PauseAsync((long)dueTime.TotalMicroseconds).ConfigureAwait(false);
            if (_setting == setting)
                callback();
        }
    }
}
