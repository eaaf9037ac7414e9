using RaftKv.Coordination;
using RaftKv.Machine;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Sessions;

/// <summary>What a caller is told about a write is true, also when its response or its session is lost.</summary>
public sealed class OutcomeTests
{
    private static readonly KeyValueStoreOptions Patient = new() { RequestTimeout = TimeSpan.FromMinutes(1) };

    [Long]
    [Fact]
    public async Task Optimistic_transactions_whose_conflicts_exceed_the_memory_budget_are_retried()
    {
        const int Callers = 40;
        using TemporaryFolder folder = new();
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = folder.Path,
            MemoryBudgetBytes = 64 << 20,
            RequestTimeout = OneMember.RequestTime,
        });
        string large = new('x', 500_000);
        (TaskCompletionSource allHaveRead, TaskCompletionSource conflicted) = (new(), new());
        int waiting = Callers;

        Task all = Task.WhenAll(Enumerable.Range(0, Callers).Select(caller => store.TransactAsync(async transaction =>
        {
            if (await transaction.GetAsync($"large/{caller}") is null)
            {
                if (Interlocked.Decrement(ref waiting) == 0)
                    allHaveRead.SetResult();
                await conflicted.Task;
            }
            transaction.Put($"done/{caller}", "");
        }).AsTask()));
        await Task.WhenAny(allHaveRead.Task, all);
        for (int caller = 0; caller < Callers; caller++)
            await store.PutAsync($"large/{caller}", large);
        conflicted.SetResult();
        await all;

        Assert.Equal(Callers, await store.CountAsync(KeyRange.Prefix("done/")));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void The_first_writes_of_a_follower_are_not_applied_again_after_their_session_was_evicted(int writes)
    {
        StoreWorld world = new(seed: 1, logBytesKeptMax: 1024, Patient);
        (SimulatedNode leader, SimulatedNode follower) = Roles(world);
        world.Cluster.Network.Cut(leader.Id, follower.Id);
        Task[] first = [.. Enumerable.Range(0, writes).Select(i => world.Store(follower).PutAsync($"first/{i}", "").AsTask())];
        world.Cluster.RunUntil(() => world.Store(leader).Status.Revision > 1);
        world.Cluster.Network.Cut(follower.Id, leader.Id);

        EvictSessions(world, leader);
        world.Cluster.RunUntil(() => leader.Driver!.Status.Base.Index.Value > follower.Driver!.Status.Last.Index.Value + writes);
        world.Cluster.Network.Heal();
        world.Cluster.RunUntil(() => first.All(write => write.IsCompleted));

        Assert.All(world.Run(world.Store(leader).RangeAsync(KeyRange.Prefix("first/"))).Items, pair => Assert.Equal(1, pair.Version));
        Assert.All(first, write => Assert.Equal(WriteOutcome.Unknown, Assert.IsType<RaftKvException>(write.Exception?.InnerException).Outcome));
    }

    [Fact]
    public void The_first_write_of_a_follower_gets_its_result_after_a_state_transfer()
    {
        StoreWorld world = new(seed: 1, logBytesKeptMax: 1024, Patient);
        (SimulatedNode leader, SimulatedNode follower) = Roles(world);
        world.Cluster.Network.Cut(leader.Id, follower.Id);
        ValueTask<PutResult> first = world.Store(follower).PutAsync("first", "");
        world.Cluster.RunUntil(() => world.Store(leader).Status.Revision == 2);
        for (int i = 0; i < 50; i++)
            world.Run(world.Store(leader).PutAsync("filler", new string('x', 1000)));

        world.Cluster.Network.Heal();

        Assert.Equal(2, world.Run(first).Revision);
        Assert.Equal(1, world.Run(world.Store(leader).GetAsync("first"))!.Version);
    }

    [Fact]
    public void A_write_retried_in_a_new_session_sends_the_original_bytes()
    {
        StoreWorld world = new(seed: 1, options: Patient);
        SimulatedNode leader = Roles(world).Leader;
        world.Run(world.Store(leader).PutAsync("k", "before"));
        EvictSessions(world, leader);
        byte[] value = [.. "given"u8];

        ValueTask<PutResult> put = world.Store(leader).PutAsync("k"u8.ToArray(), value);
        "later"u8.CopyTo(value);
        world.Run(put);

        Assert.Equal("given", world.Run(world.Store(leader).GetAsync("k"))!.ValueText);
    }

    // The world's members speak format 2, as during an upgrade: their sessions do not keep what a write did.
    [Fact]
    public void Before_format_five_a_retried_conditional_transaction_with_a_large_response_has_an_unknown_outcome()
    {
        StoreWorld world = new(seed: 1, options: Patient);
        KeyValueStore store = world.Store(Roles(world).Leader);
        world.Run(store.PutAsync("large", new string('x', 2000)));
        WriteId id = new(world.Run(store.OpenWriteSessionAsync()), 0, 1);
        Operation swap = Operation.Nested(
            Transaction.When(Compare.Version("large").Equal(0)).Then(Operation.Put("k", "")).Else(Operation.Get("large")));
        world.Run(store.WriteOnceAsync(swap, id));

        RaftKvException lost = Assert.Throws<RaftKvException>(() => world.Run(store.WriteOnceAsync(swap, id)));

        Assert.Equal((RaftKvError.AnswerTooLarge, WriteOutcome.Unknown), (lost.Error, lost.Outcome));
    }

    private static (SimulatedNode Leader, SimulatedNode Follower) Roles(StoreWorld world) =>
        (world.Cluster.Leader!, world.Cluster.Nodes.First(node => node != world.Cluster.Leader));

    private static void EvictSessions(StoreWorld world, SimulatedNode at)
    {
        Task<long>[] opened = [.. Enumerable.Range(0, SessionTable.SessionsMax).Select(_ => world.Store(at).OpenWriteSessionAsync().AsTask())];
        world.Cluster.RunUntil(() => opened.All(session => session.IsCompletedSuccessfully));
    }
}
