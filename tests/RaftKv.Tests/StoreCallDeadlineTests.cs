using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Objects;
using RaftKv.Testing.World;
using RaftKv.Tests.Objects.Upgrades;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests;

/// <summary>All waits inside a call share one request timeout of five seconds.</summary>
public sealed class StoreCallDeadlineTests
{
    private const long Second = 1_000_000;

    private readonly StoreWorld _world = new(seed: 1, format: MachineFormat.Newest);
    private readonly List<(string Name, double Seconds, RaftKvException? Failure)> _ended = [];
    private int _calls;

    [Fact]
    public void Concurrent_calls_to_a_member_that_started_without_a_quorum_fail_as_not_applied_after_one_timeout()
    {
        KeyValueStore store = RestartAlone();

        CallAll(store);
        _world.Cluster.Run(Second);
        CallAll(store);

        AssertEndedWithin(5.4);
        Assert.All(_ended, call => Assert.Equal((RaftKvError.NoLeader, WriteOutcome.NotApplied), (call.Failure!.Error, call.Failure.Outcome)));
        Assert.DoesNotContain(_ended, call => call.Seconds < 4.7);
    }

    [Fact]
    public async Task A_write_that_is_proposed_late_to_a_store_that_is_not_open_fails_as_not_applied()
    {
        KeyValueStoreOptions options = new() { RequestTimeout = TimeSpan.FromHours(1) };
        using KeyValueStateMachine machine = new(KeyValueStateMachine.CreateMvccOptions(options));
        LazyRaftNode node = new(options, machine, opensOnDemand: false);
        TimeProvider virtualTime = _world.Cluster.Nodes[0].Requests!.Time;
        StoreCallDeadline deadline = (node.CallTimeout with { TimeProvider = virtualTime, Duration = TimeSpan.FromSeconds(5) }).StartDeadline();
        _world.Cluster.Run(Second);

        Task write = deadline.ProposeAsync(node, new byte[1], CancellationToken.None).AsTask();
        _world.Cluster.Run(5 * Second);

        RaftKvException failure = await Assert.ThrowsAsync<RaftKvException>(() => write);
        await node.StopAsync(static () => ValueTask.CompletedTask);
        Assert.Equal((RaftKvError.NotOpen, WriteOutcome.NotApplied), (failure.Error, failure.Outcome));
    }

    [Theory, Long]
    [InlineData(2)]
    [InlineData(5)]
    [InlineData(8)]
    [InlineData(12)]
    [InlineData(16)]
    [InlineData(24)]
    public void Calls_end_after_one_timeout_if_the_quorum_returns_only_for_their_first_steps(int quorumMillis)
    {
        CallAll(RestartAlone());
        _world.Cluster.Run(2 * Second);
        SimulatedNode second = _world.Cluster.Nodes[1];
        second.Start();
        _world.Store(second);
        _world.Cluster.RunUntil(() => _world.Cluster.Leader is not null);
        _world.Cluster.Run(quorumMillis * 1000);

        second.Crash();

        AssertEndedWithin(5.4);
    }

    [Fact]
    public void A_command_that_is_queued_behind_another_fails_as_not_applied_after_one_timeout()
    {
        ReplicatedObject<Journal> replica = new JournalBuild(IsFixed: true).Open(_world.Store(_world.Cluster.Nodes[0]));
        _world.Run(replica.QueryAsync(static _ => 0));
        _world.Cluster.Nodes[1].Crash();
        _world.Cluster.Nodes[2].Crash();
        _world.Cluster.Run(3 * Second);

        for (int id = 0; id < 3; id++)
        {
            _ = TimeAsync("command", replica.ExecuteAsync<int>(new Posting(id, PostingKind.Valid)));
            _world.Cluster.Run(Second);
        }

        // An object checks its calls once a second.
        AssertEndedWithin(6.2);
        Assert.All(_ended, call => Assert.Equal(WriteOutcome.NotApplied, call.Failure!.Outcome));
    }

    private KeyValueStore RestartAlone()
    {
        SimulatedNode first = _world.Cluster.Nodes[0];
        _world.Run(_world.Store(first).PutAsync("token", "", new PutOptions { TimeToLive = TimeSpan.FromHours(1) }));
        _world.Run(_world.Store(first).Leases.GrantAsync(TimeSpan.FromHours(1), 1));
        foreach (SimulatedNode node in _world.Cluster.Nodes)
            node.Crash();
        first.Start();
        return _world.Store(first);
    }

    private void CallAll(KeyValueStore store)
    {
        _ = TimeAsync("transaction", store.TransactAsync(Transaction.When(Compare.Version("k").Equal(0)).Then(Operation.Put("k", ""))));
        _ = TimeAsync("delete", store.DeleteAsync("k"));
        _ = TimeAsync("get", store.GetAsync("k"));
        _ = TimeAsync("put", store.PutAsync("k", ""));
        _ = TimeAsync("expiring put", store.PutAsync("k", "", new PutOptions { TimeToLive = TimeSpan.FromMinutes(1) }));
        _ = TimeAsync("grant", store.Leases.GrantAsync(TimeSpan.FromMinutes(1)));
        _ = TimeAsync("keep-alive", store.Leases.KeepAliveAsync(1));
        _ = TimeAsync("lease", store.Leases.GetAsync(1, withKeys: true));
        _ = TimeAsync("session", store.OpenWriteSessionAsync());
    }

    private async Task TimeAsync<T>(string name, ValueTask<T> call)
    {
        double start = _world.Seconds;
        _calls++;
        Task ended = await Task.WhenAny(call.AsTask()).InPlace();
        _ended.Add((name, _world.Seconds - start, (RaftKvException?)ended.Exception?.InnerException));
    }

    private void AssertEndedWithin(double seconds)
    {
        _world.Cluster.RunUntil(() => _ended.Count == _calls);
        Assert.Empty(_ended.Where(call => call.Seconds > seconds).Select(static call => $"{call.Name} took {call.Seconds:0.0} s"));
    }
}
