using RaftKv.Raft.Replication;

namespace RaftKv.Raft.Tests.Replication;

/// <summary>The ring of forwarded request IDs acts like a set that forgets only IDs outside the window.</summary>
public sealed class SeenRequestIdWindowTests
{
    private const int Size = 65_536;

    [Fact]
    public void The_window_matches_a_set_while_the_ring_wraps_around()
    {
        (SeenRequestIdWindow window, HashSet<long> taken, SplittableRandom random, long highest) = (new(), [], new(1), -1);
        for (int step = 0; step < 2000; step++)
        {
            // IDs close to multiples of a quarter of the ring often share a slot, and often lie at the window's edge.
            long id = Math.Max(0, (((highest / (Size / 4)) + random.Range(-5, random.Chance(0.1) ? 6 : 2)) * (Size / 4)) + random.Next(3));
            bool mayBeTaken = id <= highest - Size || !taken.Add(id);
            Assert.Equal((mayBeTaken, !mayBeTaken), (window.MayHaveSeen(id), window.TryMarkSeen(id)));
            highest = Math.Max(highest, id);
        }
    }
}
