using Microsoft.Extensions.Logging;
using RaftKv.Hosting.Jobs;
using RaftKv.Raft;
using RaftKv.Testing;
using RaftKv.Testing.Backups;
using RaftKv.Testing.Network;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;
using RaftKv.Transactions;
using static RaftKv.Hosting.Tests.Jobs.Simulation.JobLedger;

namespace RaftKv.Hosting.Tests.Jobs.Simulation;

/// <summary>
/// One or three replicas run the production scheduler of a job whose runs take time and sometimes throw. Each round has one fault: a crash, a pause,
/// a partition, a lossy network, a deployment that may change the schedule, or downtime of all replicas. One replica's wall clock may be wrong.
/// </summary>
/// <remarks>
/// <see cref="JobLedger"/> checks that runs do not overlap and that each is committed once. With three replicas no run may be early. After each
/// fault the job must catch up, and then run on time. With <see cref="MissedRuns.RunAll"/>, no due time may be missing.
/// </remarks>
internal sealed class JobStory : ILogger, IDisposable
{
    private const int Rounds = 5;
    private const long Second = 1_000_000;

    private static readonly DateTimeOffset Epoch = new(2031, 1, 1, 0, 0, 0, TimeSpan.Zero);

    // Both have a due time every two seconds: one at even seconds, and one at odd seconds.
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(2);
    private static readonly ScheduleDefinition[] Schedules =
        [new() { Interval = Period }, new() { Cron = "1/2 * * * * *", TimeZone = "UTC" }];

    private readonly SimulatedCluster _cluster;
    private readonly SplittableRandom _random;
    private readonly SortedDictionary<string, int> _counts;
    private readonly JobLedger _ledger = new();
    private readonly Replica[] _replicas;
    private readonly MissedRuns _missed;
    private readonly int _thread = Environment.CurrentManagedThreadId;
    private int _schedule;
    private bool _isCalm = true;
    private bool _hasMisledLoneReplica;

