using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Text.Json;
using RaftKv.Client;
using RaftKv.Load.Databases;
using RaftKv.Released;

namespace RaftKv.Load.Overload;

/// <summary>An application process with an embedded member or a client. It responds to each line of its input with a line of JSON.</summary>
[SuppressMessage("Design", "CA1001", Justification = "A command from the driver ends the background work.")]
internal sealed class OverloadReplica(IKeyValueStore store, int process)
{
    public const string Command = "as-overload-replica";

    private static readonly TimeSpan RecoveryLimit = TimeSpan.FromMinutes(2);

    private FloodSender? _sender;
    private BackgroundWork? _work;

    /// <summary>If the arguments request a replica, runs until its input ends.</summary>
    public static async Task<bool> RunAsChildAsync(string[] args)
    {
        if (args is not [Command, _, var number, var directory, var libraries, .. var settings])
            return false;
        await new LibraryContext(libraries).Call<Task>(
            typeof(OverloadReplica), nameof(ServeAsync), int.Parse(number, CultureInfo.InvariantCulture), directory, settings);
        return true;
    }

    /// <summary>Runs a replica with the libraries that this copy was loaded with. Without a member's settings, it is a client.</summary>
    public static async Task ServeAsync(int process, string directory, string[] settings)
    {
        string address = Console.ReadLine()!;
        IKeyValueStore store = settings is []
            ? new RaftKvClient(address)
            : (await RaftKvBackend.StartAsync(process, address, directory, new Deliveries(), settings)).Store;
        // Reading the console blocks, so it gets a thread outside the pool.
        await Task.Factory.StartNew(
            new OverloadReplica(store, process).Serve, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    private void Serve()
    {
        Console.WriteLine("[]");
        while (Console.ReadLine() is { } line)
            Console.WriteLine(JsonSerializer.Serialize(RunAsync(line.Split(' ')).GetAwaiter().GetResult()));
    }

    private async Task<object> RunAsync(string[] words)
    {
        switch (words)
        {
            case ["prepare", var flood]:
                _sender = new FloodSender(store, JsonSerializer.Deserialize<Flood>(flood)!);
                await _sender.PrepareAsync();
                break;
            case ["flood"]:
                return await _sender!.RunAsync();
            case ["recover"]:
                await RecoverAsync();
                break;
            case ["stored"]:
                return await _sender!.CountStoredAsync();
            case ["documents"]:
                return await _sender!.Documents.CheckAsync();
            case ["acquire", var row]:
                _work = new BackgroundWork(store, row, process);
                await _work.AcquireAsync();
                break;
            case ["start", var makesSmallCalls]:
                _work!.Start(bool.Parse(makesSmallCalls));
                break;
            case ["stop"]:
                await _work!.StopAsync();
                break;
            case ["release"]:
                using (_work)
                    return await _work!.ReleaseAsync();
            case ["collect"]:
                GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
                break;
            case ["term"]:
                return ((KeyValueStore)store).Status.Term.Value;
            case ["leads"]:
                return new[] { store is KeyValueStore { Status: var status } && status.Leader == status.NodeId ? 1 : 0 };
            case ["usage"]:
                return Usage.OfThisProcess();
            default:
                throw new FormatException($"'{string.Join(' ', words)}' is not a command.");
        }
        return Array.Empty<double>();
    }

    // Writes whose callers gave up may still be in flight. A new put completes after them.
    private async Task RecoverAsync()
    {
        CallOutcomes puts = new();
        for (long start = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(start) < RecoveryLimit; await Task.Delay(100))
        {
            await puts.ObserveAsync(() => store.PutAsync("recovered", "yes").AsTask());
            if (puts.Succeeded > 0)
                return;
        }
        throw new TimeoutException($"No put succeeded within {RecoveryLimit} after the flood: {string.Join(' ', puts.Messages)}");
    }
}
