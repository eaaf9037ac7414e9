using RaftKv.Node.Threads;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="AutoResetSignal"/>: no wakeup is lost, and none is spurious.</summary>
public sealed class AutoResetSignalTests
{
    [Fact]
    public async Task Two_threads_that_wake_each_other_take_turns()
    {
        const int Turns = 2000;
        (AutoResetSignal ping, AutoResetSignal pong) = (new(), new());
        int turn = 0;
        ping.Set();
        ping.Set();
        int[] outOfTurn = await Task.WhenAll(Play(ping, pong, 0), Play(pong, ping, 1))
            .WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken);
        Assert.Equal([0, 0], outOfTurn);

        Task<int> Play(AutoResetSignal own, AutoResetSignal other, int first) => DedicatedThreadContext.RunOnNewThreadAsync("player", () =>
        {
            int wrong = 0;
            for (int mine = first; mine < Turns; mine += 2)
            {
                own.Wait();
                wrong += turn++ == mine ? 0 : 1;
                other.Set();
            }
            return wrong;
        });
    }
}
