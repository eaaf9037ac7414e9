using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Coordination;
using RaftKv.Hosting.Jobs;
using RaftKv.Hosting.Queues;
using RaftKv.Hosting.Tests.Queues;
using RaftKv.Objects;
using RaftKv.Testing.Backups;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;
using RaftKv.Tests.Objects;
using RaftKv.Tests.Support;
using static RaftKv.Hosting.Tests.ViewTests;

namespace RaftKv.Hosting.Tests;

/// <summary>
/// Source: docs/reference/metrics.md: a warning means that someone should act. Each replica runs a job, a queue handler, a view, a replicated object
/// and backups, in virtual time.
/// </summary>
public sealed class QuietLogTests : IDisposable
{
    private const long Second = 1_000_000;
    private const int NoLeaderEvent = 6;
    private const int DegradedEvent = 36;

    private readonly TemporaryFolder _backups = new();
    private readonly LineLogger _log = new();
    private readonly Dictionary<SimulatedNode, Replica> _replicas = [];
    private SimulatedCluster _cluster = null!;
    private int _handledItems;

    private SimulatedNode[] Nodes => [.. _cluster.Nodes];

    [Long, Slow]
    [Theory]
    [InlineData(0, 3)]
    [InlineData(3, 3)]
    [InlineData(3, 4)]
    public void A_clean_start_rollout_scale_down_and_stop_logs_no_warning(int automaticVoters, int replicas)
    {
        StartCluster(automaticVoters, replicas, secondsBetweenStarts: 12);
        Run(seconds: 61);

        foreach (SimulatedNode node in Nodes[..3].OrderBy(node => node != _cluster.Leader).ToArray())
        {
            Stop(node);
            Run(seconds: 20);
            if (_cluster.Leader!.Requests!.Status.Raft.Configuration.IsMember(node.Id))
                Start(node);
            else
                Start(AddMember());
            Run(seconds: 5);
        }
        Stop(_cluster.Leader!);
        Run(seconds: replicas > 3 ? 90 : 20);
        Stop([.. _replicas.Keys]);

        Assert.True(_log.Warnings.Count == 0, string.Join('\n', _log.Warnings));
        Assert.InRange(_handledItems, replicas + 3, int.MaxValue);
        Assert.Contains(_log.Lines, static line => line.Contains("The job idle", StringComparison.Ordinal));
        Assert.True(RestorePoint.Find(new RestoreOptions { Folder = _backups.Path }).Revision > 1);
    }

    [Long]
    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    public void A_peer_that_stays_away_after_a_clean_stop_causes_one_warning(int automaticVoters)
    {
        StartCluster(automaticVoters, replicas: 3, secondsBetweenStarts: 0);

        Stop(_cluster.Leader!);
        Run(seconds: 50);
        Assert.Empty(_log.Warnings);
        Run(seconds: 30);

        Assert.Equal(DegradedEvent, Assert.Single(_log.Warnings).EventId);
    }

    [Long]
    [Fact]
    public void A_crash_and_a_loss_of_the_quorum_cause_warnings_within_seconds()
    {
        StartCluster(automaticVoters: 3, replicas: 3, secondsBetweenStarts: 0);
        Run(seconds: 61);

        _cluster.Leader!.Crash();
        Run(seconds: 6);
        Assert.Contains(_log.Warnings, static warning => warning is { EventId: DegradedEvent } && warning.Text.Contains("Unreachable voters"));
        Assert.DoesNotContain(_log.Warnings, static warning => warning.EventId == NoLeaderEvent);
        _cluster.Leader!.Crash();
        Run(seconds: 8);

        Assert.Single(_log.Warnings, static warning => warning.EventId == NoLeaderEvent);
    }

    [Long]
    [Fact]
    public void A_replica_whose_peers_never_start_warns_after_a_minute()
    {
        CreateCluster(automaticVoters: 0);

        Start(Nodes[0]);
        Run(seconds: 55);
        Assert.Empty(_log.Warnings);
        Run(seconds: 15);

        Assert.Equal([NoLeaderEvent, 203, 313, 333], _log.Warnings.Select(static warning => warning.EventId).Distinct().Order());
    }

    [Long]
    [Fact]
    public void A_last_leader_with_unsaved_revisions_warns_once_however_often_it_is_disposed()
    {
        StartCluster(automaticVoters: 0, replicas: 3, secondsBetweenStarts: 0);
        SimulatedNode leader = _cluster.Leader!;
        KeyValueStore store = _replicas[leader].Store;
        Await(store.PutAsync("order", "unsaved").AsTask());

        leader.Crash();
        Await(store.DisposeAsync().AsTask());
        Await(store.DisposeAsync().AsTask());

        Assert.Single(_log.Warnings, static warning => warning.EventId == 235);
    }

    [Long]
    [Fact]
    public void Canceling_a_running_item_logs_no_warning() => SimulatedMember.Run(async member =>
    {
        TaskCompletionSource finish = new();
        string? running = null;
        LineLogger log = QueueReplicas.Start<int>(member.Store, new(), delivery =>
        {
            running = delivery.Id;
            return finish.Task;
        });
        await QueueReplicas.EnqueueAsync(member.Store, [1]);
        await member.UntilAsync(() => running is not null, "the item runs");

        Assert.True(await member.Store.Queues.CancelAsync(QueueReplicas.Name, running!));
        finish.SetResult();
        await member.UntilAsync(() => log.Lines.Count > 0, "the end of the attempt is logged");

        Assert.Empty(log.Warnings);
    });

