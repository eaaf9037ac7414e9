using System.Collections.Concurrent;
using System.Diagnostics;
using System.Security.Cryptography;
using RaftKv.Coordination;
using RaftKv.Raft;

namespace RaftKv.Load.Overload;

/// <summary>Two followers write 1 MiB a second and hold a lock each, while the leader's links, or all links, become slow.</summary>
internal sealed class SlowLeader : IMeasurement
{
    private const int Megabit = 125_000;
    private const int LoadBytesPerSecond = 1 << 20;
    private const int WarmUpSeconds = 3;
    private const int ResumeSecondsMax = 25;
    private const int ServedSecondsMin = 4;
    private const int EqualLinksSeconds = 40;

    // The main connections become half a second later with each second.
    private const int DelaySecondsMax = 8;

    private static readonly Row[] Rows =
    [
        new("uplink-20k", ValueBytes: 64 * 1024, UplinkBytesPerSecond: 20_000),
        new("uplink-large", ValueBytes: 256 * 1024, Megabit),
        new("uplink-small", ValueBytes: 16 * 1024, Megabit),
        new("late", ValueBytes: 64 * 1024, UplinkBytesPerSecond: null),
        new("all-uplinks", ValueBytes: 64 * 1024, Megabit, NarrowsAll: true),
    ];

    public string Name => "slow-leader";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        string[] rowNames = [.. Rows.Select(static row => row.Name)];
        if (options.Rows?.Except(rowNames).FirstOrDefault() is { } unknown)
            throw new ArgumentException($"--rows takes some of {string.Join(',', rowNames)}, not '{unknown}'.");
        List<Figure> figures = [];
        foreach (Row row in Rows.Where(row => options.Rows?.Contains(row.Name) != false))
        {
            List<Run> runs = [];
            while (runs.Count < options.RunsOr(3))
            {
                runs.Add(await RunAsync(row, Directory.CreateDirectory(Path.Combine(directory, $"{row.Name}{runs.Count}")).FullName));
                Console.WriteLine($"{row.Name}: {runs[^1]}");
            }
            figures.Add(ToFigure(row, runs));
        }
        return figures;
    }

    private static Figure ToFigure(Row row, List<Run> runs)
    {
        bool keptLocks = runs.TrueForAll(static run => run.LostLocks == 0);
        int changes = runs.Max(static run => run.LeaderChangeSeconds.Length);
        double seconds = runs.Max(static run => run.ResumedAfterSeconds ?? EqualLinksSeconds);
        return row.NarrowsAll
            ? new Figure($"{row.Name}: changes of leader", changes, "") { Target = "at most 2, no lost lock", Passes = changes <= 2 && keptLocks }
            : new Figure($"{row.Name}: writes resume after", seconds, "s")
            {
                Target = $"at most {ResumeSecondsMax} s, no lost lock",
                Passes = seconds <= ResumeSecondsMax && keptLocks,
            };
    }

    private static async Task<Run> RunAsync(Row row, string directory)
    {
        using DelayedLinks links = new(TimeSpan.Zero, 1000 * Megabit) { LimitsUplinks = true };
        await using StoreCluster cluster = await StoreCluster.StartAsync(directory, links: links);
        // The first writes compile much code, which can cost a busy machine an election.
        await Task.WhenAll(cluster.Stores.Select(store => NarrowingLinks.PutAsync(store, number: 0, new byte[row.ValueBytes])));
        NodeId firstLeader = await cluster.Stores[0].WaitForLeaderAsync();
        KeyValueStore[] writers = [.. cluster.Stores.Where(store => store.Status.NodeId != firstLeader)];
        LockHandle[] locks = await NarrowingLinks.AcquireOnEachAsync(writers, seconds: 10);
        int leaderIndex = (int)firstLeader.Value - 1, putsPerSecond = LoadBytesPerSecond / row.ValueBytes;
        List<(NodeId Id, double Since)> leaders = [(firstLeader, 0)];
        ConcurrentQueue<double> acknowledgedAt = [];
        List<Task> puts = [];
        double? servedSince = null;
        Stopwatch clock = Stopwatch.StartNew();
        double Now() => clock.Elapsed.TotalSeconds - WarmUpSeconds;
        for (int number = 0; Now() < EqualLinksSeconds && (row.NarrowsAll || !(Now() - servedSince >= ServedSecondsMin)); number++)
        {
            if (TimeSpan.FromSeconds(number / (double)putsPerSecond) - clock.Elapsed is { Ticks: > 0 } wait)
                await Task.Delay(wait);
            if (Now() >= 0)
                SlowDown(row, links, leaderIndex, Now());
            puts.Add(PutAsync(number));
            if (writers[0].Status.Leader is { } leader && leader != leaders[^1].Id)
                leaders.Add((leader, Now()));
            bool isServed = leaders[^1].Id != leaders[0].Id && 2 * acknowledgedAt.Count(time => time > Now() - 1) >= putsPerSecond;
            servedSince = isServed ? servedSince ?? Now() : null;
        }
        int lostLocks = locks.Count(static held => !held.IsHeld);
        // Otherwise the members' shutdown would wait for the backlog.
        foreach (int index in Enumerable.Range(0, cluster.Stores.Count))
            links.Narrow(index, 1000 * Megabit);
        links.DelayMainConnections(leaderIndex, TimeSpan.Zero);
        await Task.WhenAll(puts);
        int[] putsBySecond = [.. Enumerable.Range(0, (int)Now()).Select(second => acknowledgedAt.Count(time => Math.Floor(time) == second))];
        return new Run(servedSince, [.. leaders.Skip(1).Select(static leader => leader.Since)], lostLocks, putsBySecond);

        async Task PutAsync(int number)
        {
            byte[] value = RandomNumberGenerator.GetBytes(row.ValueBytes);
            if (await NarrowingLinks.PutAsync(writers[number % writers.Length], number, value) == WriteOutcome.Applied)
                acknowledgedAt.Enqueue(Now());
        }
    }

    private static void SlowDown(Row row, DelayedLinks links, int leaderIndex, double seconds)
    {
        if (row.UplinkBytesPerSecond is not { } bytesPerSecond)
        {
            links.DelayMainConnections(leaderIndex, TimeSpan.FromSeconds(Math.Min(seconds / 2, DelaySecondsMax)));
            return;
        }
        foreach (int index in row.NarrowsAll ? [0, 1, 2] : (int[])[leaderIndex])
            links.Narrow(index, bytesPerSecond);
    }

    private sealed record Row(string Name, int ValueBytes, int? UplinkBytesPerSecond, bool NarrowsAll = false);

    // Writes have resumed when another leader acknowledges half of the load in every second.
    private sealed record Run(double? ResumedAfterSeconds, double[] LeaderChangeSeconds, int LostLocks, int[] PutsBySecond)
    {
        public override string ToString() => (ResumedAfterSeconds is { } seconds ? $"writes resume after {seconds:0.0} s" : "writes stay slow")
            + $", {LeaderChangeSeconds.Length} changes of leader{string.Concat(LeaderChangeSeconds.Select(static time => $" at {time:0.0} s"))}"
            + $", {LostLocks} lost locks; acknowledged in each second: {string.Join(' ', PutsBySecond)}";
    }
}
