using RaftKv.Node.Limits;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Admission;

/// <summary>Source: docs/internals/admission.md. The model compares each pair of writes.</summary>
public sealed class WriteConflictGraphTests
{
    [Theory, InlineData(false), InlineData(true)]
    public void A_write_is_blocked_while_an_earlier_write_overlaps_it(bool cancels) => Rounds.Run(100, random =>
    {
        WriteConflictGraph graph = new();
        List<(WriteConflictGraph.Write Write, long Keys)> pending = [];
        for (int step = 0; step < 60 || pending.Count > 0; step++)
        {
            if (pending.Count == 0 || (step < 60 && random.Chance(0.55)))
            {
                (WriteKeys keys, long mask) = (new(), 0);
                for (int count = random.Next(3); count >= 0; count--)
                {
                    (int start, int length) = (random.Next(40), random.Next(6));
                    keys.AddRange([(byte)start], new[] { (byte)(start + length) });
                    mask |= ((1L << length) - 1) << start;
                }
                pending.Add((new(), mask));
                graph.Add(pending[^1].Write, keys);
            }
            else
            {
                int index = random.Next(pending.Count) is var drawn && (cancels || !pending[drawn].Write.IsBlocked) ? drawn : 0;
                graph.Remove(pending[index].Write);
                pending.RemoveAt(index);
            }
            long earlierKeys = 0;
            foreach ((WriteConflictGraph.Write write, long keys) in pending)
            {
                // A canceled write passes its blockers on to its dependents.
                if (!cancels || earlierKeys == 0 || (earlierKeys & keys) != 0)
                    Assert.Equal((earlierKeys & keys) != 0, write.IsBlocked);
                earlierKeys |= keys;
            }
        }
        Assert.False(graph.Overlaps(new WriteKeys().AddEverything()));
    });
}