    public void Dispose()
    {
        foreach ((SimulatedNode node, Replica replica) in _replicas)
        {
            node.Crash();
            _ = replica.Store.DisposeAsync().AsTask();
        }
        _backups.Dispose();
    }

    private void CreateCluster(int automaticVoters)
    {
        _cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = 1,
            Voters = automaticVoters,
            LoggerFactory = _log,
            Formats = SimulatedBuildCatalog.SupportedFormatsOf(SimulatedBuildCatalog.LastBuild, 1, SimulatedBuildCatalog.KeyValueFormatMax),
            OpenMachine = static (_, directory) => new KeyValueStateMachine(directory, ExpectedStateLedger.StoreOptions, wakesWatchesInline: true),
        });
        Array.ForEach(Nodes, static node => node.Kill());
    }

    private void StartCluster(int automaticVoters, int replicas, int secondsBetweenStarts)
    {
        CreateCluster(automaticVoters);
        for (int i = 0; i < replicas; i++)
        {
            Start(i < 3 ? Nodes[i] : AddMember());
            Run(secondsBetweenStarts);
        }
        _cluster.RunUntil(() => _handledItems == replicas && Nodes.All(static node => node.Driver!.NotReadyReason is null));
        Run(seconds: 3);
    }

    private SimulatedNode AddMember()
    {
        SimulatedNode node = _cluster.AddNode();
        Await(_cluster.Leader!.Requests!.Members.AddAsync(node.Id, SimulatedCluster.AddressOf(node.Id)));
        return node;
    }

    private void Start(SimulatedNode node)
    {
        node.Start();
        TimeProvider time = node.Requests!.Time;
        KeyValueStore store = KeyValueStore.Over(node.Requests, (KeyValueStateMachine)node.Machine!, new()
        {
            TimeProvider = time, LoggerFactory = _log, Backup = new() { Folder = _backups.Path, Interval = TimeSpan.FromSeconds(2) },
        });
        IServiceCollection services = new ServiceCollection().AddSingleton<IKeyValueStore>(store)
            .AddSingleton(time).AddSingleton<ILoggerFactory>(_log);
        new RaftKvBuilder(services).AddJob<BackgroundWorkTests.IdleJob>("idle", TimeSpan.FromSeconds(10))
            .AddView("prices/", ViewJson.Default.Int32);
        ServiceProvider provider = services.BuildServiceProvider();
        provider.GetRequiredService<PrefixView<int>>();
        store.OpenObject<Bank, BankJson>("bank");
        CancellationTokenSource stopping = new();
        QueueWorker<int> worker = new(
            store, QueueReplicas.Name, ViewJson.Default.Int32, new(), (_, _) => Task.FromResult(_handledItems++), _log);
        _replicas[node] = new Replica(
            store, stopping,
            Task.WhenAll(
                provider.GetRequiredKeyedService<JobScheduler>("raftkv-job-idle").RunAsync(stopping.Token, stopping.Token),
                worker.RunAsync(stopping.Token, CancellationToken.None), EnqueueWhenReadyAsync()));

        async Task EnqueueWhenReadyAsync()
        {
            while (!store.Status.IsReady)
                await Task.Delay(TimeSpan.FromSeconds(1), time).ConfigureAwait(false);
            await store.Queues.EnqueueAsync(QueueReplicas.Name, 1, ViewJson.Default.Int32).ConfigureAwait(false);
        }
    }

    // The steps of a host: it announces the shutdown, stops its services, and closes the member once the others allow it.
    private void Stop(params SimulatedNode[] nodes)
    {
        Array.ForEach(nodes, static node => node.BeginDrain(graceTicks: 300));
        Array.ForEach(nodes, node => _replicas[node].Stopping.Cancel());
        Await(Task.WhenAll(nodes.Select(node => _replicas[node].Services)));
        Await(Task.WhenAll(nodes.Select(CloseAsync)));
        foreach (SimulatedNode node in nodes)
        {
            _replicas.Remove(node, out Replica? replica);
            _ = replica!.Store.DisposeAsync().AsTask();
        }
    }

    private async Task CloseAsync(SimulatedNode node)
    {
        Task mayClose = node.EndDrain();
        await UntilAsync(() => mayClose.IsCompleted).ConfigureAwait(false);
        Task backup = _replicas[node].Store.Backups!.SaveFinalBackupAsync(TimeSpan.FromSeconds(5));
        await UntilAsync(() => backup.IsCompleted).ConfigureAwait(false);
        node.Stop();
        await UntilAsync(() => !node.IsWorking).ConfigureAwait(false);
        node.Exit();
    }

    private async Task UntilAsync(Func<bool> condition)
    {
        do
        {
            TaskCompletionSource elapsed = new();
            _cluster.Events.ScheduleAfter(Second / 100, elapsed.SetResult);
            await elapsed.Task.ConfigureAwait(false);
        }
        while (!condition());
    }

    private void Run(int seconds) => _cluster.Run(seconds * Second);

    private void Await(Task task)
    {
        _cluster.RunUntil(() => task.IsCompleted);
        task.GetAwaiter().GetResult();
    }

    private sealed record Replica(KeyValueStore Store, CancellationTokenSource Stopping, Task Services);
}
