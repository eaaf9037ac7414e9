using System.Globalization;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Tests;

/// <summary>Three stores whose connections are reset and refused. Source: docs/guarantees.md, "Failover".</summary>
public sealed class FailoverTests : IAsyncDisposable
{
    private readonly Firewall _firewall = new();
    private readonly StoppableTimers _timers = new();
    private readonly List<KeyValueStore> _stores = [];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Requests_and_leases_move_to_the_successor_of_a_dead_leader_without_a_timer()
    {
        (int leader, KeyValueStore[] followers) = await StartAsync(_timers);
        long lease = (await followers[0].Leases.GrantAsync(TimeSpan.FromHours(1), cancellationToken: Token)).Id;
        foreach (KeyValueStore follower in followers)
            await follower.Leases.KeepAliveAsync(lease, Token);
        _timers.AreStopped = true;

        _firewall.Reset(leader, rejects: true);
        await Task.WhenAll(followers.SelectMany(follower => new Task[]
        {
            follower.Leases.KeepAliveAsync(lease, Token).AsTask(),
            follower.PutAsync("k", "v", new PutOptions { Lease = lease }, Token).AsTask(),
            follower.GetAsync("k", cancellationToken: Token).AsTask(),
        })).WaitAsync(Until.WaitLimit, Token);

        Assert.Equal(2, (await followers[0].GetAsync("k", cancellationToken: Token))!.Version);
        Assert.NotEqual(new NodeId(leader), followers[0].Leader);
    }

    /// <summary><c>RAFTKV_FAULT_SECONDS</c> sets the duration, and <c>RAFTKV_SEED</c> the sequence of faults.</summary>
    [Fact]
    [Long, Slow]
    public async Task Random_resets_and_refusals_of_one_followers_connections_cause_no_election()
    {
        (int leader, KeyValueStore[] followers) = await StartAsync(TimeProvider.System);
        (KeyValueStore victim, Term term) = (followers[0], followers[0].Status.Term);
        SplittableRandom random = new((ulong)Variable("RAFTKV_SEED", 1));
        using CancellationTokenSource enough = new(TimeSpan.FromSeconds(Variable("RAFTKV_FAULT_SECONDS", 15)));
        (int resets, int losses) = (0, 0);
        victim.LeaderChanged += (_, change) => losses += change.Leader is null ? 1 : 0;

        for (; !enough.IsCancellationRequested; resets++)
        {
            _firewall.Reset((int)victim.Status.NodeId.Value, rejects: random.Chance(0.5));
            Task write = _stores[resets % 3].PutAsync("k", "v", cancellationToken: Token).AsTask();
            // The duration of the fault, which is sometimes longer than the election timeout.
            await Task.Delay(TimeSpan.FromMilliseconds(random.Next(random.Chance(0.05) ? 2500 : 200)), TimeProvider.System, Token);
            _firewall.Allow();
            await write;
        }

        TestContext.Current.TestOutputHelper!.WriteLine($"{resets} resets; the follower lost its leader {losses} times; the term is {term}.");
        Assert.Equal(resets, (await victim.GetAsync("k", cancellationToken: Token))!.Version);
        Assert.All(_stores, store => Assert.Equal((term, new NodeId(leader)), (store.Status.Term, store.Leader)));
        Assert.NotEqual(0, losses);
    }

    public async ValueTask DisposeAsync()
    {
        _timers.AreStopped = false;
        await Task.WhenAll(_stores.Select(store => store.DisposeAsync().AsTask()));
        _firewall.Dispose();
    }

    private static int Variable(string name, int usual) =>
        Environment.GetEnvironmentVariable(name) is { } text ? int.Parse(text, CultureInfo.InvariantCulture) : usual;

    private async Task<(int Leader, KeyValueStore[] Followers)> StartAsync(TimeProvider time)
    {
        foreach ((int id, IConnectionProvider port) in Enumerable.Range(1, 3).Select(id => (id, _firewall.Attach(id))).ToList())
        {
            _stores.Add(await KeyValueStore.OpenAsync(new KeyValueStoreOptions
            {
                Storage = new MemoryDirectory(),
                NodeId = new NodeId(id),
                Members = MemberEndPoint.ParseMembers("1=member-1:1,2=member-2:2,3=member-3:3"),
                Connections = port,
                AllowsUnauthenticatedMembers = true,
                TimeProvider = time,
                RequestTimeout = Until.WaitLimit,
                StopTimeout = TimeSpan.FromSeconds(0.2),
            }));
        }
        await Until.True(() => _stores.All(store => store.Status.NotReadyReason is null), "all members are ready");
        int leader = (int)(await _stores[0].WaitForLeaderAsync(Token)).Value;
        return (leader, [.. _stores.Where(store => store.Status.NodeId.Value != leader)]);
    }

    private sealed class StoppableTimers : TimeProvider
    {
        public bool AreStopped { get; set; }

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) => base.CreateTimer(
            _ =>
            {
                if (!AreStopped)
                    callback(state);
            },
            null, dueTime, period);
    }
}
