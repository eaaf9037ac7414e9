using System.Collections.Concurrent;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Tests;

/// <summary>Who leads, and why it is another one than before.</summary>
public sealed class LeaderChangeTests
{
    [Fact]
    public async Task A_sole_member_reports_that_it_leads_until_it_stops()
    {
        List<LeaderChange> reported = [];
        await using (OneMember one = await OneMember.OpenAsync())
        {
            await one.Store.PutAsync("k", "v");
            Task following = FollowAsync(one.Store);
            await Until.True(() => reported.Count > 0, "the first change is told");
            await one.Store.DisposeAsync();
            await following;
        }

        Assert.Equal((new NodeId(1), LeaderChangeReason.Started), (reported[0].Leader, reported[0].Reason));
        Assert.Equal((null, LeaderChangeReason.MemberStopped), (reported[^1].Leader, reported[^1].Reason));

        async Task FollowAsync(KeyValueStore store)
        {
            await foreach (LeaderChange change in store.WatchLeaderAsync())
                reported.Add(change);
        }
    }

    [Long]
    [Fact(Timeout = 900_000)]
    public async Task Followers_are_notified_when_the_leader_hands_over()
    {
        await using Trio trio = await Trio.OpenAsync(tickInterval: Trio.UsualTick);
        ConcurrentQueue<LeaderChange>[] changes = [new(), new(), new()];
        foreach ((KeyValueStore store, ConcurrentQueue<LeaderChange> queue) in trio.Stores.Zip(changes))
            store.LeaderChanged += (_, change) => queue.Enqueue(change);
        LeaderChange? first = null;
        await Until.True(
            () => (first = changes[0].LastOrDefault()) is { Leader: { } id } && changes.All(queue => queue.LastOrDefault()?.Leader == id),
            "all members are notified of the same leader");
        int leader = (int)first!.Leader!.Value.Value - 1;

        await trio.Stores[leader].DisposeAsync();

        LeaderChange next = first;
        await Until.True(() => (next = changes[(leader + 1) % 3].Last()).Leader is { } id && id != first.Leader, "the next leader is reported");
        Assert.NotEqual(LeaderChangeReason.Started, next.Reason);
        Assert.True(next.Term > first.Term);
    }
}
