using RaftKv.Client;
using RaftKv.Client.Telemetry;
using RaftKv.Commands;
using RaftKv.Coordination;
using RaftKv.Node;
using RaftKv.Node.Limits;
using RaftKv.Objects;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Network;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Tests.Admission;

/// <summary>A simulated cluster with a store, an object and a client, which records the calls that a test schedules.</summary>
internal sealed class AdmissionWorld
{
    public const double TimeoutSeconds = 5;

    private static readonly MvccOptions Files = new() { CacheBytes = 16 << 20 };
    private static readonly ClientMetrics Metrics = new();

    private readonly bool _hasAdmission;
    private readonly long _startMicros;
    private int _pendingCount;

    public AdmissionWorld(int members = 1, bool hasAdmission = true, bool usesFollower = false, ulong seed = 1, bool commitsOnFollowers = true)
    {
        _hasAdmission = hasAdmission;
        LogFormat newest = new(commitsOnFollowers ? 4 : 3, MachineFormat.Newest);
        Cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = seed,
            Members = members,
            SegmentBytes = 1 << 20,
            OpenMachine = static (_, directory) => new KeyValueStateMachine(directory, Files, wakesWatchesInline: true),
            Formats = new LogFormatRange(LogFormat.First, newest),
        });
        SetLinkDelaySeconds(0.0002);
        Dictionary<SimulatedNode, KeyValueStore> stores = Cluster.Nodes.ToDictionary(static node => node, Open);
        Cluster.RunUntil(() => Cluster.Nodes.All(node => node.Requests!.Status.ActiveFormat == newest));
        Cluster.Run(500_000);
        Node = Cluster.Nodes.First(node => (node == Cluster.Leader) != usesFollower);
        Store = stores[Node];
        AllStores = [.. stores.Values];
        _startMicros = Cluster.NowMicros;
    }

    public SimulatedCluster Cluster { get; }

    public SimulatedNode Node { get; }

    public KeyValueStore Store { get; private set; }

    public KeyValueStore[] AllStores { get; }

    public ReplicatedObject<CommandLog> Object => field ??= Store.OpenObject("log", new CommandLog.Serializer());

    public RaftKvClient Client => field ??= Connect();

    public double ClientRoundTripSeconds { get; set; } = 0.001;

    /// <summary>Whether the client's server drops the next request, and reports that only after the timeout.</summary>
    public Func<bool> DropsClientRequest { get; set; } = static () => false;

    public List<Call> Calls { get; } = [];

    public double Seconds => (Cluster.NowMicros - _startMicros) / 1e6;

    public void SetFlushSeconds(double seconds)
    {
        foreach (SimulatedNode node in Cluster.Nodes)
            node.Conditions.FlushDelayMicros = (long)(seconds * 1e6);
    }

    /// <summary>Sets the one-way delay between members. While it is constant, messages keep their order, as on a TCP connection.</summary>
    public void SetLinkDelaySeconds(double seconds) =>
        Cluster.Network.Faults = new() { DelayMicrosMin = (int)(seconds * 1e6), DelayMicrosMax = (int)(seconds * 1e6) };

    /// <summary>Limits the bandwidth of each connection between members. Like TCP, a connection then drops nothing.</summary>
    public void SetLinkBytesPerSecond(long bytesPerSecond)
    {
        Cluster.Network.BandwidthLimiter.QueueMicrosMax = long.MaxValue;
        foreach (SimulatedNode node in Cluster.Nodes)
            Cluster.Network.BandwidthLimiter.SetLimit(node.Id, bytesPerSecond);
    }

    /// <summary>Leaves only the main connections, as with a custom transport.</summary>
    public void BreakUrgentConnections()
    {
        foreach (SimulatedNode from in Cluster.Nodes)
        {
            foreach (SimulatedNode to in Cluster.Nodes.Where(node => node != from))
                Cluster.Network.SetConnectionFault(from.Id, to.Id, isUrgent: true, ConnectionFault.Broken);
        }
    }

    public LockHandle[] AcquireLockOnEachMember() => [.. AllStores.Select((store, index) => Await(store.Locks.AcquireAsync($"lock/{index}")))];

    public void Stall(double from, double seconds)
    {
        At(from, () => Node.Conditions.DiskHangs = true);
        At(from + seconds, Node.EndHang);
    }

    public void Restart()
    {
        Node.Kill();
        Node.Start();
        Store = Open(Node);
    }

    public void At(double seconds, Action action)
    {
        _pendingCount++;
        Cluster.Events.ScheduleAfter(Math.Max(0, (long)((seconds - Seconds) * 1e6)), () =>
        {
            action();
            _pendingCount--;
        });
    }

    public void Repeat(double perSecond, double until, Action<int> action)
    {
        foreach (int number in Enumerable.Range(0, (int)(perSecond * (until - Seconds))))
            At(Seconds + (number / perSecond), () => action(number));
    }

    public Task DelayAsync(double seconds)
    {
        TaskCompletionSource elapsed = new();
        At(Seconds + seconds, elapsed.SetResult);
        return elapsed.Task;
    }

    public CancellationToken TokenCanceledAfter(double seconds)
    {
        CancellationTokenSource source = new();
        At(Seconds + seconds, source.Cancel);
        return source.Token;
    }

    public Call Track<T>(ValueTask<T> call) => Track(call.AsTaskInPlace());

    public Call Track(ValueTask call) => Track(call.AsTaskInPlace());

    public Call Track(Task task)
    {
        Call call = new(task, Seconds);
        Calls.Add(call);
        _pendingCount++;
        _ = task.ContinueWith(
            _ =>
            {
                call.Seconds = Seconds - call.StartedAt;
                _pendingCount--;
            },
            default, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        return call;
    }

    /// <summary>Proposes an operation to the node, for which it is opaque.</summary>
    public async ValueTask<CommandResult> ProposeAsync(Operation operation, CancellationToken token = default)
    {
        ReadOnlyMemory<byte> command = CommandCodec.Encode(new OperationCommand(operation));
        if (_hasAdmission)
            return await Node.Requests!.ProposeAsync(command, token).InPlace();
        using AdmissionTicket ticket = await Store.WriteQueues.Writes.EnterAsync(0, AdmissionKind.Ordered, token).InPlace();
        return await ((ILocalRaftNode)Node.Requests!).ProposeAdmittedAsync(command, ticket, completesOnCommit: false, token).InPlace();
    }

    /// <summary>Runs until all scheduled actions and tracked calls have ended.</summary>
    public void Run() => Cluster.RunUntil(() => _pendingCount == 0);

    public T Await<T>(ValueTask<T> call)
    {
        Task<T> task = call.AsTaskInPlace();
        Cluster.RunUntil(() => task.IsCompleted);
        return task.GetAwaiter().GetResult();
    }

    public double MedianSeconds(double from)
    {
        double[] seconds = [.. Calls.Where(call => call.StartedAt >= from).Select(static call => call.Seconds).Order()];
        return seconds[seconds.Length / 2];
    }

    public void AssertAllSucceeded(string? load = null)
    {
        Call[] failed = [.. Calls.Where(static call => !call.HasSucceeded)];
        if (failed is [var first, ..])
            Assert.Fail($"{failed.Length} of {Calls.Count} calls failed, from {first.StartedAt} s on. {load} {first.Task.Exception?.Message}");
    }

    // A stopped queue admits every write.
    private KeyValueStore Open(SimulatedNode node)
    {
        KeyValueStore store = KeyValueStore.Over(
            node.Requests!, (KeyValueStateMachine)node.Machine!, new() { TimeProvider = node.Requests!.Time, MemoryBudgetBytes = 1L << 30 });
        if (!_hasAdmission)
            store.WriteQueues.Stop();
        return store;
    }

    private RaftKvClient Connect()
    {
        RaftKvClientOptions options = new() { EndPoints = "member:1", RequestTimeout = TimeSpan.FromSeconds(TimeoutSeconds) };
        RaftKvClient client = new(options, (_, _) => new DistantServer(this), new ClientScheduler(Cluster), Metrics);
        if (!_hasAdmission)
            StoreContext.Of(client).WriteQueues!.Stop();
        return client;
    }

    internal sealed record Call(Task Task, double StartedAt)
    {
        public double Seconds { get; set; }

        public bool HasSucceeded => Task.IsCompletedSuccessfully;

        public RaftKvException? Failure => Task.Exception?.InnerException as RaftKvException;
    }

    private sealed class ClientScheduler(SimulatedCluster cluster) : SimulatedScheduler(new SplittableRandom(1))
    {
        public override long GetTimestamp() => cluster.NowMicros;

        protected override void ScheduleAfter(TimeSpan delay, Action work) => cluster.Events.ScheduleAfter((long)delay.TotalMicroseconds, work);
    }
}
