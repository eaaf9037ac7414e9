using System.Globalization;
using RaftKv.Etcd.Tests.Support;
using RaftKv.Testing.Checkers;

namespace RaftKv.Etcd.Tests;

/// <summary>Three members under load while their leaders are killed. Runs only when it is asked for: <c>--explicit only</c>.</summary>
public sealed class FaultTests(ITestOutputHelper output)
{
    private const string Seconds = "RAFTKV_FAULT_SECONDS";
    private const int Clients = 6;

    private static readonly TimeSpan Calm = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan RoundTime = TimeSpan.FromMinutes(1);

    [Fact(Explicit = true), Long]
    public async Task Nothing_acknowledged_is_lost_and_no_watch_has_a_gap_while_leaders_are_killed()
    {
        TimeSpan duration = TimeSpan.FromSeconds(
            double.Parse(Environment.GetEnvironmentVariable(Seconds) ?? "60", CultureInfo.InvariantCulture));
        TestServer[] members = await TestServer.StartThreeAsync(processes: 3);
        try
        {
            // Each round is judged before the next one, so that a run of hours needs no more memory than one of a minute.
            long next = 1;
            for (int round = 0; duration > TimeSpan.Zero; round++, duration -= RoundTime)
                next = await RunAsync(members, round, next, duration < RoundTime ? duration : RoundTime);
        }
        finally
        {
            foreach (TestServer member in members)
                await member.DisposeAsync();
        }
    }

    private async Task<long> RunAsync(TestServer[] members, int round, long first, TimeSpan duration)
    {
        using LoadedCluster cluster = new(members, round, first);
        using CancellationTokenSource over = new();
        // More watches than members, so that some share one.
        List<string>[] watched = [[], [], [], []];
        Task watching = Task.WhenAll(watched.Select(cluster.WatchAsync));
        Task calling = Task.WhenAll(Enumerable.Range(0, Clients).Select(client => cluster.UseAsync(client, over.Token)));
        Task<List<string>[]> putting = Task.WhenAll(
            cluster.PutAsync(over.Token), cluster.PutAsync("python-etcd3-puts.py", duration), cluster.PutAsync("node-etcd3-puts.js", duration));
        int kills = await KillAsync(cluster, duration);
        await over.CancelAsync();
        await calling;
        List<string>[] puts = await putting;

        Assert.Equal("OK\n", await Etcdctl.RunAsync(members[0], $"put {cluster.End} 1"));
        await watching.WaitAsync(RoundTime);
        List<string> history = [];
        long next = await cluster.WatchAsync(history, member: round);
        output.WriteLine($"Round {round}: {kills} leaders killed, {cluster.Calls.Count} calls, puts of etcdctl {puts[0].Count}, "
            + $"of Python {puts[1].Count}, of Node {puts[2].Count}, {history.Count} changes watched");

        // Each revision is one put, but the first of a store.
        Assert.Equal(next - Math.Max(first, 2), history.Count);
        Assert.All(watched, seen => Assert.Equal(history, seen));
        Assert.All(puts, Assert.NotEmpty);
        IEnumerable<string> called = cluster.Calls.Where(call => call is { Call.Written: not null, Answer: not null })
            .Select(call => $"{call.Call.Key}={call.Call.Written}");
        Assert.Empty(puts.SelectMany(acknowledged => acknowledged).Concat(called).Except(history.Select(change => change.Split(' ')[2])));
        LinearizabilityVerdict<RegisterCall, string> verdict = LinearizabilityChecker.Check(new Registers(), cluster.Calls);
        Assert.True(verdict.Outcome == LinearizabilityOutcome.Linearizable, verdict.ToString());
        await cluster.CompactAsync(next - 1);
        return next;
    }

    private static async Task<int> KillAsync(LoadedCluster cluster, TimeSpan duration)
    {
        int kills = 0;
        long start = TimeProvider.System.GetTimestamp();
        while (TimeProvider.System.GetElapsedTime(start) < duration)
        {
            await Task.Delay(Calm, TimeProvider.System);
            if (await cluster.LeaderAsync() is not { } leader)
                continue;
            await leader.KillAsync();
            kills++;
            await Task.Delay(Calm / 2, TimeProvider.System);
            await leader.RestartAsync();
        }
        return kills;
    }
}
