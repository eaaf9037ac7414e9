using RaftKv.Coordination;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Coordination;

/// <summary>A waiter acquires a hold only if the store still has its key, even if the previous holder is in the same process.</summary>
public sealed class HandoverTests
{
    private const long Moment = 200_000;

    [Theory]
    [InlineData("lock", "revoked", false)]
    [InlineData("lock", "deleted", true)]
    [InlineData("lock", "detached", false)]
    [InlineData("shared lock", "revoked", true)]
    [InlineData("election", "revoked", false)]
    [InlineData("semaphore", "revoked", false)]
    public void A_waiter_that_has_lost_its_key_queues_again_behind_the_next_holder(string primitive, string loss, bool queriesOutcome)
    {
        StoreWorld world = new(seed: 1);
        (KeyValueStore here, KeyValueStore elsewhere) = (world.Store(world.Cluster.Nodes[0]), world.Store(world.Cluster.Nodes[1]));
        string exclusive = primitive == "semaphore" ? primitive : "lock";
        Hold first = world.Run(AcquireAsync(here, exclusive));
        ValueTask<Hold> second = AcquireAsync(here, primitive);
        world.Cluster.Run(Moment);
        KeyValue key = world.Run(here.RangeAsync(KeyRange.Prefix("name/"))).Items.MaxBy(static pair => pair.CreateRevision)!;
        ValueTask<Hold> third = AcquireAsync(elsewhere, exclusive);
        world.Cluster.Run(Moment);
        if (loss == "revoked")
            world.Run(elsewhere.RevokeLeaseAsync(key.Lease));
        else if (loss == "deleted")
            world.Run(elsewhere.DeleteAsync(key.KeyText));
        else
            world.Run(elsewhere.PutAsync(key.KeyText, "data"));

        _ = queriesOutcome ? first.ReleaseAsync().AsTask() : first.DisposeAsync().AsTask();
        world.Cluster.Run(Moment);

        Assert.False(second.IsCompleted);
        // A waiter watches only for deletions, so it does not notice that the key ahead of it was detached.
        world.Run(elsewhere.DeleteAsync(key.KeyText));
        Hold next = world.Run(third);
        Assert.Equal(ReleaseOutcome.Released, world.Run(next.ReleaseAsync()));
        Assert.True(world.Run(second).FencingToken > next.FencingToken);
    }

    private static async ValueTask<Hold> AcquireAsync(KeyValueStore store, string primitive)
    {
        LockOptions options = new() { TimeToLive = TimeSpan.FromMinutes(10), Shared = primitive == "shared lock" };
        if (primitive == "semaphore")
            return await store.Semaphores.AcquireAsync("name", 1, options).InPlace();
        if (primitive != "election")
            return await store.Locks.AcquireAsync("name", options).InPlace();
        IAsyncEnumerator<Leadership> terms = store.Elections.LeadAsync("name", default, options).GetAsyncEnumerator();
        await terms.MoveNextAsync().InPlace();
        return terms.Current;
    }
}
