namespace RaftKv.Load.Databases;

/// <summary>Queues, hot keys and locks of three application processes, beside a replicated PostgreSQL. Locks are also compared with Redis.</summary>
internal sealed class PostgresComparison : IMeasurement
{
    private const int SlowFlushMillis = 5;
    private const int WarmUpRoundSeconds = 2;

    private static readonly Row[] Rows =
    [
        new("drain64", static run => run.DrainAsync(handlers: 64, Target.RatioAtLeast(1.3))),
        new("groups64", static run => run.DrainGroupsAsync()),
        new("drain8", static run => run.DrainAsync(handlers: 8, target: null)),
        new("drain1", static run => run.DrainAsync(handlers: 1, Target.RatioAtLeast(0.8))),
        new("idle", static run => run.WakeAsync()),
        new("update", static run => run.WriteHotKeyAsync("update", "`UpdateAsync` of one key", Target.RatioAtLeast(10))),
        new("counter", static run => run.WriteHotKeyAsync("counter", "`Counters.AddAsync`", target: null)),
        new("lock", static run => run.CallAsync("lock", "one lock"), HasRedis: true),
        new("locks", static run => run.CallAsync("locks", "separate locks"), HasRedis: true),
    ];

    public static IEnumerable<string> RowNames => Rows.Select(static row => row.Name);

    public string Name => "postgres";

    public bool IsOnlyClient => true;

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        Row[] rows = [.. (options.Rows ?? RowNames).Select(static name => Array.Find(Rows, row => row.Name == name)
            ?? throw new ArgumentException($"--rows takes some of {string.Join(',', RowNames)}, not '{name}'."))];
        SlowFlushes flushes = new(directory);
        using PostgresCluster postgresServers = new(Path.Combine(directory, "postgres"), flushes);
        using ServerProcess redisServer = RedisBackend.CreateServer(directory);
        using Deployment embedded = new(Deployment.Embedded), postgres = new(Deployment.Postgres), redis = new(Deployment.Redis);
        bool hasPeers = options.Only != ServerProgram.RaftKvName;
        if (hasPeers)
        {
            Console.WriteLine(postgresServers.Version);
            await postgresServers.StartAsync();
            await postgres.StartAsync(postgresServers.ConnectionString, directory);
        }
        if (hasPeers && rows.Any(static row => row.HasRedis))
        {
            Console.Write(ChildProcess.Output("redis-server", "--version"));
            redisServer.Start();
            await redis.StartAsync(redisServer.Address, directory);
        }
        await embedded.StartAsync(
            Loopback.FreePeers(Deployment.Processes), directory, [.. flushes.Variables, .. options.Profile is null ? [] : CpuProfile.Variables]);

        Deployment[] systems = hasPeers ? [embedded, postgres, redis] : [embedded];
        await MeasureAsync(options, flushes, [.. from row in rows from system in systems where system != redis || row.HasRedis select (row, system)]);
        return embedded.Readings.Beside(postgres.Readings, redis.Readings);
    }

    private static async Task MeasureAsync(LoadOptions options, SlowFlushes flushes, (Row Row, Deployment System)[] steps)
    {
        foreach ((Row row, Deployment system) in steps)
        {
            RowRun round = new(system, new Readings("warm-up"), WarmUpRoundSeconds, flushMillis: 0, profilePath: null);
            await system.WarmUpAsync(() => row.Measure(round), options.WarmUpSecondsOr(60));
        }
        int[] delays = options.Disk switch { "real" => [0], "slow" => [SlowFlushMillis], _ => [0, SlowFlushMillis] };
        foreach (int flushMillis in delays.SelectMany(delay => Enumerable.Repeat(delay, options.Runs)))
        {
            flushes.SetDelay(flushMillis);
            foreach ((Row row, Deployment system) in steps)
            {
                string? profilePath = options.Profile is { } folder && system.Readings.Name == Deployment.Embedded
                    ? Path.Combine(Directory.CreateDirectory(folder).FullName, $"{row.Name}-{flushMillis}ms")
                    : null;
                await row.Measure(new RowRun(system, system.Readings, options.Seconds, flushMillis, profilePath));
            }
        }
    }

    private sealed record Row(string Name, Func<RowRun, Task> Measure, bool HasRedis = false);
}
