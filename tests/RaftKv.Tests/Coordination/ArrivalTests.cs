using RaftKv.Coordination;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Coordination;

/// <summary>Barriers and shared locks avoid reading all keys of their queue, and still respect every participant.</summary>
public sealed class ArrivalTests
{
    private static readonly LockOptions Shared = new() { Shared = true };

    private readonly StoreWorld _world = new(seed: 1, members: 1);

    private KeyValueStore Store => _world.Store(_world.Cluster.Nodes[0]);

    [Theory]
    [InlineData(0)]
    [InlineData(600)]
    public void A_barrier_opens_although_its_last_participant_has_crashed_after_arriving(int timeoutSeconds)
    {
        TaskCompletionSource resume = new();
        InterposedMember slow = new(Store) { After = call => call == "Transact" ? resume.Task : Task.CompletedTask };
        Task waiting = slow.Barriers.SignalAndWaitAsync("b", 2, new WaitOptions { WaitTimeout = TimeSpan.FromSeconds(timeoutSeconds) }).AsTask();
        _world.Cluster.Run(500_000);
        Enter("b/7", lease: 7, "");

        resume.SetResult();
        _world.Cluster.RunUntil(() => waiting.IsCompleted, microsMax: 1_500_000);

        Assert.True(waiting.IsCompletedSuccessfully);
    }

    [Theory]
    [InlineData("book/1f", 31)]
    [InlineData("book/31", 31)]
    [InlineData("book/-1f", -31)]
    [InlineData("book/0000000000000001", 1)]
    public void A_shared_caller_waits_for_another_clients_writer_behind_readers_of_an_earlier_release(string key, long lease)
    {
        Enter(key, lease, "");
        for (int reader = 100; reader < 120; reader++)
            Enter($"book/{reader:x}", reader, "shared");
        Task<LockHandle> waiting = Store.Locks.AcquireAsync("book", Shared).AsTask();

        _world.Cluster.Run(2_000_000);
        Assert.False(waiting.IsCompleted);
        Assert.Null(_world.Run(Store.Locks.TryAcquireAsync("book", Shared)));

        _world.Run(Store.DeleteAsync(key));
        Assert.True(_world.Run(new ValueTask<LockHandle>(waiting)).IsHeld);
    }

    private void Enter(string key, long lease, string value)
    {
        _world.Run(Store.Leases.GrantAsync(TimeSpan.FromHours(1), lease));
        _world.Run(Store.PutAsync(key, value, new PutOptions { Lease = lease }));
    }
}
