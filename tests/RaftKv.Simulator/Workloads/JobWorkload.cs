using System.Globalization;
using RaftKv.Coordination;
using RaftKv.Hosting;
using RaftKv.Hosting.Jobs;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Simulator.Workloads;

/// <summary>Every replica runs the production scheduler of a job whose runs take time and sometimes throw.</summary>
/// <remarks>
/// <see cref="JobLedger"/> checks that runs do not overlap and that each is committed once. One wrong clock among three must not make a run early.
/// After the faults the job must catch up, and run on time by the newest schedule. With <see cref="MissedRuns.RunAll"/>, no due time may be missing.
/// An operator pauses the job, cancels runs and requests extra ones. A run that is canceled throws, returns unfinished, or finishes its work.
/// </remarks>
internal sealed class JobWorkload(SimulatedApplication app, string[] settings) : FeatureWorkload
{
    private const string Name = "report";

    // A replica that is alone trusts its own clock after five seconds.
    private const long SoleReplicaMicrosMax = 4 * Second;

    private static readonly KeyRange Registrations = KeyRange.Prefix($"{JobKeys.RootPrefix}{Name}/replicas/");

    // Both have a due time every two seconds: one at even seconds, and one at odd seconds.
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(2);
    private static readonly ScheduleDefinition[] Schedules = [new() { Interval = Period }, new() { Cron = "1/2 * * * * *", TimeZone = "UTC" }];

    private readonly MissedRuns _missedRuns = Enum.Parse<MissedRuns>(settings[0]);
    private readonly TimeSpan? _timeout = settings is [_, "timeout"] ? TimeSpan.FromSeconds(4) : null;
    private readonly SplittableRandom _random = app.Cluster.Random.Fork("jobs");
    private readonly JobLedger _ledger = new(app);
    private readonly List<(Replica Replica, JobScheduler Scheduler, CancellationTokenSource Stop)> _schedulers = [];
    private (long Registration, long Since)? _soleReplica;
    private int _scheduleIndex;
    private int _runsOnTime;
    private bool _hasPeers;
    private bool _mayFollowWrongClock;
    private bool _isFinishing;
    private bool _redeploys;

    public static void Draw(WorkloadPlan plan)
    {
        // A replica that is left alone with a clock that is wrong by days would run every due time of those days. RareCombinations has RunAll.
        bool hasLargeClockError = plan.Scenario.Steps.Any(static step =>
            step.Words.Split(' ') is ["wallclock", _, var error] && Math.Abs(long.Parse(error, CultureInfo.InvariantCulture)) > 100 * Second);
        MissedRuns missedRuns = hasLargeClockError || plan.Random.Chance(0.4) ? MissedRuns.RunOnce : MissedRuns.RunAll;
        plan.Enable($"{missedRuns}{(plan.Random.Chance(0.3) ? " timeout" : "")}");
        plan.Repeat(plan.Random.Chance(0.3) ? 1 : 0, "reschedule");
        foreach (string operation in (string[])["pause", "cancel", "trigger"])
            plan.Repeat(plan.Random.Chance(0.5) ? 1 + plan.Random.Next(5) : 0, operation);
    }

    public override void Start(Replica replica)
    {
        if (!JobSchedule.TryCreate(Schedules[_scheduleIndex], out JobSchedule? schedule, out string? error))
            throw new SimulationException($"{error}");
        JobDefinition job = new(Name, schedule, _missedRuns, _timeout);
        CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(replica.Stopping);
        JobScheduler scheduler = new(
            IsolatedDecorator.Around(replica.DecoratedStore), job, $"{replica.Node.Id}", (run, cancel) => RunAsync(replica, run, stop.Token, cancel),
            replica.Time, new ServiceLogger(app, replica));
        _schedulers.Add((replica, scheduler, stop));
        replica.Services.Add(scheduler.RunAsync(stop.Token, stop.Token));
    }

