using System.CommandLine;
using System.Globalization;
using System.Net;
using RaftKv.Coordination;
using RaftKv.Node;
using RaftKv.Raft;
using Command = System.CommandLine.Command;

namespace RaftKv.LockRounds;

/// <summary>
/// One member of the cluster that wants the lock, and acts for as long as it holds it: each time it looks whether it does, takes the time, and says
/// so. The time is the machine's, the same for all processes.
/// </summary>
internal static class Contender
{
    public const string Name = "contend";
    public const string LockName = "turn";

    // What the lines that it prints begin with.
    public const string Ready = "ready";
    public const string Holds = "holds";
    public const string Acts = "acts";
    public const string Lost = "lost";

    private static readonly TimeSpan ActInterval = TimeSpan.FromMilliseconds(2);

    public static Command Command()
    {
        Option<string> data = new("--data") { Required = true };
        Option<int> id = new("--id") { Required = true };
        Option<int[]> ports = new("--port") { Required = true };
        Option<int> timeToLive = new("--time-to-live") { Required = true };
        Command command = new(Name, "One of the three.") { data, id, ports, timeToLive };
        command.Hidden = true;
        command.SetAction((parsed, _) => RunAsync(
            parsed.GetValue(id), parsed.GetValue(data)!, parsed.GetValue(ports)!, TimeSpan.FromMilliseconds(parsed.GetValue(timeToLive))));
        return command;
    }

    private static async Task<int> RunAsync(int id, string data, int[] ports, TimeSpan timeToLive)
    {
        using CancellationTokenSource stopping = new();
        // Standard input ends with the process that started this one.
        _ = Task.Run(async () =>
        {
            await Console.In.ReadToEndAsync();
            await stopping.CancelAsync();
        });
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            ClusterId = "lock-rounds",
            NodeId = new NodeId(id),
            DataDirectory = data,
            Listen = new IPEndPoint(IPAddress.Loopback, ports[id - 1]),
            Members = ports.Index().ToDictionary(port => new NodeId(port.Index + 1), port => (EndPoint)new IPEndPoint(IPAddress.Loopback, port.Item)),
        });
        Console.WriteLine(Ready);
        LockOptions options = new() { TimeToLive = timeToLive, WaitTimeout = Timeout.InfiniteTimeSpan };
        while (!stopping.IsCancellationRequested)
        {
            try
            {
                await using LockHandle held = await store.Locks.AcquireAsync(LockName, options, stopping.Token);
                await ActAsync(store, held, stopping.Token);
            }
            catch (RaftKvException failed) when (failed.Error is RaftKvError.NoLeader or RaftKvError.Timeout or RaftKvError.Busy)
            {
                // It asks again.
            }
            catch (OperationCanceledException) when (stopping.IsCancellationRequested)
            {
                // It is over.
            }
        }
        return 0;
    }

    private static async Task ActAsync(KeyValueStore store, LockHandle held, CancellationToken cancellationToken)
    {
        Report(Holds);
        using PeriodicTimer pause = new(ActInterval, TimeProvider.System);
        while (held.IsHeld)
        {
            Report(Acts);
            await pause.WaitForNextTickAsync(cancellationToken);
        }
        Report(Lost);

        void Report(string what)
        {
            long now = (long)ContinuousClock.Instance.GetElapsedTime(0).TotalMicroseconds;
            string role = store.Status.Role == Role.Leader ? "leader" : "follower";
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{what} {held.FencingToken} {now} {role}"));
        }
    }
}
