using System.Diagnostics;
using RaftKv.Load.Databases;

namespace RaftKv.Load.Overview;

/// <summary>Measures rows of <see cref="Zones"/> on one system, which has a member and a caller in each of three zones.</summary>
/// <param name="options">The number and length of the runs.</param>
/// <param name="rows">What to measure.</param>
internal sealed class ZoneRun(LoadOptions options, string[] rows)
{
    public const string Put = "put";
    public const string Read = "read";
    public const string Lock = "lock";
    public const string Drain = "drain";
    public const int RoundTripMillis = 10;

    private const string Leader = "the leader";
    private const string Follower = "a follower";
    private const int OtherReaders = 6;
    private const int SpreadHandlers = 8;
    private const int ItemsPerHandlerSecond = 50;
    private const int WarmUpCallers = 30;
    private const int WarmUpRoundMillis = 300;

    private readonly int _seconds = options.SecondsOr(1);
    private readonly int _warmUpSeconds = options.WarmUpSecondsOr(10);

    private delegate Task<double[]> TimeCalls(int zone, string row, int millis, int otherCallers);

    /// <summary>The name of a row's figure for one caller or handler on a follower.</summary>
    public static string OnFollower(string row) => row == Drain ? DrainOn(Follower) : MedianOn(row, Follower);

    public async Task MeasureAsync(ServerCluster cluster, Readings readings)
    {
        KeySet keys = new(cluster.Members.Count, RaftKvBackend.ValueBytes);
        ApiConnection[] connections = [.. cluster.Members.Select(cluster.Connect)];
        try
        {
            // A server's compiler cannot be observed, so one that has a compiler gets the whole time.
            int warmUpMillis = 1000 * (cluster.Program.IsNative ? 1 : _warmUpSeconds);
            await InAllZonesAsync(zone => TimeAsync(zone, Put, warmUpMillis / 2, WarmUpCallers / connections.Length));
            await InAllZonesAsync(zone => TimeAsync(zone, Read, warmUpMillis / 2, WarmUpCallers / connections.Length));
            for (int run = 0; run < options.Runs; run++)
            {
                await cluster.FindLeaderAsync();
                await MeasureCallsAsync(TimeAsync, cluster.Members.ToList().IndexOf(cluster.Leader), readings);
            }
        }
        finally
        {
            Array.ForEach(connections, static connection => connection.Dispose());
        }

        Task<double[]> TimeAsync(int zone, string row, int millis, int otherCallers) => LoneCaller.TimeAsync(
            () => row == Put ? connections[zone].PutAsync(KeySet.Key(zone), keys.Value()) : connections[zone].GetAsync(KeySet.Key(zone)),
            millis, otherCallers);
    }

    public async Task MeasureAsync(Deployment deployment)
    {
        // The puts also create the keys that are read.
        if (rows.Contains(Read))
            await deployment.SendAsync($"call {OperationOf(Put)} {WarmUpCallers} 0");
        await deployment.WarmUpAsync(() => WarmUpRoundAsync(deployment), _warmUpSeconds);
        for (int run = 0; run < options.Runs; run++)
        {
            // No application of the other systems leads. PostgreSQL's primary is in the first zone, and RedLock's zones do not differ.
            int leader = Math.Max(0, Array.FindIndex(await deployment.SendAsync("leads"), static leads => leads is [1]));
            await MeasureCallsAsync(
                (zone, row, millis, otherCallers) => deployment.SendAsync(zone, $"time {OperationOf(row)} {millis} {otherCallers}"),
                leader, deployment.Readings);
            if (rows.Contains(Drain))
                await MeasureDrainsAsync(deployment, leader);
        }
    }

    private static string MedianOn(string what, string place) => $"{what} on {place}, {RoundTripMillis} ms round trips: p50";

    private static string DrainOn(string place) => $"drain with 1 handler on {place}, {RoundTripMillis} ms round trips";

    private static string OperationOf(string row) => row == Lock ? "locks" : $"own-{row}";

    private static (int Zone, string Place)[] PlacesAround(int leader) => [(leader, Leader), ((leader + 1) % Deployment.Processes, Follower)];

    private static Task<double[][]> InAllZonesAsync(Func<int, Task<double[]>> time) =>
        Task.WhenAll(Enumerable.Range(0, Deployment.Processes).Select(time));

    // Returns the items per second.
    private static async Task<double> DrainAsync(Deployment deployment, string queue, int count)
    {
        await deployment.SendAsync("pause");
        await deployment.SendAsync($"fill {queue} {count}");
        long start = Stopwatch.GetTimestamp();
        await deployment.SendAsync("resume");
        return count / Stopwatch.GetElapsedTime(start, await deployment.WaitForDeliveriesAsync(count)).TotalSeconds;
    }

    // One caller makes too few calls for the JIT compiler to optimize their code.
    private async Task WarmUpRoundAsync(Deployment deployment)
    {
        foreach (string row in rows)
        {
            if (row == Drain)
                await DrainAsync(deployment, $"drain{SpreadHandlers}", 10 * SpreadHandlers);
            else
                await deployment.SendAsync($"call {OperationOf(row)} {WarmUpCallers} {WarmUpRoundMillis}");
        }
    }

    private async Task MeasureCallsAsync(TimeCalls time, int leader, Readings readings)
    {
        int millis = 1000 * _seconds;
        foreach (string row in rows.Except([Drain]))
        {
            foreach ((int zone, string place) in PlacesAround(leader))
            {
                readings.Add(MedianOn(row, place), Timing.Median(await time(zone, row, millis, otherCallers: 0)), "ms");
                if (row == Read)
                {
                    double median = Timing.Median(await time(zone, row, millis, OtherReaders));
                    readings.Add(MedianOn($"read beside {OtherReaders} readers", place), median, "ms");
                }
            }
            double[][] latencies = await InAllZonesAsync(zone => time(zone, row, millis, otherCallers: 0));
            readings.Add($"{row}s, a caller in each zone", latencies.Sum(static ofZone => 1000 / ofZone.Average()), "/s");
        }
    }

    private async Task MeasureDrainsAsync(Deployment deployment, int leader)
    {
        int count = ItemsPerHandlerSecond * _seconds;
        foreach ((int zone, string place) in PlacesAround(leader))
            deployment.Readings.Add(DrainOn(place), await DrainAsync(deployment, $"drain1-{zone}", count), "items/s");
        double rate = await DrainAsync(deployment, $"drain{SpreadHandlers}", SpreadHandlers * count);
        deployment.Readings.Add($"drain with {SpreadHandlers} handlers in all zones", rate, "items/s");
    }
}
