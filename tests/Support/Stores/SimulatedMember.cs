using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.World;

namespace RaftKv.Tests.Support;

/// <summary>
/// Runs an asynchronous test against the leader of a simulated cluster with the newest format. The test's continuations run inside the simulation's
/// events, so every run has the same schedule. A test that continues on another thread fails.
/// </summary>
internal sealed class SimulatedMember
{
    private const long PollMicros = 20_000;
    private const long SettleMicros = 1_000_000;
    private const long WaitMicrosMax = 60_000_000;

    private static readonly MvccOptions _files = new() { CacheBytes = 4 << 20 };

    // The handler runs on every thread that enters the test's execution context.
    private static readonly AsyncLocal<SimulatedMember?> _running = new(static change => change.CurrentValue?.CheckThread());

    private readonly Thread _thread = Thread.CurrentThread;
    private readonly Func<SimulatedNode, KeyValueStore> _open;
    private volatile string? _foreignStack;

    private SimulatedMember(int members, TimeProvider? leaseTime, BackupOptions? backup, long revisionsMax = 0)
    {
        LogFormat newest = new(4, MachineFormat.Newest);
        Cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = 1,
            Members = members,
            OpenMachine = static (_, directory) => new KeyValueStateMachine(directory, _files, wakesWatchesInline: true),
            Formats = new LogFormatRange(LogFormat.First, newest),
        });
        _open = node => KeyValueStore.Over(
            node.Requests!,
            (KeyValueStateMachine)node.Machine!,
            new KeyValueStoreOptions
            {
                TimeProvider = node.Requests!.Time, LeaseTimeProvider = leaseTime, Backup = backup, HistoryRevisionsMax = revisionsMax,
                LoggerFactory = Log,
            });
        Stores = [.. Cluster.Nodes.Select(_open)];
        Cluster.RunUntil(() => Cluster.Nodes.All(node => node.Requests!.Status.ActiveFormat == newest));
        Cluster.Run(SettleMicros);
        Store = Stores.Single(static store => store.Status.Role == Role.Leader);
    }

    public SimulatedCluster Cluster { get; }

    public LineLogger Log { get; } = new();

    /// <summary>The stores of all members.</summary>
    public IReadOnlyList<KeyValueStore> Stores { get; }

    /// <summary>The store of the first leader.</summary>
    public KeyValueStore Store { get; }

    public static void Run(Func<SimulatedMember, Task> test) => Run(members: 1, leaseTime: null, test);

    public static void Run(int members, TimeProvider? leaseTime, Func<SimulatedMember, Task> test) =>
        new SimulatedMember(members, leaseTime, backup: null).Drive(test);

    public static void Run(BackupOptions backup, Func<SimulatedMember, Task> test) => Run(backup, members: 1, test);

    public static void Run(BackupOptions backup, int members, Func<SimulatedMember, Task> test, long revisionsMax = 0) =>
        new SimulatedMember(members, leaseTime: null, backup, revisionsMax).Drive(test);

    /// <summary>Lets a second of virtual time pass. Call it before asserting that something did not happen.</summary>
    public Task SettleAsync() => DelayAsync(SettleMicros);

    public Task UntilAsync(Func<bool> condition, string what) => UntilAsync(() => Task.FromResult(condition()), what);

    public async Task UntilAsync(Func<Task<bool>> condition, string what)
    {
        long deadline = Cluster.NowMicros + WaitMicrosMax;
        do
        {
            Assert.True(Cluster.NowMicros < deadline, $"Timed out in virtual time while waiting until {what}.");
            await DelayAsync(PollMicros);
        }
        while (!await condition());
    }

    /// <summary>Puts each key with its own name as the value.</summary>
    public async Task PutAsync(params string[] keys)
    {
        foreach (string key in keys)
            await Store.PutAsync(key, key);
    }

    /// <summary>Starts a stopped member, and returns its new store.</summary>
    public KeyValueStore Start(SimulatedNode node)
    {
        node.Start();
        return _open(node);
    }

    private void Drive(Func<SimulatedMember, Task> test)
    {
        Task running = StartAsync();
        Cluster.RunUntil(() => running.IsCompleted || _foreignStack is not null, 10 * WaitMicrosMax);
        Assert.True(_foreignStack is null, $"The test left the simulation's thread:\n{_foreignStack}");
        running.GetAwaiter().GetResult();

        async Task StartAsync()
        {
            _running.Value = this;
            await test(this);
        }
    }

    public Task DelayAsync(long micros)
    {
        TaskCompletionSource elapsed = new();
        Cluster.Events.ScheduleAfter(micros, elapsed.SetResult);
        return elapsed.Task;
    }

    private void CheckThread()
    {
        if (Thread.CurrentThread != _thread)
            _foreignStack ??= Environment.StackTrace;
    }
}
