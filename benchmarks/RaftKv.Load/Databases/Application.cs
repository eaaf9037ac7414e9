using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using RaftKv.Released;

namespace RaftKv.Load.Databases;

/// <summary>One process of a <see cref="Deployment"/>. It responds to each line of its input with a JSON array of numbers.</summary>
internal sealed class Application(int process, ILockBackend backend, Deliveries deliveries)
{
    public const string Command = "as-application";

    private IDataBackend Data => (IDataBackend)backend;

    private RaftKvBackend Member => (RaftKvBackend)backend;

    /// <summary>If the arguments request an application, runs until its input ends.</summary>
    public static async Task<bool> RunAsChildAsync(string[] args)
    {
        if (args is not [Command, var system, var number, var directory, var libraries, .. var settings])
            return false;
        await new LibraryContext(libraries).Call<Task>(typeof(Application), nameof(ServeAsync), system, Number(number), directory, settings);
        return true;
    }

    /// <summary>Runs an application with the libraries that this copy was loaded with.</summary>
    public static async Task ServeAsync(string system, int process, string directory, string[] settings)
    {
        // The address is not an argument, because it may include a password.
        (string address, Deliveries deliveries) = (Console.ReadLine()!, new Deliveries());
        ILockBackend backend = system switch
        {
            Deployment.Postgres => await PostgresBackend.StartAsync(process, address, deliveries),
            Deployment.Redis => await RedisBackend.StartAsync(address),
            Deployment.RedLock => await RedLockBackend.StartAsync(address),
            _ => await RaftKvBackend.StartAsync(process, address, directory, deliveries, settings),
        };
        // Reading the console blocks, so it gets a thread outside the pool.
        Task serving = Task.Factory.StartNew(
            new Application(process, backend, deliveries).Serve, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        await await Task.WhenAny(serving, (backend as PostgresBackend)?.Background ?? serving);
    }

    private static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);

    private void Serve()
    {
        Console.WriteLine("[]");
        while (Console.ReadLine() is { } line)
            Console.WriteLine(JsonSerializer.Serialize(RunAsync(line.Split(' ')).GetAwaiter().GetResult()));
    }

    private async Task<double[]> RunAsync(string[] words)
    {
        switch (words)
        {
            case ["pause"]:
                deliveries.Pause();
                return [];
            case ["resume", .. var work]:
                deliveries.Resume(work is [var name] ? Enum.Parse<HandlerWork>(name) : HandlerWork.None);
                return [];
            case ["enqueue", var queue]:
                await Data.EnqueueAsync(queue);
                return [];
            case ["fill", Deliveries.GroupedQueue, var count]:
                // PostgreSQL's paused handlers lock their groups, so a second producer would wait for them.
                await (process == 0 ? Data.FillGroupsAsync(Number(count)) : Task.CompletedTask);
                return [];
            case ["fill", var queue, var count]:
                await Data.FillAsync(queue, Deployment.ShareOf(Number(count), process));
                return [];
            case ["put", var count, var callers]:
                await Member.PutManyAsync(Deployment.ShareOf(Number(count), process), Deployment.ShareOf(Number(callers), process));
                return [];
            case ["call", var operation, var callers, var millis]:
                return await CallAsync(operation, Deployment.ShareOf(Number(callers), process), TimeSpan.FromMilliseconds(Number(millis)));
            case ["call-alone", var operation, var millis]:
                return await CallAsync(operation, callers: 1, TimeSpan.FromMilliseconds(Number(millis)));
            case ["time", var operation, var millis, var otherCallers]:
                return await LoneCaller.TimeAsync(() => StartCall(operation, 1 + process), Number(millis), Number(otherCallers));
            case ["progress"]:
                return deliveries.Progress();
            case ["latencies"]:
                return deliveries.Latencies();
            case ["usage"]:
                return Usage.OfThisProcess();
            case ["leads"]:
                return [backend is IDataBackend { IsLeader: true } ? 1 : 0];
            default:
                throw new FormatException($"'{string.Join(' ', words)}' is not a command.");
        }
    }

    // Returns the number of calls that ended in time, the milliseconds of the slowest call, and the rate including each caller's last call.
    private async Task<double[]> CallAsync(string operation, int callers, TimeSpan length)
    {
        long start = Stopwatch.GetTimestamp();
        (int Count, double Slowest, double Rate)[] results = await Task.WhenAll(Enumerable.Range(0, callers).Select(async caller =>
        {
            double slowest = 0;
            int number = 1 + process + (caller * Deployment.Processes);
            for (int count = 0; ; count++)
            {
                long before = Stopwatch.GetTimestamp();
                await StartCall(operation, number);
                slowest = Math.Max(slowest, Stopwatch.GetElapsedTime(before).TotalMilliseconds);
                if (Stopwatch.GetElapsedTime(start) > length)
                    return (count, slowest, (count + 1) / Stopwatch.GetElapsedTime(start).TotalSeconds);
            }
        }));
        return [results.Sum(static one => one.Count), results.Max(static one => one.Slowest), results.Sum(static one => one.Rate)];
    }

    // The number is unique to a caller, and selects its own key or lock.
    private Task StartCall(string operation, int number) => operation switch
    {
        "update" => Data.UpdateAsync(),
        "counter" => Data.AddAsync(),
        "counters" => Member.AddToAnyAsync(),
        "read" => Member.GetAsync(),
        "put" => Member.PutAsync(),
        "own-read" => Member.GetAsync(number),
        "own-put" => Data.PutAsync(number),
        "expiring" => Member.PutExpiringAsync(),
        "lock" => backend.LockAsync(0),
        "locks" or "lone-lock" => backend.LockAsync(number),
        "await-read" => Member.AwaitGetAsync(),
        "await-put" => Member.AwaitPutAsync(),
        "cache" => Member.SetAndGetCachedAsync(number),
        "decorated-locks" => Member.LockDecoratedAsync(number),
        _ => throw new FormatException($"'{operation}' is not an operation."),
    };
}