    public override Task ActAsync(string[] words, Replica replica, SplittableRandom random)
    {
        JobAdministrator operations = new(replica.Store, replica.Time);
        switch (words)
        {
            case ["pause"]:
                return PauseAsync(operations, replica, 1 + random.Next(5000));
            case ["cancel"]:
                return CancelAsync(operations, replica);
            case ["trigger"]:
                return operations.RunNowAsync(Name, default);
            case ["redeploy"]:
                // Unlike the shutdown of a process, this waits for a run however long it takes. Only scenarios without operators have it.
                _redeploys = true;
                foreach ((Replica running, _, CancellationTokenSource stop) in _schedulers.FindAll(static entry => entry.Replica.IsRunning))
                {
                    stop.Cancel();
                    Start(running);
                }
                return Task.CompletedTask;
            case ["reschedule"]:
                // Processes that start from now on have the other schedule.
                _scheduleIndex = 1;
                return Task.CompletedTask;
            default:
                throw UnknownAction(words);
        }
    }

    public override void Poll()
    {
        _schedulers.RemoveAll(static entry => !entry.Replica.IsAlive || entry.Stop.IsCancellationRequested);
        _ledger.Triggers.UnionWith(_schedulers.Select(static entry => entry.Scheduler.KeysSnapshot?.ManualTriggerDueTime).OfType<DateTimeOffset>());
        app.Inspect(view =>
        {
            long[] registered = [.. view.Range(new RangeQuery { Key = Registrations.Start, RangeEnd = Registrations.End!.Value })
                .Items.Select(static pair => pair.CreateRevision)];
            _soleReplica = registered is not [var single] ? null : _soleReplica?.Registration == single ? _soleReplica : (single, app.Now);
            _hasPeers |= registered.Length >= 3 && _schedulers.Count >= 3 && _schedulers.TrueForAll(entry => entry.Scheduler.State?.HasPeers == true);
            _hasPeers &= !(app.Now - _soleReplica?.Since > SoleReplicaMicrosMax);
        });
        int wrongClocks = Math.Max(app.Monitor.JumpedClocks, app.Cluster.Nodes.Count(static node => node.Conditions.WallClockAheadMicros != 0));
        _mayFollowWrongClock |= wrongClocks > (_hasPeers && app.Monitor.ClockRatesAgree ? 1 : 0);
    }

    public override async Task FinishAsync()
    {
        _isFinishing = true;
        await CompleteRolloutAsync();
        await app.RetryAsync(static leader => new JobAdministrator(leader.Store, leader.Time).ResumeAsync(Name, default));
        // A crashed replica's registration takes ten seconds to expire, and a new leader may extend it. Runs that were completed early are not
        // repeated, so the job may also rest until the correct time has passed them.
        await app.WaitUntilAsync(
            () => _runsOnTime >= 2 && _schedulers.TrueForAll(entry => entry.Scheduler.UnavailableReason is null || !IsUndamaged(entry.Replica)),
            _mayFollowWrongClock ? 165 : 45,
            () => $"The job does not run on time by its newest schedule ({_schedulers.FirstOrDefault().Scheduler?.State})");
        IReadOnlyList<KeyValue> committed = await app.ReadAsync(JobLedger.Prefix);
        _ledger.Check(committed);
        DateTimeOffset[] times = [.. committed.Select(JobLedger.DueTimeOf).Where(IsScheduled)];
        // A change of the schedule shifts the due times by a second, and during a rollout it can change back.
        if (_missedRuns == MissedRuns.RunAll && !_mayFollowWrongClock)
        {
            app.Require(
                times.Zip(times.Skip(1)).All(pair => pair.Second - pair.First <= Period * (1 + _scheduleIndex)), "A missed due time was skipped.");
        }
    }

    // The due time of an extra run is a reading of the operator's clock, in microseconds.
    private static bool IsScheduled(DateTimeOffset due) => due.Ticks % TimeSpan.TicksPerSecond == 0;

