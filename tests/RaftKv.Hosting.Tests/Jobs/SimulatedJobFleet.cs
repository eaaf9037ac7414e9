using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting.Health;
using RaftKv.Hosting.Jobs;
using RaftKv.Testing.Backups;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Hosting.Tests.Jobs;

/// <summary>
/// The schedulers of the job <c>report</c>, each on a member of a simulated cluster. Timers and leases run in virtual time, and the test sets the
/// wall clock. Tests that need a host use <see cref="JobFleet"/>.
/// </summary>
internal sealed class SimulatedJobFleet : IDisposable
{
    private const long Second = 1_000_000;

    private readonly SimulatedCluster _cluster;
    private readonly KeyValueStore[] _stores;
    private readonly Replica?[] _replicas;
    private readonly TaskCompletionSource _disposing = new();

    public SimulatedJobFleet(int members, string now = "2031-01-01 12:00")
    {
        _cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = 1,
            Members = members,
            Formats = SimulatedBuildCatalog.SupportedFormatsOf(SimulatedBuildCatalog.LastBuild, 1, SimulatedBuildCatalog.KeyValueFormatMax),
            OpenMachine = static (_, directory) => new KeyValueStateMachine(directory, ExpectedStateLedger.StoreOptions, wakesWatchesInline: true),
        });
        _cluster.RunUntil(() => _cluster.Nodes.All(static node => node.Requests?.Status.ActiveFormat == node.ProcessSupportedFormats.Max));
        _stores = [.. _cluster.Nodes.Select(static node => KeyValueStore.Over(node.Requests!, (KeyValueStateMachine)node.Machine!, new()))];
        (_replicas, ClockErrors, Now) = (new Replica?[members], new TimeSpan[members], JobFleet.Time(now));
    }

    public DateTimeOffset Now { get; set; }

    /// <summary>How far each replica's wall clock is ahead.</summary>
    public TimeSpan[] ClockErrors { get; }

    /// <summary>Registers the job in replicas that start from now on.</summary>
    public Action<RaftKvBuilder> Register { get; set; } = static store => store.AddJob<Report>("report", "0 2 * * *", "UTC");

    public List<JobRun> Attempts { get; } = [];

    /// <summary>What the job does besides recording its due time.</summary>
    public Func<JobRun, CancellationToken, Task> Work { get; set; } = static (_, _) => Task.CompletedTask;

    /// <summary>Completes when the test has ended, so a run that returns it hangs.</summary>
    public Task Disposing => _disposing.Task;

    public KeyValueStore Store => _stores[^1];

    /// <summary>Begins the shutdown of replicas that start from now on.</summary>
    public CancellationToken Draining { get; set; }

    public JobAdministrator Operations => new(Store, new WallClock(this, 0));

    public JobStatus Status => Assert.Single(Await(Operations.ListAsync(null, default)).Jobs);

    public LineLogger Log { get; } = new();

    /// <summary>Starts the replicas in order, so the first one runs the job.</summary>
    public void Start()
    {
        for (int replica = 0; replica < _replicas.Length; replica++)
            Start(replica);
        RunUntil(state => state.HasPeers == _replicas.Length >= 3);
    }

    /// <summary>Starts a replica, and gives it a second to register and act.</summary>
    public void Start(int replica)
    {
        ServiceCollection services = new();
        services.AddSingleton(this).AddSingleton<IKeyValueStore>(_stores[replica]).AddSingleton<TimeProvider>(new WallClock(this, replica));
        services.AddSingleton<ILoggerFactory>(Log);
        Register(new RaftKvBuilder(services));
        ServiceProvider provider = services.BuildServiceProvider();
        JobScheduler scheduler = provider.GetRequiredKeyedService<JobScheduler>("raftkv-job-report");
        CancellationTokenSource stopping = new();
        _replicas[replica] = new Replica(provider, scheduler, stopping, scheduler.RunAsync(Draining, stopping.Token));
        _cluster.Run(Second);
    }

    public void Stop()
    {
        for (int replica = 0; replica < _replicas.Length; replica++)
            Stop(replica);
    }

    /// <summary>Restarts the replicas one after the other.</summary>
    public void Deploy()
    {
        for (int replica = 0; replica < _replicas.Length; replica++)
        {
            Stop(replica);
            Start(replica);
        }
    }

    public void Isolate(int replica) =>
        _cluster.Network.Isolate(_cluster.Nodes[replica].Id, _cluster.Nodes.Where((_, at) => at != replica).Select(static node => node.Id));

    public void Heal() => _cluster.Heal();

    /// <summary>Sets the wall clock to a due time, and runs until its completion.</summary>
    public void RunAt(DateTimeOffset due)
    {
        Now = due.ToUniversalTime();
        RunUntilCompleted(due);
    }

    public void RunUntilCompleted(DateTimeOffset due) => RunUntil(state => state.LastRun?.DueTime == due);

    public void RunUntil(Func<JobState, bool> condition) =>
        _cluster.RunUntil(() => _replicas.Any(replica => replica?.Scheduler.State is { } state && condition(state)));

    /// <summary>Lets every timeout of the schedulers pass, so that a spurious run would show, and then lists the committed due times.</summary>
    public DateTimeOffset[] ListCompleted()
    {
        Run(seconds: 10);
        return Await(JobFleet.ListCompletedAsync(Store));
    }

    /// <summary>Lets timers run, while the wall clock stands still.</summary>
    public void Run(int seconds) => _cluster.Run(seconds * Second);

    public T Await<T>(Task<T> task)
    {
        _cluster.RunUntil(() => task.IsCompleted);
        return task.GetAwaiter().GetResult();
    }

    public HealthCheckResult Check(int replica)
    {
        JobHealthCheck check = new(_replicas[replica]!.Scheduler);
        return Await(check.CheckHealthAsync(new() { Registration = new HealthCheckRegistration("job", check, HealthStatus.Degraded, null) }));
    }

    public void Dispose()
    {
        _disposing.SetResult();
        Stop();
        foreach ((SimulatedNode node, KeyValueStore store) in _cluster.Nodes.Zip(_stores))
        {
            node.Crash();
            _ = store.DisposeAsync().AsTask();
        }
    }

    private void Stop(int at)
    {
        if (_replicas[at] is not { } replica)
            return;
        _replicas[at] = null;
        replica.Stopping.Cancel();
        _cluster.RunUntil(() => replica.Running.IsCompletedSuccessfully);
        replica.Stopping.Dispose();
        replica.Services.Dispose();
    }

    internal sealed class Report(SimulatedJobFleet fleet) : IScheduledJob
    {
        public Task RunAsync(JobRun run, CancellationToken cancellationToken)
        {
            run.CommitOnCompletion(Transaction.Always(Operation.Put($"done/{run.DueTime.ToUniversalTime():O}", "")));
            fleet.Attempts.Add(run);
            return fleet.Work(run, cancellationToken);
        }
    }

    private sealed record Replica(ServiceProvider Services, JobScheduler Scheduler, CancellationTokenSource Stopping, Task Running);

    private sealed class WallClock(SimulatedJobFleet fleet, int replica) : TimeProvider
    {
        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => fleet.Now.UtcTicks;

        public override DateTimeOffset GetUtcNow() => fleet.Now + fleet.ClockErrors[replica];

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            fleet._cluster.Nodes[replica].Requests!.Time.CreateTimer(callback, state, dueTime, period);
    }
}
