using System.Diagnostics;

namespace RaftKv.Load.Databases;

/// <summary>The rate, CPU time and allocation of three embedded members, beside a release. Some rows add RedLock or PostgreSQL.</summary>
internal sealed class MemberCosts : IMeasurement
{
    public const string Release = "release";

    private const string Idle = "idle";
    private const double RateKept = 0.95;
    private const int FillPuts = 560_000;

    // The rows that write most come last, so that the others do not pay for the compaction of their history.
    private static readonly CostRow[] Rows =
    [
        new("read", "linearizable read", Callers: 256),
        new("locks", "separate locks", Callers: 64, Speedup: 1.1, KilobytesMax: 8) { Peer = Deployment.RedLock },
        new("lock", "one lock", Callers: 64, RateKept, KilobytesMax: 25) { Peer = Deployment.RedLock },
        new("lone-lock", "one lock caller on a follower", Callers: 1, RateKept) { Peer = Deployment.RedLock },
        new("counters", "`Counters.AddAsync`", Callers: 256, KilobytesMax: 5),
        new("put", "put", Callers: 256),
        new("expiring", "put with `TimeToLive`", Callers: 256, Speedup: 1.5, KilobytesMax: 3.5),
        new(CostRow.Drain, "one queue handler on a follower", Callers: 1, Speedup: 1.6) { Peer = Deployment.Postgres },
    ];

    // The ways to call a member, to detect a regression. They run only if they are named.
    private static readonly CostRow[] CallRows =
    [
        new("read-1", "read, 1 caller on a follower", Callers: 1, RateKept) { Operation = "await-read" },
        new("read-64", "read, 64 callers", Callers: 64, RateKept) { Operation = "await-read" },
        new("read-1000", "read, 1,000 callers", Callers: 1000, RateKept) { Operation = "await-read" },
        new("put-1", "put, 1 caller on a follower", Callers: 1, RateKept) { Operation = "await-put" },
        new("locks-1", "locks, 1 caller on a follower", Callers: 1, RateKept) { Operation = "locks" },
        new("plain-locks", "locks, 64 callers", Callers: 64, RateKept) { Operation = "locks" },
        new("locks-1000", "locks, 1,000 callers", Callers: 1000, Speedup: 1.1) { Operation = "locks", Peer = Deployment.RedLock },
        new("decorated-locks", "locks behind a decorator, 64 callers", Callers: 64, Speedup: null),
        new("cache", "`IDistributedCache` set and get, 64 callers", Callers: 64, Speedup: null),
        new("put-64", "put, 64 callers", Callers: 64, RateKept) { Operation = "await-put" },
        new("task-put", "put with `AsTask`, 64 callers", Callers: 64, Speedup: null) { Operation = "put" },
        new("put-1000", "put, 1,000 callers", Callers: 1000, RateKept) { Operation = "await-put" },
    ];

    // These too run only if they are named.
    private static readonly CostRow[] QueueRows =
    [
        new("drain8", "8 queue handlers", Callers: 8, Speedup: 1.4) { Operation = CostRow.Drain, Peer = Deployment.Postgres },
        new("drain64", "64 queue handlers", Callers: 64, Speedup: 1.1) { Operation = CostRow.Drain, Peer = Deployment.Postgres },
        new(Deliveries.GroupedQueue, "64 queue handlers and 1,000 groups", Callers: 64, RateKept) { Operation = CostRow.Drain },
        new("drain-slow", "8 handlers that take 0 to 10 ms", Callers: 8, RateKept) { Operation = CostRow.Drain, Work = HandlerWork.Delay },
        new("drain-writes", "8 handlers that commit a put", Callers: 8, RateKept) { Operation = CostRow.Drain, Work = HandlerWork.Write },
        new(CostRow.Wake, "enqueue to an idle handler", Callers: 8, RateKept),
    ];

    private static readonly Dictionary<string, string[]> Groups = new()
    {
        ["calls"] = [.. NamesOf(CallRows)],
        ["writes"] = ["put-1", "put-64", "put-1000", "locks-1", "plain-locks", "locks-1000"],
        ["batched"] = ["locks", "locks-1000", CostRow.Drain, "drain8", "drain64"],
        ["unbatched"] = ["put-1", "lone-lock", "lock", "drain-slow", "drain-writes", CostRow.Wake],
    };

    private readonly Stack<IDisposable> _started = [];
    private SlowFlushes? _flushes;

    public static IEnumerable<string> RowNames => [Idle, .. NamesOf(Rows), .. Groups.Keys, .. NamesOf(CallRows), .. NamesOf(QueueRows)];

    public string Name => "costs";

