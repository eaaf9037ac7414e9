using RaftKv.Raft;
using RaftKv.Testing.Disk;
using RaftKv.Testing.Network;

namespace RaftKv.CustomStateMachine.Tests;

/// <summary>Stores that are connected by a <see cref="ByteTransport"/>. Members above the initial count wait to be added.</summary>
internal sealed class ByteTransportCluster(int initialMembers) : IAsyncDisposable
{
    private readonly MemoryNetwork _network = new();
    private readonly Dictionary<int, KeyValueStore> _stores = [];
    private volatile bool _losesMessages;

    /// <summary>Each member's disk. A member without one starts empty.</summary>
    public Dictionary<int, SimulatedDisk> Disks { get; } = [];

    public int[] MembersWithLeaseReads { get; init; } = [];

    public BackupOptions? Backup { get; init; }

    /// <summary>Whether all Raft messages are lost.</summary>
    public bool LosesMessages { set => _losesMessages = value; }

    public KeyValueStore this[int member] => _stores[member];

    public async Task StartAsync(params int[] members)
    {
        foreach (int member in members)
        {
            Disks.TryAdd(member, new SimulatedDisk(new SplittableRandom(1)));
            _stores[member] = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
            {
                Storage = Disks[member].Root,
                NodeId = new NodeId(member),
                Members = Enumerable.Range(1, member <= initialMembers ? initialMembers : 0).Select(static id => new NodeId(id))
                    .ToDictionary(static id => id, MemoryNetwork.AddressOf),
                JoinsExisting = member > initialMembers,
                OpenTransport = setup =>
                    new ByteTransport(_network, setup.NodeId, setup.Receiver, setup.Snapshots) { LosesMessages = () => _losesMessages },
                LeaseReads = MembersWithLeaseReads.Contains(member),
                Backup = Backup,
                TickInterval = TimeSpan.FromMilliseconds(50),
                LogSegmentBytes = 1 << 20,
                RequestTimeout = Until.WaitLimit,
                StopTimeout = TimeSpan.FromSeconds(1),
            });
        }
    }

    /// <summary>Waits until every running member has the given number of voters, and a format that records the cluster's identity.</summary>
    public async Task SettleAsync(int voters)
    {
        foreach (KeyValueStore store in _stores.Values)
        {
            await Until.True(
                () => store.Status.IsReady && store.Members.List().Count(static member => member.Kind == Node.MemberKind.Voter) == voters,
                $"member {store.Status.NodeId} is ready");
        }
        // A lease needs the newest format. The leader records the identity right after it has activated that.
        foreach (KeyValueStore store in _stores.Values)
            await store.Leases.GrantAsync(TimeSpan.FromHours(1));
        foreach (KeyValueStore store in _stores.Values)
            await store.ReadBarrierAsync();
    }

    public async Task StopAsync(params int[] members)
    {
        foreach (int member in members)
        {
            _stores.Remove(member, out KeyValueStore? store);
            await store!.DisposeAsync();
        }
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(_stores.Values.Select(static store => store.DisposeAsync().AsTask()));
}
