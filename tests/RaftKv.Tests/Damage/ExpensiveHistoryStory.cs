using System.Text;
using RaftKv.Commands;
using RaftKv.Housekeeping;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.World;

namespace RaftKv.Tests.Damage;

/// <summary>Simulated members whose history takes many lookups to compare. The attestation interval is one second.</summary>
internal sealed class ExpensiveHistoryStory
{
    private const long IntervalMicros = 1_000_000;

    private readonly Dictionary<SimulatedNode, KeyValueStore> _stores = [];

    /// <summary>By default, a pass has two slices: the keys with their history, and the blobs. The first pass has not begun yet.</summary>
    public ExpensiveHistoryStory(ulong seed, int members = 2, int keys = 200, int versions = 15, int valueBytes = 8)
    {
        LogFormat newest = new(4, MachineFormat.Newest);
        Cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = seed,
            Members = members,
            OpenMachine = static (_, directory) => new KeyValueStateMachine(directory, new() { CacheBytes = 2 << 20 }, wakesWatchesInline: true),
            Formats = new LogFormatRange(LogFormat.First, newest),
            AttestationTicks = 10,
        });
        Cluster.RunUntil(() => Cluster.Nodes.All(node => node.Requests?.Status.ActiveFormat == newest));
        // The first command raises the format of the store's file.
        Put();
        Cluster.Run(10 * IntervalMicros);
        byte[] value = new byte[valueBytes];
        foreach (SimulatedNode node in Cluster.Nodes)
        {
            for (int version = 0; version < versions; version++)
                Change(node, batch => PutAll(batch, keys, value));
            ((KeyValueStateMachine)node.Machine!).Checkpoint();
        }
    }

    public SimulatedCluster Cluster { get; }

    public SimulatedNode Leader => Cluster.Leader!;

    /// <summary>Two members differ in the slice after the expensive one. They must compare at the full rate, and keep their alarm.</summary>
    /// <returns>What went wrong; null if nothing did.</returns>
    public static string? Run(ulong seed)
    {
        ExpensiveHistoryStory story = new(seed);
        SimulatedCluster cluster = story.Cluster;
        // Only the first leader has a KeyValueStore so far, so the second raises no alarm.
        story.ChangeLeader();
        Change(story.Leader, static batch => batch.PutBlob([0xFF], "nobody wrote this"u8));
        int soundSlices = 0;
        cluster.TraceLine = line => soundSlices += line.Contains("is sound at", StringComparison.Ordinal) ? 1 : 0;
        cluster.RunUntil(() => story.Leader.Requests!.Status.IsStateDisputed);
        soundSlices = 0;
        story.Trickle(intervals: 6);
        if (soundSlices < 2 * cluster.Nodes.Count)
            return "The leader paused during a dispute.";

        story.Store(story.Leader);
        bool HasAlarm() => cluster.Nodes.All(node => story.Store(node).Alarms.Current is [{ Kind: AlarmKind.Corrupt }, ..]);
        cluster.RunUntil(HasAlarm);
        // The next leader begins with the expensive slice.
        soundSlices = 0;
        cluster.RunUntil(() => soundSlices > 0);
        cluster.Run(IntervalMicros * 3 / 2);
        story.ChangeLeader();
        long end = cluster.NowMicros + (15 * IntervalMicros);
        cluster.RunUntil(() => !HasAlarm() || cluster.NowMicros > end);
        return HasAlarm() ? null : "The new leader cleared the alarm although the states differ.";
    }

    /// <summary>Changes one member's store without a log entry.</summary>
    public static void Change(SimulatedNode node, Action<MvccWriteTransaction> change)
    {
        MvccStore store = ((KeyValueStateMachine)node.Machine!).Store;
        using MvccWriteTransaction batch = store.BeginWrite();
        change(batch);
        batch.Commit(store.Applied);
    }

    public KeyValueStore Store(SimulatedNode node) => _stores.GetValueOrDefault(node) ?? (_stores[node] = KeyValueStore.Over(
        node.Requests!, (KeyValueStateMachine)node.Machine!, new KeyValueStoreOptions { AttestationInterval = TimeSpan.FromSeconds(1) }));

    /// <summary>Puts a key once in each interval, so that the comparison never rests.</summary>
    public void Trickle(int intervals)
    {
        for (int i = 0; i < intervals; i++)
        {
            Put();
            Cluster.Run(IntervalMicros);
        }
    }

    /// <summary>Puts a key through the first leader.</summary>
    public void Put()
    {
        Task put = (_stores.Values.FirstOrDefault() ?? Store(Leader)).PutAsync("trickle", "").AsTask();
        Cluster.RunUntil(() => put.IsCompleted);
        put.GetAwaiter().GetResult();
    }

    private static void PutAll(MvccWriteTransaction batch, int keys, byte[] value)
    {
        for (int key = 0; key < keys; key++)
        {
            if (key % 10 == 0)
                batch.BeginCommand();
            batch.Put(Encoding.UTF8.GetBytes($"key/{key * 7919 % keys:D5}"), value);
        }
    }

    private void ChangeLeader()
    {
        SimulatedNode former = Leader;
        former.TransferLeadership();
        Cluster.RunUntil(() => Cluster.Leader is { } leader && leader != former);
    }
}
