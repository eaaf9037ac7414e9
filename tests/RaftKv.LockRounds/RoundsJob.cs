using System.Globalization;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.LockRounds;

/// <summary>Kills or freezes whoever holds the lock, waits until another one does, and lets the first one come back.</summary>
internal sealed class RoundsJob : IAsyncDisposable
{
    private const int Processes = 3;

    // Only a bug takes as long, however busy the machine is.
    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(5);

    private readonly string _folder = Directory.CreateTempSubdirectory("raftkv-lock-rounds-").FullName;
    private readonly int[] _ports = [.. FreePorts.Pick(Processes).Select(address => address.Port)];
    private readonly ContenderProcess?[] _processes = new ContenderProcess?[Processes];
    private readonly TurnLog _log = new();
    private readonly TimeSpan _timeToLive;
    private readonly CancellationToken _cancel;
    private volatile Turn? _turn;

    private RoundsJob(TimeSpan timeToLive, CancellationToken cancellationToken) => (_timeToLive, _cancel) = (timeToLive, cancellationToken);

    private sealed record Turn(ContenderProcess Holder, long Micros);

    public static async Task<int> RunAsync(int rounds, ulong seed, TimeSpan timeToLive, CancellationToken cancellationToken)
    {
        await using RoundsJob job = new(timeToLive, cancellationToken);
        SplittableRandom random = new(seed);
        for (int i = 0; i < Processes; i++)
            job.Start(i);
        Dictionary<string, List<double>> handOvers = [];
        for (int round = 1; round <= rounds; round++)
        {
            (string what, double millis) = await job.RunRoundAsync(kills: random.Next(2) == 0, acts: random.Next(200));
            if (!handOvers.TryGetValue(what, out List<double>? times))
                handOvers.Add(what, times = []);
            times.Add(millis);
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"round {round}: {what}; the next one holds after {millis:N0} ms"));
        }
        int late = job._log.CountLate();
        Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
            $"{rounds} rounds, seed {seed}: {job._log.Count:N0} turns, {job._log.Acts:N0} acts, {late} of them late and refused by their token; "
            + $"never two held at a time"));
        foreach ((string what, List<double> times) in handOvers.OrderBy(pair => pair.Key, StringComparer.Ordinal))
        {
            times.Sort();
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
                $"{what}, {times.Count} times: the next one holds after {times[0]:N0} to {times[^1]:N0} ms, median {times[times.Count / 2]:N0} ms"));
        }
        return 0;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (ContenderProcess? process in _processes)
        {
            if (process is not null)
                await process.DisposeAsync();
        }
        Directory.Delete(_folder, recursive: true);
    }

    private async Task<(string What, double Millis)> RunRoundAsync(bool kills, int acts)
    {
        await UntilAsync(() => _processes.All(process => process!.IsReady) && _turn is not null, "all run and one holds the lock");
        long enough = _log.Acts + acts;
        await UntilAsync(() => _log.Acts >= enough, "the holder acts");
        Turn turn = _turn!;
        ContenderProcess holder = turn.Holder;
        string what = $"{(kills ? "kill -9" : "SIGSTOP")} the holder, which {(holder.Leads ? "leads" : "follows")}";
        long start = Now();
        if (kills)
            await holder.KillAsync();
        else
            await holder.SignalAsync("STOP");
        await UntilAsync(() => _turn != turn && _turn!.Holder != holder, "another one holds the lock", except: holder);
        double millis = (_turn!.Micros - start) / 1000.0;
        if (kills)
        {
            await holder.DisposeAsync();
            Start(holder.Id - 1);
        }
        else
        {
            int lost = holder.TurnsLost;
            await holder.SignalAsync("CONT");
            await UntilAsync(() => holder.TurnsLost > lost, "the one that was frozen knows that it lost the lock");
        }
        _log.CountLate();
        return (what, millis);
    }

    private void Start(int location)
    {
        string[] arguments =
        [
            Contender.Name, "--id", $"{location + 1}", "--data", Path.Combine(_folder, $"{location + 1}"), "--time-to-live",
            $"{_timeToLive.TotalMilliseconds}", .. _ports.SelectMany(port => new[] { "--port", $"{port}" }),
        ];
        _processes[location] = ContenderProcess.Start(location + 1, arguments, _log, (holder, micros) => _turn = new Turn(holder, micros));
    }

    private async Task UntilAsync(Func<bool> condition, string what, ContenderProcess? except = null)
    {
        long start = Now();
        using PeriodicTimer pause = new(Look, TimeProvider.System);
        while (!condition())
        {
            foreach (ContenderProcess? process in _processes)
            {
                if (process != except)
                    await process!.RequireRunningAsync();
            }
            if (Now() - start > WaitLimit.TotalMicroseconds)
                throw new TimeoutException($"Waited {WaitLimit} in vain until {what}.");
            await pause.WaitForNextTickAsync(_cancel);
        }
    }

    private static long Now() => (long)ContinuousClock.Instance.GetElapsedTime(0).TotalMicroseconds;
}
