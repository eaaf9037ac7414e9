using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Testing.World;

/// <summary>A scheduler in virtual time. Jobs and timers are events of the simulation, so the seed decides their order.</summary>
internal abstract class SimulatedScheduler(SplittableRandom random) : Scheduler
{
    // .NET treats an instance of the base class as no context, so continuations run inline. A subclass would send them to the real thread pool.
    private static readonly SynchronizationContext _schedulerMarkerContext = new();

    // The same on every machine, so that a seed runs the same way everywhere.
    public override int ProcessorCount => 2;

    public override long TimestampFrequency => 1_000_000;

    /// <summary>Whether the calling code is inside <see cref="Scheduler.MarkAsLibraryThread"/>, where production runs no application code.</summary>
    public static bool IsInSchedulerContext => SynchronizationContext.Current == _schedulerMarkerContext;

    /// <summary>How many timers are waiting to fire.</summary>
    public int ArmedTimerCount { get; private set; }

    protected override SynchronizationContext ThreadMarkerContext => _schedulerMarkerContext;

    protected SplittableRandom Random => random;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        SimulatedTimer timer = new(this, () => callback(state));
        timer.Change(dueTime, period);
        return timer;
    }

    public override Executor CreateExecutor(ExecutorKind kind, string ownerName, Action<Exception> onError) =>
        throw new NotSupportedException("This scheduler cannot create executors. Use the scheduler of a simulated member's process.");

    public override async Task RunAsync(Func<Task> job)
    {
        await Task.Delay(TimeSpan.FromMilliseconds(1), this).InPlace();
        await job().InPlace();
    }

    public override void BlockUntilCompleted(Task task, CancellationToken cancellationToken = default) =>
        cancellationToken.ThrowIfCancellationRequested();

    public override void Post(Action job) => ScheduleAfter(TimeSpan.Zero, job);

    public override void RunApplicationCode(ApplicationCodeKind kind, Action code) => Post(code);

    public override long NextRandom() => (long)random.NextUInt64();

    /// <summary>Schedules work after a delay on this clock.</summary>
    protected abstract void ScheduleAfter(TimeSpan delay, Action work);

    private sealed class SimulatedTimer(SimulatedScheduler scheduler, Action callback) : ITimer
    {
        private TimeSpan _period;
        private long _scheduleGeneration;
        private bool _isDisposed;
        private bool _isArmed;

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            _period = period;
            _scheduleGeneration++;
            SetArmed(!_isDisposed && dueTime != Timeout.InfiniteTimeSpan);
            if (dueTime != Timeout.InfiniteTimeSpan)
                Schedule(dueTime, _scheduleGeneration);
            return !_isDisposed;
        }

        public void Dispose()
        {
            _isDisposed = true;
            SetArmed(false);
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }

        private void SetArmed(bool isArmed)
        {
            if (isArmed != _isArmed)
                scheduler.ArmedTimerCount += isArmed ? 1 : -1;
            _isArmed = isArmed;
        }

        private void Schedule(TimeSpan dueTime, long generation) => scheduler.ScheduleAfter(dueTime, () =>
        {
            if (_isDisposed || _scheduleGeneration != generation)
                return;
            SetArmed(_period > TimeSpan.Zero);
            if (_period > TimeSpan.Zero)
                Schedule(_period, generation);
            using DedicatedThreadContext.SynchronizationContextScope scope = new(SynchronizationContext.Current, scheduler);
            callback();
        });
    }
}
