using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Simulator.Workloads;

/// <summary>Callers hold locks and semaphore slots behind a decorator that throws. With <c>all</c>, other workloads get one too.</summary>
/// <remarks>
/// Holders must exclude each other. A hold in a healthy cluster must survive a few failed renewals. Once its caller has left, a hold must not be
/// renewed, and its key must go.
/// </remarks>
internal sealed class DecoratorWorkload : FeatureWorkload
{
    private const string Prefix = "~decorated/";
    private const int TimeToLiveMillis = 2200;

    // A renewal is retried every fortieth of the time to live, so this many failures use a fifth of it.
    private const int HarmlessThrowsMax = 8;

    // One renewal may have been queued when the last caller left.
    private const int LateRenewalsMax = 1;

    private static readonly TimeSpan TimeToLive = TimeSpan.FromMilliseconds(TimeToLiveMillis);

    private readonly SimulatedApplication _app;
    private readonly Dictionary<Replica, ProcessCallers> _callers = [];
    private readonly Dictionary<long, int> _renewalCounts = [];
    private readonly List<(Replica Replica, bool IsLock, Hold Hold)> _holders = [];

    public DecoratorWorkload(SimulatedApplication app, string[] settings)
    {
        _app = app;
        app.DecoratesWorkloads = settings is ["all"];
    }

    private int ThrownCount => _app.DecoratorThrows?.ThrownCount ?? 0;

    public static void Draw(WorkloadPlan plan)
    {
        plan.Enable(plan.Random.Chance(0.6) ? "all" : "");
        for (int count = 2 + plan.Random.Next(3); count > 0; count--)
        {
            long atMicros = plan.DrawTime();
            bool isLong = plan.Random.Chance(0.4);
            plan.AddThrow(atMicros + (isLong ? plan.Random.Next(Second) : 0), "decorator");
            plan.Add(atMicros, isLong ? "hold" : "contend");
        }
        ScenarioStep[] otherActions = [.. plan.Scenario.Steps.Where(static step => step.Words.Contains(" app ", StringComparison.Ordinal))];
        for (int count = Math.Min(otherActions.Length, 4); count > 0; count--)
            plan.AddThrow(otherActions[plan.Random.Next(otherActions.Length)].AtMicros, "decorator");
    }

    public override void Start(Replica replica) => _callers[replica] = new ProcessCallers(
        _app.Decorate(replica.Node, replica.Store, (lease, hasThrown) => CheckRenewal(replica, lease, hasThrown)));

    public override Task ActAsync(string[] words, Replica replica, SplittableRandom random) => words switch
    {
        ["hold"] => UseAsync(replica, isLock: random.Chance(0.5), TimeToLiveMillis * 3 / 2),
        ["contend"] => Task.WhenAll(
            Enumerable.Range(0, 4).Select(_ => UseAsync(_app.Pick(replica, random), isLock: random.Chance(0.7), random.Next(100)))),
        _ => throw UnknownAction(words),
    };

    public override async Task FinishAsync()
    {
        for (long end = _app.Now + (30 * Second); !_app.Workload.HasAnyMemberEverDiverged && await _app.ReadAsync(Prefix) is [var left, ..];)
        {
            _app.Require(_app.Now < end, $"The key {left.KeyText} still exists 30 s after its holder has left.");
            await _app.Workload.PauseAsync(Second);
        }
    }

    private async Task UseAsync(Replica replica, bool isLock, int holdMillis)
    {
        ProcessCallers callers = _callers[replica];
        callers.Count++;
        callers.LateRenewals.Clear();
        await _app.TryAsync(replica, async () =>
        {
            long start = _app.Now;
            int thrownBefore = ThrownCount;
            await using Hold hold = isLock
                ? await callers.Store.Locks.AcquireAsync(
                    $"{Prefix}lock", new LockOptions { TimeToLive = TimeToLive, WaitTimeout = Timeout.InfiniteTimeSpan }, replica.Aborting)
                : await callers.Store.Semaphores.AcquireAsync(
                    $"{Prefix}slot", 1, new WaitOptions { TimeToLive = TimeToLive, WaitTimeout = Timeout.InfiniteTimeSpan }, replica.Aborting);
            RecordHolder(replica, isLock, hold);
            await replica.DelayAsync(holdMillis);
            int thrown = ThrownCount - thrownBefore;
            _app.Require(
                hold.IsHeld || thrown > HarmlessThrowsMax || !_app.MustServeSince(start),
                $"A hold was lost in a healthy cluster, after decorators had thrown {thrown} times.");
        });
        callers.Count--;
    }

    private void RecordHolder(Replica replica, bool isLock, Hold hold)
    {
        _app.MarkExercised(isLock ? ExercisedFeature.Locks : ExercisedFeature.Semaphores);
        _holders.Add((replica, isLock, hold));
        _holders.RemoveAll(static holder => !holder.Replica.IsAlive || !holder.Hold.IsHeld);
        _app.Require(
            _holders.Count(holder => holder.IsLock == isLock) <= 1 || !_app.Monitor.ClockRatesAgree, "A hold behind a decorator has two holders.");
    }

    private void CheckRenewal(Replica replica, long lease, bool hasThrown)
    {
        ProcessCallers callers = _callers[replica];
        _renewalCounts[lease] = _renewalCounts.GetValueOrDefault(lease) + 1;
        if (hasThrown)
            _app.Workload.FailRunOnError(RequireRetryAsync(replica, lease));
        if (callers.Count > 0 || !replica.IsAlive)
            return;
        callers.LateRenewals.Add(lease);
        _app.Require(
            callers.LateRenewals.Count(renewed => renewed == lease) <= LateRenewalsMax,
            $"Member {replica.Node.Id} keeps renewing lease {lease}, which has no holder.");
    }

    // Unlike the survival of the hold, this is also required while the cluster has faults.
    private async Task RequireRetryAsync(Replica replica, long lease)
    {
        int renewalCount = _renewalCounts[lease];
        // A single delay could end together with a pause of the process, before the retry has had its turn.
        for (int delays = 0; delays < 3; delays++)
            await replica.DelayAsync(100);
        _app.Require(
            _renewalCounts[lease] > renewalCount || !_holders.Exists(holder => holder.Hold.WaitEntry.Lease.Id == lease && holder.Hold.IsHeld),
            $"Member {replica.Node.Id} has not retried the renewal of lease {lease}, in which a decorator threw.");
    }

    private sealed class ProcessCallers(IKeyValueStore store)
    {
        public IKeyValueStore Store => store;

        public int Count { get; set; }

        /// <summary>The lease of each renewal since the last caller left.</summary>
        public List<long> LateRenewals { get; } = [];
    }
}