    public bool IsOnlyClient => true;

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        string[] names = options.Rows ?? [Idle, .. NamesOf(Rows)];
        names = [.. names.SelectMany(static name => Groups.GetValueOrDefault(name, [name]))];
        if (names.Except(RowNames).FirstOrDefault() is { } unknown)
            throw new ArgumentException($"--rows takes some of {string.Join(',', RowNames)}, not '{unknown}'.");
        try
        {
            return await MeasureAsync(options, directory, names);
        }
        finally
        {
            while (_started.TryPop(out IDisposable? started))
                started.Dispose();
        }
    }

    private async Task<IReadOnlyList<Figure>> MeasureAsync(LoadOptions options, string directory, string[] names)
    {
        (int runs, int seconds, long start) = (options.RunsOr(5), options.SecondsOr(2), Stopwatch.GetTimestamp());
        int puts = options.Puts ?? FillPuts;
        Console.WriteLine($"costs: {runs} runs of {seconds} s.");
        bool isDelayed = (options.RoundTripMillis ?? options.FlushMillis) is not null;
        _flushes = options.FlushMillis is null ? null : new SlowFlushes(directory);
        _flushes?.SetDelay(options.FlushMillis ?? 0);
        int commitDelayMillis = (options.FlushMillis ?? 0) + (2 * options.RoundTripMillis ?? 0);
        CostRow[] rows = [.. CallRows.Concat(Rows).Concat(QueueRows).Where(row => names.Contains(row.Name))
            .Select(row => row with { CommitDelayMillis = commitDelayMillis })];
        string?[] peers = isDelayed || options.Only == ServerProgram.RaftKvName ? [] : [.. rows.Select(static row => row.Peer)];
        Deployment[] redLock = peers.Contains(Deployment.RedLock) ? [await StartRedLockAsync(directory)] : [];
        Deployment[] postgres = peers.Contains(Deployment.Postgres) ? [await StartPostgresAsync(directory)] : [];
        Freeze([.. redLock, .. postgres]);
        Deployment[] unattested = names.Contains(Idle)
            ? await StartMembersAsync(options, directory, puts, RaftKvBackend.NoHandlers, "--RaftKv:AttestationInterval=00:00:00")
            : [];
        Deployment[] members = names.Contains(Idle) || rows.Any(static row => !row.NeedsHandlers)
            ? await StartMembersAsync(options, directory, puts, RaftKvBackend.NoHandlers)
            : [];
        Progress("filling", []);
        IReadOnlyList<Figure> idle = names.Contains(Idle) ? await IdleCosts.MeasureAsync(members, unattested, runs, 60 * seconds) : [];
        Progress(Idle, idle);
        Freeze(isDelayed ? unattested : [.. members, .. unattested]);
        Deployment[] handlers = rows.Any(static row => row.NeedsHandlers) ? await StartMembersAsync(options, directory, puts: 0) : [];
        Freeze(isDelayed ? [] : handlers);
        foreach (CostRow row in rows)
        {
            Deployment[] systems =
                [.. row.NeedsHandlers ? handlers : members, .. redLock.Concat(postgres).Where(peer => peer.Readings.Name == row.Peer)];
            int warmUp = options.WarmUpSecondsOr(20);
            await (isDelayed ? row.MeasureDelayedAsync(systems, runs, seconds, warmUp) : row.MeasureAsync(systems, runs, seconds, warmUp));
            Progress(row.Name, Compare(systems).Where(figure => figure.What.StartsWith($"{row.What}:", StringComparison.Ordinal)));
        }
        return [.. idle, .. Compare([.. members, .. redLock]), .. Compare([.. handlers, .. postgres])];

        // Prints the figures early, so that an interrupted run is not lost.
        void Progress(string step, IEnumerable<Figure> figures) => Console.WriteLine(string.Join(
            '\n', figures.Select(static figure => figure.Line()).Prepend($"{step}: done after {Stopwatch.GetElapsedTime(start).TotalSeconds:0} s")));
    }

    // Returns a cluster of this build, and one of the release if there is one. They are filled together, so that attestation is equally far in both.
    private async Task<Deployment[]> StartMembersAsync(LoadOptions options, string directory, int puts, params string[] settings)
    {
        List<Deployment> clusters = [await StartAsync(Deployment.Embedded, AppContext.BaseDirectory)];
        if (options.ReleaseLibraries is { } libraries)
            clusters.Add(await StartAsync(Release, libraries));
        await Task.WhenAll(clusters.Select(cluster => cluster.SendAsync($"put {puts} 1000")));
        return [.. clusters];

        async Task<Deployment> StartAsync(string system, string folder)
        {
            string peers = Loopback.FreePeers(Deployment.Processes);
            string[] relays = options.RoundTripMillis is { } millis
                ? [RaftKvBackend.MembersSetting(peers, Own(new DelayedLinks(TimeSpan.FromMilliseconds(millis))))]
                : [];
            Deployment cluster = Own(new Deployment(system) { Settings = [.. settings, .. relays], Libraries = folder });
            Dictionary<string, string> variables = _flushes?.Variables.ToDictionary() ?? [];
            if (options.DisablesSpinning && system == Deployment.Embedded)
                variables["DOTNET_ThreadPool_UnfairSemaphoreSpinLimit"] = "0";
            await cluster.StartAsync(peers, Path.Combine(directory, $"cluster{_started.Count}"), [.. variables]);
            return cluster;
        }
    }

    private async Task<Deployment> StartRedLockAsync(string directory)
    {
        Console.Write(ChildProcess.Output("redis-server", "--version"));
        ServerProcess[] servers =
            [.. Enumerable.Range(0, 3).Select(number => Own(RedLockBackend.StartServer(Path.Combine(directory, $"redis{number}"))))];
        Deployment clients = Own(new Deployment(Deployment.RedLock) { Servers = servers });
        await clients.StartAsync(string.Join(',', servers.Select(static server => server.Address)), directory);
        return clients;
    }

    private async Task<Deployment> StartPostgresAsync(string directory)
    {
        PostgresCluster servers = Own(new PostgresCluster(Path.Combine(directory, "postgres"), new SlowFlushes(directory)));
        Console.WriteLine(servers.Version);
        await servers.StartAsync();
        Deployment clients = Own(new Deployment(Deployment.Postgres));
        await clients.StartAsync(servers.ConnectionString, directory);
        return clients;
    }

    private T Own<T>(T started) where T : IDisposable
    {
        _started.Push(started);
        return started;
    }

    private static IEnumerable<string> NamesOf(CostRow[] rows) => rows.Select(static row => row.Name);

    private static void Freeze(Deployment[] systems) => Array.ForEach(systems, static system => system.Freeze());

    private static IReadOnlyList<Figure> Compare(Deployment[] systems) =>
        systems is [var own, .. var peers] ? own.Readings.Beside([.. peers.Select(static peer => peer.Readings)]) : [];
}
