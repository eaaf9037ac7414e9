using RaftKv.Coordination;
using RaftKv.Hosting.Partitioning;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Simulator.Workloads;

/// <summary>Every replica runs the production worker of partitions whose methods store checkpoints, throw, and end late or never.</summary>
/// <remarks>
/// Two calls overlap if they have the same partition or different counts. A call may start only when all that it overlaps have ended, or were
/// canceled and have lost their holds. Checkpoints must be in the order of their fencing tokens. After the faults, every partition must run, and the
/// shares must differ by at most one. Replicas are redeployed, also with another count. An operator pauses the set, and deletes owners' keys.
/// </remarks>
internal sealed class PartitionWorkload(SimulatedApplication app) : FeatureWorkload
{
    private const string Prefix = "~partitions/";
    private const string Name = "poller";
    private const long StopTimeoutMicros = 2 * Second;

    private static readonly PartitionKeys Keys = new(Prefix + Name);
    private static readonly TimeSpan TimeToLive = TimeSpan.FromMilliseconds(2200);

    private readonly SplittableRandom _random = app.Cluster.Random.Fork("partitions");
    private readonly List<Worker> _workers = [];
    private readonly List<Call> _calls = [];
    private readonly List<(PartitionOwnership Partition, long Revision)> _checkpoints = [];
    private readonly HashSet<long> _deletedTokens = [];
    private int _count = 5;
    private bool _isFinishing;

    public static void Draw(WorkloadPlan plan)
    {
        plan.Enable();
        plan.Repeat(plan.Random.Next(3), "redeploy");
        foreach (string action in (string[])["recount", "delete", "pause"])
            plan.Repeat(plan.Random.Chance(0.4) ? 1 : 0, action);
    }

    public override void Start(Replica replica)
    {
        CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(replica.Stopping);
        PartitionHost host = new(
            replica.DecoratedStore, new PartitionSettings(Name, Keys, _count, TimeToLive) { ReplicaName = $"{replica.Node.Id}" },
            TimeSpan.FromMicroseconds(StopTimeoutMicros), (partition, lost) => RunAsync(replica, partition, lost), new ServiceLogger(app, replica));
        _workers.Add(new Worker(replica, host.Runner, stop));
        replica.Services.Add(host.RunAsync(stop.Token, replica.Aborting));
    }

    public override Task ActAsync(string[] words, Replica replica, SplittableRandom random) => words switch
    {
        ["redeploy"] => RedeployAsync(replica, random),
        ["recount"] => RecountAsync(random),
        ["delete"] => DeleteOwnerAsync(replica, random.Next(_count)),
        ["pause"] => PauseAsync(replica, 1 + random.Next(3000)),
        _ => throw UnknownAction(words),
    };

    public override void Poll()
    {
        _workers.RemoveAll(static worker => !worker.Replica.IsAlive || worker.Stop.IsCancellationRequested);
        _calls.RemoveAll(static call => !call.Replica.IsAlive);
    }

    public override async Task FinishAsync()
    {
        _isFinishing = true;
        foreach (Worker worker in _workers.FindAll(worker => worker.Runner.Context.Settings.Count != _count))
            await app.TryAsync(worker.Replica, () => RedeployAsync(worker.Replica, _random));
        await app.RetryAsync(static async leader => await leader.Store.DeleteAsync(KeyRange.Single(Keys.PausedKey)));
        await app.WaitUntilAsync(IsBalanced, 60, () => $"The {_count} partitions are not balanced ({DescribeShares()})");
        List<PartitionOwnership> writers = [];
        foreach ((PartitionOwnership writer, _) in _checkpoints.OrderBy(static checkpoint => checkpoint.Revision))
        {
            app.Require(
                !writers.Exists(earlier => Overlap(earlier, writer) && earlier.FencingToken > writer.FencingToken),
                $"The owner of partition {writer.Index} with token {writer.FencingToken} stored a checkpoint after a later owner.");
            if (!writers.Contains(writer))
                writers.Add(writer);
        }
    }

    private static bool Overlap(PartitionOwnership first, PartitionOwnership second) => first.Index == second.Index || first.Count != second.Count;

    // A damaged or removed member may be unable to use the store, and then has no share.
    private bool IsBalanced()
    {
        int[] shares =
        [
            .. from worker in _workers
               where worker.Runner.Context.StoreError is null && app.Workload.TrustedMembers().Contains(worker.Replica.Node)
               select worker.Runner.ReadStatus()?.Owned ?? 0,
        ];
        return shares.Length > 0 && shares.Max() - shares.Min() <= 1
            && _calls.Where(call => call.Partition.IsHeld && call.Partition.Count == _count).DistinctBy(static call => call.Partition.Index).Count()
            == _count;
    }