    private async Task PauseAsync(JobAdministrator operations, Replica replica, int millis)
    {
        await operations.PauseAsync(Name, default);
        await replica.DelayAsync(millis);
        if (await replica.Store.RangeAsync(KeyRange.Single(new JobKeys(Name).PausedKey)) is { Items: [var pause] } found)
            _ledger.Pauses.Add((pause.CreateRevision, found.Revision));
        await operations.ResumeAsync(Name, default);
    }

    private async Task CancelAsync(JobAdministrator operations, Replica replica)
    {
        for (int polls = 0; polls < 10; polls++)
        {
            if (await operations.ListAsync(null, default) is { Jobs: [{ Run.FencingToken: var token }] }
                && await operations.CancelRunAsync(Name, token, default) is { Outcome: JobOperationOutcome.Done })
            {
                _ledger.Canceled.Add(token);
                return;
            }
            await replica.DelayAsync(200);
        }
    }

    private bool IsUndamaged(Replica replica) => app.Workload.TrustedMembers().Contains(replica.Node);

    private async Task CompleteRolloutAsync()
    {
        while (_schedulers.Find(entry => entry.Scheduler.Job.Schedule.Definition != Schedules[_scheduleIndex]) is ({ } replica, _, var stop))
        {
            stop.Cancel();
            await app.Workload.PauseAsync(Second / 2);
            if (replica.IsAlive)
                Start(replica);
        }
    }

    private async Task RunAsync(Replica replica, JobRun run, CancellationToken stopping, CancellationToken cancel)
    {
        JobLedger.Attempt attempt = new(run.DueTime, run.FencingToken, () => replica.IsRunning && !cancel.IsCancellationRequested);
        DateTimeOffset now = replica.Time.GetUtcNow().AddMicroseconds(-replica.Node.Conditions.WallClockAheadMicros);
        DateTimeOffset slowest = app.Replicas.Append(replica).Min(static entry => entry.Time.GetUtcNow());
        bool isScheduled = IsScheduled(run.DueTime);
        app.Require(_mayFollowWrongClock || run.DueTime <= now || !isScheduled, $"The run for {run.DueTime:O} starts early, at {now:O}.");
        _ledger.Start(attempt);
        run.CommitOnCompletion(Transaction.Always(Operation.Put($"{JobLedger.Prefix}{run.DueTime:O}", $"{run.FencingToken}")));
        bool ignoresCancellation = _random.Chance(0.6);
        long startedAt = app.Now;
        Task? timeoutTask = _timeout is { } timeout ? Task.Delay(timeout + TimeSpan.FromMilliseconds(1), replica.Time) : null;
        try
        {
            // Callbacks of the token run on the thread pool, so the job polls it.
            for (int steps = 1 + _random.Next(_random.Chance(0.2) ? 300 : 20); steps > 0 && !_isFinishing; steps--)
            {
                await replica.DelayAsync(50);
                if (ignoresCancellation || !cancel.IsCancellationRequested)
                    continue;
                if (steps % 2 == 0)
                    return;
                cancel.ThrowIfCancellationRequested();
            }
            if (!_isFinishing && _random.Chance(0.1))
                throw new IOException("The job fails.");
            attempt.HasReturned = true;
            if (run.FencingToken % 3 != 0)
                run.MarkFinished();
            bool hasFinishedAtShutdown = run.IsMarkedFinished && stopping.IsCancellationRequested && timeoutTask is not { IsCompleted: true };
            attempt.MayCommit = !cancel.IsCancellationRequested || hasFinishedAtShutdown;
            if (hasFinishedAtShutdown && _redeploys && _timeout is null)
                attempt.MustCommit = () => app.MustServeSince(startedAt);
            _runsOnTime += _isFinishing && isScheduled && slowest - run.DueTime < Period / 4 && run.DueTime.Second % 2 == _scheduleIndex ? 1 : 0;
            app.MarkExercised(ExercisedFeature.Jobs);
        }
        finally
        {
            attempt.HasEnded = true;
        }
    }
}
