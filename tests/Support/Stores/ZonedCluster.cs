using System.Globalization;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Testing.Network;
using RaftKv.Testing.World;

namespace RaftKv.Tests.Support;

/// <summary>Three voters and a learner in virtual time. The delay is fixed and disks are instant, so durations count round trips.</summary>
internal sealed class ZonedCluster
{
    public const long TripMicros = 20_000;

    private const int Repeats = 9;

    private static readonly LogFormat Format = new(4, 9);

    public ZonedCluster()
    {
        Cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = 1,
            Members = 4,
            DiskMicrosMax = 4,
            Formats = new LogFormatRange(LogFormat.First, Format),
            OpenMachine = static (_, directory) => new KeyValueStateMachine(directory, new() { CacheBytes = 4 << 20 }, wakesWatchesInline: true),
        });
        Cluster.Network.Faults = new NetworkFaults { DelayMicrosMin = TripMicros / 2, DelayMicrosMax = TripMicros / 2 };
        KeyValueStore[] stores = [.. Cluster.Nodes.Select(Open)];
        Cluster.RunUntil(() => Cluster.Nodes.All(static node => node.Requests!.Status.ActiveFormat == Format));
        Stores = [.. stores.OrderBy(static store => store.Status.Role != Role.Leader)];
        Cluster.Leader!.Change(MembershipChange.Demote(Learner.Status.NodeId));
        Cluster.RunUntil(() => Cluster.Nodes.All(static node => node.Requests!.Status.Raft.Configuration.Learners.Length == 1));
        Cluster.Run(50 * TripMicros);
    }

    public SimulatedCluster Cluster { get; }

    public IReadOnlyList<KeyValueStore> Stores { get; }

    public KeyValueStore Leader => Stores[0];

    public KeyValueStore Follower => Stores[1];

    public KeyValueStore Learner => Stores[3];

    public void Wait(Task task)
    {
        Cluster.RunUntil(() => task.IsCompleted);
        task.GetAwaiter().GetResult();
    }

    public T Wait<T>(ValueTask<T> call)
    {
        Task<T> task = call.AsTask();
        Wait(task);
        return task.Result;
    }

    public double CountTrips(Func<Task> call)
    {
        long start = Cluster.NowMicros;
        Wait(call());
        return (Cluster.NowMicros - start) / (double)TripMicros;
    }

    /// <summary>Counts the round trips of a kind of call, and requires the manual's table to have exactly that row.</summary>
    /// <param name="name">The row's first cell.</param>
    /// <param name="prepare">Returns the call for a member.</param>
    public void AssertDocumented(string name, Func<KeyValueStore, Func<Task>> prepare)
    {
        double[] follower = CountRepeatedly(prepare(Follower));
        double leader = Median(CountRepeatedly(prepare(Leader)));
        double learner = Median(CountRepeatedly(prepare(Learner)));
        string row = string.Create(
            CultureInfo.InvariantCulture, $"| {name} | {leader:0.#} | {Median(follower):0.#} | {learner:0.#} | {follower[0]:0.#} |");
        Assert.True(
            File.ReadLines(Path.Combine(AppContext.BaseDirectory, "limits.md")).Contains(row),
            $"The round trips differ from docs/reference/limits.md. Update that page only if none has risen: {row}");
    }

    private static KeyValueStore Open(SimulatedNode node) =>
        KeyValueStore.Over(node.Requests!, (KeyValueStateMachine)node.Machine!, new KeyValueStoreOptions { TimeProvider = node.Requests!.Time });

    // Now and then, a call also grants a shared lease.
    private static double Median(double[] counts) => counts.Order().ElementAt(counts.Length / 2);

    private double[] CountRepeatedly(Func<Task> call)
    {
        double[] counts = new double[Repeats];
        for (int i = 0; i < counts.Length; i++)
        {
            Cluster.Run(3 * TripMicros);
            counts[i] = CountTrips(call);
        }
        return counts;
    }
}
