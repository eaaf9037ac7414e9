using System.Diagnostics;
using System.Text.Json;

namespace RaftKv.Load.Databases;

/// <summary>Three <see cref="Application"/> processes that use the same system.</summary>
internal sealed class Deployment(string system) : IDisposable
{
    public const string Embedded = "RaftKv";
    public const string Postgres = "PostgreSQL";
    public const string Redis = "Redis";
    public const string RedLock = "RedLock";
    public const int Processes = 3;

    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(5);

    private readonly List<Process> _processes = [];

    public Readings Readings { get; } = new(system);

    /// <summary>The argument that selects which kind of application this program runs as.</summary>
    public string Command { get; init; } = Application.Command;

    /// <summary>The folder of the RaftKv libraries that the applications load.</summary>
    public string Libraries { get; init; } = AppContext.BaseDirectory;

    /// <summary>The command-line configuration of an embedded member.</summary>
    public string[] Settings { get; init; } = [];

    /// <summary>The servers whose CPU time is part of the usage.</summary>
    public ServerProcess[] Servers { get; init; } = [];

    public IEnumerable<int> ProcessIds => _processes.Select(static process => process.Id);

    /// <summary>The current resident memory of the largest process.</summary>
    public long ResidentBytesMax => _processes.Max(static process =>
    {
        process.Refresh();
        return process.WorkingSet64;
    });

    /// <summary>One process's part of a number of callers, handlers or items.</summary>
    public static int ShareOf(int total, int process) => (total + Processes - 1 - process) / Processes;

    public Task StartAsync(string address, string directory, params KeyValuePair<string, string>[] variables) =>
        StartAsync(_ => address, directory, variables);

    /// <summary>Starts applications that each reach the system at their own address.</summary>
    public async Task StartAsync(Func<int, string> addressOf, string directory, params KeyValuePair<string, string>[] variables)
    {
        for (int number = 0; number < Processes; number++)
            _processes.Add(ChildProcess.Start([Command, system, $"{number}", directory, Libraries, .. Settings], variables));
        await Task.WhenAll(Enumerable.Range(0, Processes).Select(number => SendAsync(number, addressOf(number))));
    }

    /// <summary>Runs a command in all processes at once.</summary>
    public Task<double[][]> SendAsync(string command) => Task.WhenAll(Enumerable.Range(0, Processes).Select(number => SendAsync(number, command)));

    public Task<double[]> SendAsync(int number, string command) => SendAsync<double[]>(number, command);

    public async Task<T> SendAsync<T>(int number, string command)
    {
        await _processes[number].StandardInput.WriteLineAsync(command);
        string? response = await _processes[number].StandardOutput.ReadLineAsync().WaitAsync(WaitLimit);
        return JsonSerializer.Deserialize<T>(response ?? throw new IOException($"Application {number} of {system} has ended."))!;
    }

    /// <summary>Returns the number of a process that is not the leader.</summary>
    public async Task<int> FollowerAsync() => Array.FindIndex(await SendAsync("leads"), static one => one is [0]);

    public async Task<Usage> UsageAsync()
    {
        double[][] all = await SendAsync("usage");
        return new Usage(
            Stopwatch.GetElapsedTime(0).TotalSeconds, all.Sum(static one => one[0]) + Servers.Sum(static server => server.ProcessorTime.TotalSeconds),
            all.Sum(static one => one[1]), all.Sum(static one => one[2]));
    }

    /// <summary>Repeats work until the JIT compilers are nearly idle during it, or until the time is over.</summary>
    public async Task WarmUpAsync(Func<Task> work, int secondsMax)
    {
        for (long start = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(start).TotalSeconds < secondsMax;)
        {
            Usage before = await UsageAsync();
            await work();
            Usage used = await UsageAsync() - before;
            if (used.JitSeconds < Usage.SettledJitShare * used.Seconds)
                return;
        }
    }

    /// <summary>Stops the processes, so that their background work takes no CPU time from the system that is being measured.</summary>
    public void Freeze() => _processes.ForEach(static process => Signals.Send(process.Id, Signals.Stop));

    public void Thaw() => _processes.ForEach(static process => Signals.Send(process.Id, Signals.Continue));

    /// <summary>Waits until the handlers have received a number of items, and returns the timestamp of the last delivery.</summary>
    public async Task<long> WaitForDeliveriesAsync(int count)
    {
        for (long start = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(start) < WaitLimit;)
        {
            await Task.Delay(100);
            double[][] progress = await SendAsync("progress");
            double delivered = progress.Sum(static one => one[0]);
            if (delivered > count)
                throw new InvalidOperationException($"{system} made {delivered} deliveries of {count} items.");
            if (delivered == count)
                return (long)progress.Max(static one => one[1]);
        }
        throw new TimeoutException($"{system} has not delivered {count} items within {WaitLimit}.");
    }

    /// <summary>Enqueues single items for a time, and returns the milliseconds until each was delivered.</summary>
    public async Task<double[]> WakeIdleHandlersAsync(int millis, int commitDelayMillis)
    {
        await SendAsync("pause");
        await SendAsync("resume");
        int count = 0;
        for (long start = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(start).TotalMilliseconds < millis; count++)
        {
            await SendAsync(count % Processes, "enqueue drain8");
            // Long enough for the item's completion, so that the next item finds idle handlers and an idle disk.
            await Task.Delay(10 + (5 * commitDelayMillis));
        }
        await WaitForDeliveriesAsync(count);
        return [.. (await SendAsync("latencies")).SelectMany(static one => one)];
    }

    public void Dispose() => ChildProcess.Kill(_processes);
}
