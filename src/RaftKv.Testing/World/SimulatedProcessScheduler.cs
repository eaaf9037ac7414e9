using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Testing.World;

/// <summary>
/// The threads and the clock of a simulated process. The clock runs at the rate of the member's ticks, even while the process is paused. Only the
/// time of day can jump. Jobs and timers that fall due during a pause run right after it, and none runs after the process has ended.
/// </summary>
internal sealed class SimulatedProcessScheduler(SimulatedCluster cluster, SimulatedNode node, SimulatedProcess process, SplittableRandom random)
    : SimulatedScheduler(random)
{
    // Long enough for messages to queue up behind a tick, so that the loop handles batches too.
    private const long LoopWakeDelayMicrosMax = 100;
    private const long DiskHangPollMicros = 10_000;
    private const long ApplicationDelayMicrosMax = 20;

    private static readonly DateTimeOffset _epoch = new(2000, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly Dictionary<ExecutorKind, SimulatedExecutor> _executors = [];
    private readonly SplittableRandom _applicationRandom = random.Fork("application");
    private long _clockLastReadAt = cluster.NowMicros;
    private long _clockMicros;

    public override long GetTimestamp()
    {
        long now = cluster.NowMicros;
        long elapsedMicros = (now - _clockLastReadAt) * cluster.Options.TickMicros / node.Conditions.TickMicros;
        // Update the reading only if time has elapsed, so that a slow clock that is read every microsecond still advances.
        if (elapsedMicros > 0)
            (_clockMicros, _clockLastReadAt) = (_clockMicros + elapsedMicros, now);
        return _clockMicros;
    }

    public override DateTimeOffset GetUtcNow() => _epoch.AddMicroseconds(cluster.NowMicros + node.Conditions.WallClockAheadMicros);

    public override Executor CreateExecutor(ExecutorKind kind, string ownerName, Action<Exception> onError) =>
        _executors[kind] = new SimulatedExecutor(this, kind, onError);

    // The callers outlive the process, because they must learn what became of their requests.
    public override void RunApplicationCode(ApplicationCodeKind kind, Action code) =>
        cluster.Events.ScheduleAfter(_applicationRandom.Next(ApplicationDelayMicrosMax), code);

    /// <summary>Runs all of an executor's queued jobs immediately.</summary>
    public void RunQueuedJobsNow(ExecutorKind kind) => _executors[kind].RunQueuedJobsNow();

    protected override void ScheduleAfter(TimeSpan delay, Action work)
    {
        // A fast clock must not round a delay down to zero, or a timer would fire at the same instant forever.
        long delayMicrosMin = delay > TimeSpan.Zero ? 1 : 0;
        long scaledDelayMicros = (long)delay.TotalMicroseconds * node.Conditions.TickMicros / cluster.Options.TickMicros;
        cluster.Events.ScheduleAfter(Math.Max(delayMicrosMin, scaledDelayMicros), () => process.RunOrDefer(work));
    }

    // A job cannot be suspended, so its duration passes first, and then it runs atomically.
    private void Schedule(ExecutorKind kind, Action job)
    {
        long delayMicrosMax = kind switch
        {
            ExecutorKind.Loop => LoopWakeDelayMicrosMax,
            ExecutorKind.Log or ExecutorKind.Checkpoint => node.Conditions.DiskMicrosMax,
            _ => node.Conditions.DiskMicrosMax / 4,
        };
        Action runJob = kind == ExecutorKind.Log ? () => RunUnlessDiskHangs(job) : job;
        long delayMicrosMin = 1 + (kind == ExecutorKind.Apply ? node.Conditions.ApplyDelayMicros : 0);
        cluster.Events.ScheduleAfter(delayMicrosMin + Random.Next(Math.Max(1, delayMicrosMax)), () => process.RunOrDefer(runJob));
    }

    private long FlushMicros(long bytes) =>
        node.Conditions.FlushDelayMicros + (node.Conditions.LogBytesPerSecond is { } rate ? bytes * 1_000_000 / rate : 0);

    private void RunUnlessDiskHangs(Action job)
    {
        if (node.Conditions.DiskHangs)
            cluster.Events.ScheduleAfter(DiskHangPollMicros, () => process.RunOrDefer(() => RunUnlessDiskHangs(job)));
        else
            job();
    }

    private sealed class SimulatedExecutor(SimulatedProcessScheduler scheduler, ExecutorKind kind, Action<Exception> onError)
        : Executor(hasSyncContext: kind == ExecutorKind.Work)
    {
        private readonly Queue<Job> _jobs = new();

        public override int QueueLength => _jobs.Count;

        public override void AddThreadIfBlocked()
        {
            // No simulated job blocks.
        }

        public override ValueTask WaitForSimulatedFlushAsync(long bytes) => scheduler.FlushMicros(bytes) == 0
            ? ValueTask.CompletedTask
            : PauseAsync(TimeSpan.FromMicroseconds(scheduler.FlushMicros(bytes)), scheduler, CancellationToken.None);

        public override Task StopAsync() => Task.CompletedTask;

        public void RunQueuedJobsNow()
        {
            while (_jobs.Count > 0)
                RunNext();
        }

        protected override void Enqueue(Job job)
        {
            _jobs.Enqueue(job);
            scheduler.Schedule(kind, RunNext);
        }

        private void RunNext()
        {
            if (!_jobs.TryDequeue(out Job job))
                return;
            using DedicatedThreadContext.SynchronizationContextScope scope = new(SyncContext, scheduler);
            try
            {
                job.Run();
            }
            catch (Exception unexpected)
            {
                onError(unexpected);
            }
        }
    }
}
