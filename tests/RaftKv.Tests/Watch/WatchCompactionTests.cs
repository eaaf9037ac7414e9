using RaftKv.Testing.World;
using RaftKv.Tests.Support;
using RaftKv.Watch;

namespace RaftKv.Tests.Watch;

/// <summary>A watch that keeps up gets every change, however soon it is compacted.</summary>
public sealed class WatchCompactionTests
{
    [Long]
    [Fact]
    public void A_watch_on_a_paused_follower_gets_changes_that_were_compacted_meanwhile()
    {
        StoreWorld world = new(seed: 1);
        KeyValueStore leader = world.Store(world.Cluster.Leader!);
        SimulatedNode follower = world.Cluster.Nodes.First(node => node != world.Cluster.Leader);
        ValueTask<List<long>> seen = RevisionsAsync(world.Store(follower), through: 3);

        follower.Pause();
        world.Run(leader.PutAsync("k", "1"));
        world.Run(leader.PutAsync("k", "2"));
        Task compacted = leader.CompactAsync(3).AsTask();
        world.Cluster.RunUntil(() => compacted.IsCompleted);
        world.Cluster.Run(200_000);
        follower.Resume();

        Assert.Equal([2, 3], world.Run(seen));
    }

    [Fact]
    public async Task A_watch_first_read_after_a_compaction_gets_its_changes_with_previous_values()
    {
        await using OneMember member = await OneMember.OpenAsync();
        await member.Store.PutAsync("k", "0");
        using WatchSet set = member.Store.OpenWatches();
        set.Add(1, KeyRange.Single("k"), new WatchOptions { IncludePrevious = true });

        await member.Store.PutAsync("k", "1");
        await member.Store.CompactAsync((await member.Store.PutAsync("k", "2")).Revision);

        await set.WaitAsync();
        Assert.True(set.TryRead(out WatchNews? news));
        Assert.Null(news.Ended);
        Assert.Equal(["0", "1"], news.Batch!.Events.Select(change => change.Previous?.ValueText));
    }

    private static async ValueTask<List<long>> RevisionsAsync(KeyValueStore store, long through)
    {
        List<long> revisions = [];
        await foreach (WatchBatch batch in store.WatchAsync(KeyRange.All).ConfigureAwait(false))
        {
            revisions.AddRange(batch.Events.Select(change => change.Revision));
            if (batch.Revision >= through)
                break;
        }
        return revisions;
    }
}