    private JobStory(ulong seed, SortedDictionary<string, int> counts)
    {
        _cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = seed,
            Members = seed % 4 == 0 ? 1 : 3,
            Formats = Builds.Formats(Builds.Last, 1, Builds.KeyValueFormatMax),
            OpenMachine = (_, directory) => new KeyValueStateMachine(directory, StateLedger.Files, wakesWatchesInline: true),
        });
        (_counts, _random) = (counts, _cluster.Random.Fork("story"));
        _missed = _random.Chance(0.5) ? MissedRuns.RunAll : MissedRuns.RunOnce;
        _replicas = [.. _cluster.Nodes.Select(static node => new Replica(node))];
    }

    private DateTimeOffset Now => Epoch.AddMicroseconds(_cluster.NowMicros);

    /// <param name="seed">Decides the run.</param>
    /// <param name="counts">Receives how often each notable thing has happened.</param>
    /// <returns>What went wrong; null if nothing did.</returns>
    public static string? Run(ulong seed, SortedDictionary<string, int>? counts = null)
    {
        using JobStory story = new(seed, counts ?? []);
        try
        {
            story.Run();
            return null;
        }
        catch (Exception broken) when (broken is SimulationException or RaftKvException)
        {
            return broken.Message;
        }
    }

    public void Dispose() => Array.ForEach(_replicas, static replica => replica.End(replica.Node.Crash));

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => true;

    // The scheduler survives every exception, so a violation inside a run and a bug of its own both appear only here.
    void ILogger.Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        if (exception is not (null or IOException or RaftKvException or ObjectDisposedException))
            _cluster.Violation ??= exception;
        if (Environment.CurrentManagedThreadId != _thread)
            _cluster.Violation ??= new SimulationException("The scheduler has left the simulation's thread.");
    }

    private void Run()
    {
        _cluster.RunUntil(() => _cluster.Nodes.All(static node => node.Requests?.Status.ActiveFormat == node.Speaks.Max));
        Array.ForEach(_replicas, Start);
        CheckOnTime();
        for (int round = 0; round < Rounds; round++)
        {
            _isCalm = false;
            if (_random.Chance(0.4))
                SetClocks();
            _cluster.Run(_random.Next(4 * Second));
            if (_random.Chance(0.6))
                RunUntilActive();
            InjectFault(_random.Chance(0.7) && Array.Find(_replicas, static one => one.HasLastRun) is { } runner ? runner : Pick());
            _cluster.Heal();
            _cluster.Run(_random.Next(3 * Second));
            CheckOnTime();
        }

        Array.ForEach(_replicas, Stop);
        IReadOnlyList<KeyValue> committed = Read(Prefix);
        _ledger.Check(committed);
        DateTimeOffset[] times = [.. committed.Select(DueTimeOf)];
        // A change of the schedule shifts the due times by a second.
        if (_missed == MissedRuns.RunAll && !_hasMisledLoneReplica)
            Require(times.Zip(times.Skip(1)).All(static pair => pair.Second - pair.First <= Period * 1.5), "A missed due time was skipped.");
        Count("completed", committed.Count);
        Count("virtual milliseconds", (int)(_cluster.NowMicros / 1000 % 100_000));
    }

    private Replica Pick() => _replicas[_random.Next(_replicas.Length)];

    // A lone replica believes its clock, so its errors are small enough to catch up with, and large enough to move the job back.
    private void SetClocks()
    {
        Array.ForEach(_replicas, static replica => replica.ClockError = TimeSpan.Zero);
        // Until the corrected replica has published a new reading, its clock still counts as wrong.
        _cluster.Run(2 * Second);
        long seconds = _replicas.Length == 1 ? 70 + _random.Next(30) : ((long[])[3, 100, 86_400, 40_000_000])[_random.Next(4)];
        Pick().ClockError = TimeSpan.FromSeconds(_random.Chance(0.5) ? seconds : -seconds);
        _hasMisledLoneReplica |= _replicas.Length == 1;
        Count("wrong clocks");
    }

    private void RunUntilActive()
    {
        long end = _cluster.NowMicros + 3 * Second;
        _cluster.RunUntil(() => _ledger.Attempts[^1].IsActive || _cluster.NowMicros > end);
    }

    private void InjectFault(Replica victim)
    {
        long micros = _random.Chance(0.4) ? _random.Next(3 * Second) : 8 * Second + _random.Next(12 * Second);
        switch (_random.Next(8))
        {
            case 0:
                victim.End(_random.Chance(0.5) ? victim.Node.Crash : victim.Node.Kill);
                _cluster.Run(micros);
                Start(victim);
                break;
            case 1 or 5:
                victim.Node.Pause();
                _cluster.Run(micros);
                victim.Node.Resume();
                break;
            case 2:
                _cluster.Network.Isolate(victim.Node.Id, _cluster.Nodes.Select(static node => node.Id).Where(id => id != victim.Node.Id));
                _cluster.Run(micros);
                break;
            case 3:
                _cluster.Network.Faults = new NetworkFaults { LossChance = 0.15, RepeatChance = 0.1, LateChance = 0.05 };
                _cluster.Leader?.TransferLeadership();
                _cluster.Run(micros);
                break;
            case 4:
                _schedule = _random.Next(Schedules.Length);
                foreach (Replica replica in _replicas)
                {
                    Stop(replica);
                    replica.End(replica.Node.Kill);
                    Start(replica);
                    _cluster.Run(2 * Second + _random.Next(Second));
                }
                break;
            default:
                RestartAll(micros);
                break;
        }
    }

    private void RestartAll(long downtimeMicros)
    {
        bool isGraceful = _random.Chance(0.5);
        foreach (Replica replica in _replicas)
        {
            if (isGraceful)
                Stop(replica);
            else
                replica.End(replica.Node.Crash);
        }
        _cluster.Run(downtimeMicros);
        foreach (Replica replica in _replicas.OrderBy(_ => _random.Next(100)).ToArray())
        {
            Start(replica);
            _cluster.Run(_random.Next(Second));
        }
    }

    private void CheckOnTime()
    {
        _isCalm = true;
        if (_replicas is [{ ClockError.Ticks: not 0 } lone])
        {
            // Runs that were completed early are not repeated, so the job may rest until the correct time has passed them.
            lone.ClockError = TimeSpan.Zero;
            _cluster.Run(2 * Second);
            DateTimeOffset latest = _ledger.Attempts.Max(static attempt => attempt.Due);
            _cluster.RunUntil(() => Now > latest, 120 * Second);
        }
        // A crashed replica's registration takes ten seconds to expire, and a new leader of the cluster may extend it.
        DateTimeOffset since = Now;
        _cluster.RunUntil(
            () => _ledger.Attempts is [.., { HasReturned: true } last] && last.Due > since && Now - last.Due < Period / 4
                && _replicas.All(static replica => replica.Scheduler!.Problem is null),
            45 * Second);
        DateTimeOffset caughtUp = _ledger.Attempts[^1].Due;
        _cluster.RunUntil(() => _ledger.Attempts[^1] is { HasReturned: true } last && last.Due > caughtUp + Period, 25 * Second);
        Require(
            _ledger.Attempts[^1].Due.Second % 2 == _schedule, $"The run for {_ledger.Attempts[^1].Due:O} follows a schedule that was replaced.");
    }

    private void Start(Replica replica)
    {
        replica.Node.Start();
        _cluster.RunUntil(() => replica.Node.IsWorking);
        Require(JobSchedule.TryCreate(Schedules[_schedule], out JobSchedule? schedule, out string? error), $"{error}");
        TimeProvider process = replica.Node.Requests!.Time;
        replica.Start(store => new JobScheduler(
            store, new JobDefinition("report", schedule!, _missed), (run, cancel) => WorkAsync(replica, process, run, cancel),
            new WallClock(this, replica, process), this));
    }

    private void Stop(Replica replica)
    {
        replica.Stopping!.Cancel();
        _cluster.RunUntil(() => replica.Running!.IsCompleted);
    }

    private async Task WorkAsync(Replica replica, TimeProvider process, JobRun run, CancellationToken cancel)
    {
        long boot = replica.Node.Boot;
        Attempt attempt = new(
            run.DueTime, run.FencingToken, () => replica.Node.Boot == boot && !replica.Node.IsPaused && !cancel.IsCancellationRequested);
        Require(_replicas.Length == 1 || run.DueTime <= Now, $"The run for {run.DueTime:O} starts early, at {Now:O}.");
        _ledger.Start(attempt);
        Array.ForEach(_replicas, other => other.HasLastRun = other == replica);
        run.CommitOnCompletion(Transaction.Always(Operation.Put($"{Prefix}{run.DueTime:O}", $"{run.FencingToken}")));
        bool ignoresCancellation = _random.Chance(0.6);
        try
        {
            // Callbacks of the token run on the thread pool, so the job polls it.
            for (int steps = _isCalm ? 1 : 1 + _random.Next(_random.Chance(0.2) ? 300 : 20); steps > 0; steps--)
            {
                await Task.Delay(TimeSpan.FromMilliseconds(_isCalm ? 5 : 50), process, CancellationToken.None).ConfigureAwait(false);
                if (cancel.IsCancellationRequested && !ignoresCancellation)
                {
                    Count("interrupted");
                    throw new OperationCanceledException(cancel);
                }
                if (_isCalm && !cancel.IsCancellationRequested)
                    break;
            }
            if (!_isCalm && _random.Chance(0.15))
            {
                Count("thrown");
                throw new IOException("The job fails.");
            }
            attempt.HasReturned = true;
            if (!ReferenceEquals(_ledger.Attempts[^1], attempt))
                Count("overtaken");
        }
        finally
        {
            attempt.HasEnded = true;
        }
    }

    private IReadOnlyList<KeyValue> Read(string prefix)
    {
        Task<RangeResult> read = _replicas[0].Store!.RangeAsync(KeyRange.Prefix(prefix)).AsTask();
        _cluster.RunUntil(() => read.IsCompleted);
        return read.GetAwaiter().GetResult().Items;
    }

    private void Count(string what, int count = 1) => _counts[what] = _counts.GetValueOrDefault(what) + count;

    private sealed class WallClock(JobStory story, Replica replica, TimeProvider process) : TimeProvider
    {
        public override long TimestampFrequency => process.TimestampFrequency;

        public override long GetTimestamp() => process.GetTimestamp();

        public override DateTimeOffset GetUtcNow() => story.Now + replica.ClockError;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            process.CreateTimer(callback, state, dueTime, period);
    }

    private sealed class Replica(SimulatedNode node)
    {
        public SimulatedNode Node => node;

        public TimeSpan ClockError { get; set; }

        public bool HasLastRun { get; set; }

        public KeyValueStore? Store { get; private set; }

        public JobScheduler? Scheduler { get; private set; }

        public CancellationTokenSource? Stopping { get; private set; }

        public Task? Running { get; private set; }

        public void Start(Func<KeyValueStore, JobScheduler> create)
        {
            Store ??= KeyValueStore.Over(node.Requests!, (KeyValueStateMachine)node.Machine!, new KeyValueStoreOptions());
            (Scheduler, Stopping) = (create(Store), new CancellationTokenSource());
            Running = Scheduler.RunAsync(Stopping.Token);
        }

        /// <summary>Ends the process. Its timers never fire again, which ends its scheduler.</summary>
        public void End(Action fault)
        {
            fault();
            _ = Store?.DisposeAsync().AsTask();
            Store = null;
        }
    }
}
