using System.Diagnostics;
using System.Globalization;
using System.Net;
using RaftKv.Coordination;
using RaftKv.Load.Databases;
using RaftKv.Raft;

namespace RaftKv.Load.Applications;

/// <summary>A member in a process of its own, which starts and stops replicas of partitions as its input says.</summary>
/// <remarks>It prints each start and end of a method, with the machine's monotonic clock.</remarks>
internal static class PartitionReplicas
{
    private const string Command = "as-partition-replicas";

    /// <summary>The time to live of the lock and of the counted replicas.</summary>
    public static TimeSpan ShortTimeToLive { get; } = TimeSpan.FromSeconds(2);

    public static Process Start(int member, int[] ports, string directory) =>
        ChildProcess.Start(Command, $"{member}", string.Join(',', ports), directory);

    /// <summary>If the arguments ask for such a member, runs until its input ends.</summary>
    public static async Task<bool> RunAsChildAsync(string[] args)
    {
        if (args is not [Command, var member, var ports, var directory])
            return false;
        Dictionary<NodeId, EndPoint> members = ports.Split(',').Index().ToDictionary(
            static port => new NodeId(port.Index + 1), static port => (EndPoint)new IPEndPoint(IPAddress.Loopback, Number(port.Item)));
        NodeId id = new(Number(member) + 1);
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = Path.Combine(directory, member),
            NodeId = id,
            Listen = (IPEndPoint)members[id],
            Members = members,
        });
        Dictionary<string, CancellationTokenSource> replicas = [];
        RenewalCounter renewals = new(store.Leases);
        PassThroughStore counted = new(store) { Leases = renewals };
        LockOptions options = new() { TimeToLive = ShortTimeToLive };
        LockHandle? unrelatedLock = null;
        while (await Console.In.ReadLineAsync() is { } line)
        {
            if (line.Split(' ') is ["start", var replica, var name, var count])
            {
                CancellationTokenSource stopping = replicas[replica] = new();
                _ = store.Partitions.RunAsync(name, Number(count), (partition, lost) => RunAsync(replica, partition, lost), stopping: stopping.Token);
            }
            else if (line.Split(' ') is ["start-counted", var countedReplica, var countedCount])
            {
                _ = counted.Partitions.RunAsync("counted", Number(countedCount), EndSlowlyAsync, options);

                // The methods end within a second, so that at least one renewal meets the releases.
                Task EndSlowlyAsync(PartitionOwnership partition, CancellationToken lost) =>
                    RunAsync(countedReplica, partition, lost, windDown: TimeSpan.FromSeconds(1) * (partition.Index % 512) / 512);
            }
            else if (line == "count")
            {
                unrelatedLock ??= await store.Locks.AcquireAsync($"lock/{member}", options);
                int lostLocks = unrelatedLock.IsHeld ? 0 : 1;
                Console.WriteLine($"counted {renewals.Count} {GC.GetTotalAllocatedBytes()} {store.Status.Term.Value} {lostLocks}");
            }
            else if (line.Split(' ') is ["stop", var stopped])
            {
                await replicas[stopped].CancelAsync();
            }
            else if (store.Status is { Role: Role.Leader, IsReady: true })
            {
                Console.WriteLine($"leader {member}");
            }
        }
        return true;
    }

    public static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);

    private static async Task RunAsync(string replica, PartitionOwnership partition, CancellationToken lost, TimeSpan windDown = default)
    {
        Print("started");
        await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, lost).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.Delay(windDown, TimeProvider.System, CancellationToken.None);
        Print("ended");

        void Print(string change) => Console.WriteLine($"{change} {partition.FencingToken} {replica} {partition.Index} {Stopwatch.GetTimestamp()}");
    }
}