    private string DescribeShares() =>
        string.Join("; ", _workers.Select(static worker => $"{worker.Runner.ReadStatus()?.Owned} {worker.Runner.Context.StoreError}"));

    private async Task RedeployAsync(Replica replica, SplittableRandom random)
    {
        if (_workers.Find(worker => worker.Replica == replica && !worker.Stop.IsCancellationRequested) is not { } running)
            return;
        running.Cancel();
        await replica.DelayAsync(1 + random.Next(500));
        if (!replica.Stopping.IsCancellationRequested)
            Start(replica);
    }

    private Task<bool[]> RecountAsync(SplittableRandom random)
    {
        _count = 4;
        return Task.WhenAll(app.Replicas.ToArray().Select(replica => app.TryAsync(replica, async () =>
        {
            await replica.DelayAsync(1 + random.Next(1500));
            await RedeployAsync(replica, random);
        })));
    }

    private async Task DeleteOwnerAsync(Replica replica, int index)
    {
        if ((await replica.Store.RangeAsync(Keys.OwnerRange(_count, index))).Items is not [var owner])
            return;
        _deletedTokens.Add(owner.CreateRevision);
        await replica.Store.TransactAsync(
            Transaction.When(Compare.CreateRevision(owner.KeyText).Equal(owner.CreateRevision)).Then(Operation.Delete(owner.KeyText)));
    }

    private static async Task PauseAsync(Replica replica, long millis)
    {
        PartitionAdministrator administrator = new(replica.Store, Prefix);
        await administrator.PauseAsync(Name, default);
        await replica.DelayAsync(millis);
        await administrator.ResumeAsync(Name, default);
    }

    private async Task RunAsync(Replica replica, PartitionOwnership partition, CancellationToken lost)
    {
        Call call = new(replica, partition);
        using CancellationTokenRegistration registration = partition.WaitEntry.EndedToken.UnsafeRegister(_ => call.CanceledAt = app.Now, null);
        RecordStart(call);
        try
        {
            // Callbacks of the token run on the thread pool, so the method polls it.
            for (int stepsAfterCancel = _random.Next(_random.Chance(0.1) ? 20 : 4); stepsAfterCancel >= 0;)
            {
                await replica.DelayAsync(200);
                stepsAfterCancel -= lost.IsCancellationRequested ? 1 : 0;
                if (!_isFinishing && _random.Chance(0.005))
                    throw new IOException("The device does not respond.");
                if (!_isFinishing && _random.Chance(lost.IsCancellationRequested ? 0.5 : 0.03))
                {
                    // A method that ignores its token must be stopped by the fence.
                    Transaction checkpoint = Transaction.Always(Operation.Put("~checkpoint", ""));
                    _checkpoints.Add((partition, (await partition.TransactAsync(checkpoint, CancellationToken.None)).Revision));
                }
            }
        }
        finally
        {
            _calls.Remove(call);
        }
    }

    private void RecordStart(Call call)
    {
        app.MarkExercised(ExercisedFeature.Partitions);
        app.MarkJudged(this);
        if (app.Monitor.ClockRatesAgree && KeepsOthersOut(call)
            && _calls.Find(other => Overlap(other.Partition, call.Partition) && KeepsOthersOut(other)) is { Partition: var previous })
        {
            app.Fail($"Partition {call.Partition.Index} of {call.Partition.Count} starts with token {call.Partition.FencingToken}, while partition "
                + $"{previous.Index} of {previous.Count} runs with token {previous.FencingToken}.");
        }
        _calls.Add(call);
    }

    // An owner whose key is deleted is notified only after the next owner may have started.
    private bool KeepsOthersOut(Call call) => call.Replica.IsAlive && !_deletedTokens.Contains(call.Partition.FencingToken)
        && (call.Partition.IsHeld || (call.Partition.WaitEntry.IsHeldWhileStopping && !call.Replica.Aborting.IsCancellationRequested
            && app.Now - call.CanceledAt < StopTimeoutMicros * (1 - FaultMonitor.DriftMax)));

    private sealed record Worker(Replica Replica, PartitionRunner Runner, CancellationTokenSource Stop)
    {
        // CancelAsync would run the callbacks on the thread pool.
        public void Cancel() => Stop.Cancel();
    }

    private sealed class Call(Replica replica, PartitionOwnership partition)
    {
        public Replica Replica => replica;

        public PartitionOwnership Partition => partition;

        public long? CanceledAt { get; set; }
    }
}
