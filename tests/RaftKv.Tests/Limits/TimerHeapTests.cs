using RaftKv.Node.Threads;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Limits;

public sealed class TimerHeapTests
{
    [Fact]
    public void The_heap_knows_the_earliest_timer_after_any_additions_moves_and_removals() => Rounds.Run(100, random =>
    {
        TimerHeap heap = new();
        TimerHeap.Entry[] timers = [.. Enumerable.Range(0, 1 + random.Next(50)).Select(static _ => new TimerHeap.Entry())];
        Dictionary<TimerHeap.Entry, long> scheduled = [];
        for (int step = 0; step < 300; step++)
        {
            TimerHeap.Entry timer = random.Chance(0.3) && heap.Earliest is { } earliest ? earliest : timers[random.Next(timers.Length)];
            if (random.Chance(0.6))
            {
                heap.Schedule(timer, scheduled[timer] = random.Next(100));
            }
            else
            {
                heap.Remove(timer);
                scheduled.Remove(timer);
            }

            Assert.Equal(scheduled.Values.DefaultIfEmpty(-1).Min(), heap.Earliest is { } first ? scheduled[first] : -1);
        }
    });
}
