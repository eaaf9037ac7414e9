using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.Requests;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Driver;

/// <summary>Source: <see cref="RequestDeadlineQueue"/>. Each request times out at its own deadline, in whatever order the requests arrive.</summary>
public sealed class RequestDeadlineQueueTests
{
    private const int TimeoutTicks = 8;

    private readonly RequestDeadlineQueue _queue = new(TimeoutTicks);

    [Theory, InlineData(1), InlineData(2), InlineData(3)]
    public void Requests_expire_in_the_order_of_their_deadlines_and_then_of_their_arrival(ulong seed)
    {
        SplittableRandom random = new(seed);
        List<(RequestInput Request, long DeadlineTick)> pending = [];
        for (long tick = 0; tick < 200 || pending.Count > 0; tick++)
        {
            for (int count = tick < 200 ? random.Next(10) : 0; count > 0; count--)
            {
                int timeoutTicksMax = random.Range(1, 2 * TimeoutTicks);
                pending.Add((Add(tick, timeoutTicksMax), tick + Math.Min(TimeoutTicks, timeoutTicksMax)));
                if (random.Chance(0.4))
                {
                    int index = random.Next(pending.Count);
                    _queue.Complete(pending[index].Request);
                    pending.RemoveAt(index);
                }
            }

            Assert.Equal(pending.Where(one => one.DeadlineTick == tick).Select(static one => one.Request), TakeExpired(tick));
            pending.RemoveAll(one => one.DeadlineTick == tick);
            Assert.Equal(pending.Count, _queue.Count);
        }
    }

    // Passing the later requests one by one would take ten billion steps.
    [Fact]
    public void Many_late_requests_find_their_place_before_many_others()
    {
        RequestInput[] recent = [.. Enumerable.Range(0, 100_000).Select(_ => Add(0, TimeoutTicks))];
        RequestInput[] late = [.. Enumerable.Range(0, 100_000).Select(_ => Add(0, 1))];

        Assert.True(late.Concat(recent).SequenceEqual(TakeExpired(TimeoutTicks)));
    }

    private AwaitedProposal Add(long tick, int timeoutTicksMax)
    {
        AwaitedProposal request = new(0) { TimeoutTicksMax = timeoutTicksMax };
        _queue.Add(request, tick);
        return request;
    }

    private List<RequestInput> TakeExpired(long tick)
    {
        List<RequestInput> expired = [];
        while (_queue.PeekExpired(tick) is { } request)
        {
            _queue.Complete(request);
            expired.Add(request);
        }
        return expired;
    }
}
