using System.Text;
using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Testing.Disk;
using RaftKv.Testing.World;

namespace RaftKv.Tests.Damage;

/// <summary>A simulated member restarts with a flipped bit in an overwritten value. The seed chooses the value: the last one if it is even.</summary>
internal sealed class DamagedHistoryStory : IDisposable
{
    public const int Keys = 100;

    private readonly Dictionary<string, string> _expected = [];
    private readonly long _quotaBytes;

    /// <param name="seed">Decides the run.</param>
    /// <param name="other">The kind of the second member, or null for none.</param>
    /// <param name="quotaBytes">The store's quota, or 0 for none.</param>
    public DamagedHistoryStory(ulong seed, MemberKind? other = null, long quotaBytes = 0)
    {
        LogFormat newest = new(4, MachineFormat.Newest);
        Cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = seed,
            Members = other == MemberKind.Voter ? 3 : 1,
            OpenMachine = static (_, directory) => new KeyValueStateMachine(directory, new() { CacheBytes = 4 << 20 }, wakesWatchesInline: true),
            Formats = new LogFormatRange(LogFormat.First, newest),
            AttestationTicks = other == MemberKind.Voter ? 0 : 5,
        });
        _quotaBytes = quotaBytes;
        Cluster.RunUntil(() => Node.Requests?.Status.ActiveFormat == newest);
        Store = OpenStore();
        if (other is MemberKind.Witness or MemberKind.Learner)
            AddMember(isWitness: other == MemberKind.Witness);
        PutAll("old");
        PutAll("new");
        Machine.Checkpoint();
        Restart(() => Flip(Node.Disk, ValueOf("old", seed % 2 == 0 ? Keys - 1 : Cluster.Random.Next(Keys / 2))));
    }

    public SimulatedCluster Cluster { get; }

    public KeyValueStore Store { get; private set; }

    public KeyValueStateMachine Machine => (KeyValueStateMachine)Node.Machine!;

    private SimulatedNode Node => Cluster.Nodes[0];

    public static string ValueOf(string generation, int key) => $"{generation} value {key:d3}".PadRight(100, '.');

    /// <summary>Flips a bit in each page that has a value, because free pages may have it too.</summary>
    public static void Flip(SimulatedDisk disk, string value)
    {
        const string Path = "store/store.db";
        const int PageBytes = 4096;
        foreach ((int number, byte[] page) in disk.ReadFile(Path).Chunk(PageBytes).Index())
        {
            // The unused space in a page of current values may still have an old one.
            bool isLeftover = value.StartsWith("old", StringComparison.Ordinal) && page.AsSpan().IndexOf("new value"u8) >= 0;
            if (!isLeftover && page.AsSpan().IndexOf(Encoding.UTF8.GetBytes(value)) is >= 0 and var offset)
                disk.Corrupt(Path, (number * PageBytes) + offset);
        }
    }

    /// <summary>The only voter with data must serve before and after a compaction, and after a power failure.</summary>
    /// <returns>What went wrong; null if nothing did.</returns>
    public static string? Run(ulong seed, MemberKind? other = null)
    {
        using DamagedHistoryStory story = new(seed, other);
        try
        {
            story.CheckService("before the compaction");
            story.Compact();
            story.CheckService("after the compaction");
            story.Restart();
            story.CheckService("after the restart");
            return story.Machine.Store.CompactionPending ? null : "The sweep has not met the damage.";
        }
        catch (Exception broken) when (broken is SimulationException or RaftKvException)
        {
            return broken.Message;
        }
    }

    public void Compact()
    {
        Await(Store.CompactAsync(Store.Status.Revision).AsTask());
        Cluster.Run(1_000_000);
    }

    /// <summary>Lets background work run. Then reads all keys, deletes one, and overwrites all.</summary>
    public void CheckService(string generation)
    {
        Cluster.Run(5_000_000);
        RangeResult all = Await(Store.RangeAsync(KeyRange.All).AsTask());
        if (all.Items.Count != Keys || all.Items.Any(item => item.ValueText != _expected[item.KeyText]))
            throw new SimulationException($"The store lacks acknowledged writes {generation}.");
        Await(Store.DeleteAsync("key/0").AsTask());
        PutAll(generation);
    }

    public T Await<T>(Task<T> call)
    {
        Await((Task)call);
        return call.Result;
    }

    public void Await(Task call)
    {
        Cluster.RunUntil(() => call.IsCompleted);
        call.GetAwaiter().GetResult();
    }

    public void Dispose()
    {
        foreach (SimulatedNode node in Cluster.Nodes)
            node.Crash();
        _ = Store.DisposeAsync().AsTask();
    }

    private void AddMember(bool isWitness)
    {
        SimulatedNode added = Cluster.AddNode();
        added.IsWitness = isWitness;
        Await(Store.Members.ChangeAsync(isWitness
            ? MembershipChange.AddWitness(added.Id, SimulatedCluster.AddressOf(added.Id)).Force()
            : MembershipChange.AddLearner(added.Id, SimulatedCluster.AddressOf(added.Id))));
    }

    private void PutAll(string generation)
    {
        for (int key = 0; key < Keys; key++)
            Await(Store.PutAsync($"key/{key}", _expected[$"key/{key}"] = ValueOf(generation, key)).AsTask());
    }

    private void Restart(Action? whileDown = null)
    {
        Node.Crash();
        _ = Store.DisposeAsync().AsTask();
        whileDown?.Invoke();
        Node.Start();
        Cluster.RunUntil(() => Node.Requests?.Leader is not null);
        Store = OpenStore();
    }

    private KeyValueStore OpenStore() =>
        KeyValueStore.Over(Node.Requests!, Machine, new KeyValueStoreOptions { TimeProvider = Node.Requests!.Time, StoreBytesMax = _quotaBytes });
}
