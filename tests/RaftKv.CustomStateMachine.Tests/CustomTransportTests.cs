using System.Net;
using RaftKv.Coordination;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Testing.Disk;
using RaftKv.Testing.Network;

namespace RaftKv.CustomStateMachine.Tests;

/// <summary>A transport that passes the conformance cases runs the store's features. This project has no access to internals.</summary>
public sealed class CustomTransportTests
{
    private static readonly NodeId First = new(1);
    private static readonly NodeId Second = new(2);

    public static TheoryData<string> Cases => [.. TransportConformance.Names];

    [Theory, Long]
    [MemberData(nameof(Cases))]
    public Task A_transport_on_public_API_passes_the_conformance_cases(string name) => TransportConformance.RunAsync(name, new Harness());

    [Fact]
    public async Task Over_that_transport_a_member_joins_by_snapshot_and_both_members_use_leases_locks_and_queues()
    {
        MemoryNetwork network = new();
        KeyValueStoreOptions firstOptions = Options(network, First);
        // A restored member has no log to send, so the second member needs a snapshot.
        using MemoryStream backup = await CreateBackupAsync();
        StoreRecovery.Restore(firstOptions, backup);
        await using KeyValueStore first = await KeyValueStore.OpenAsync(firstOptions);
        await using KeyValueStore second = await KeyValueStore.OpenAsync(Options(network, Second));

        await first.Members.AddAsync(Second, MemoryNetwork.AddressOf(Second));

        Assert.Equal("saved", (await second.GetAsync("key"))!.ValueText);
        foreach ((KeyValueStore one, KeyValueStore other) in new[] { (first, second), (second, first) })
        {
            long lease = (await one.Leases.GrantAsync(TimeSpan.FromHours(1))).Id;
            Assert.Equal(lease, (await other.Leases.KeepAliveAsync(lease)).Id);
            await using LockHandle held = await one.Locks.AcquireAsync("lock", new LockOptions { TimeToLive = TimeSpan.FromHours(1) });
            Assert.Null(await other.Locks.TryAcquireAsync("lock"));
            await one.Queues.EnqueueAsync($"queue-{lease}", "item"u8.ToArray());
            Assert.Equal("item", (await other.Queues.TakeAsync($"queue-{lease}"))!.ValueText);
        }
    }

    [Fact]
    public void Bytes_that_are_no_notice_are_rejected()
    {
        foreach (byte[] bytes in (byte[][])[[], [0], [1], [2, 9], [3, 1], [4, 1, 2]])
            Assert.False(NoticeCodec.TryDeliver(bytes, First, new TransportRecorder()));
    }

    [Theory]
    [InlineData(nameof(KeyValueStoreOptions.Peers))]
    [InlineData(nameof(KeyValueStoreOptions.JoinThrough))]
    public async Task An_option_that_dials_addresses_is_refused_with_one_error_that_names_the_alternative(string option)
    {
        KeyValueStoreOptions options = new()
        {
            Storage = NewDisk().Root,
            Peers = option == nameof(options.Peers) ? "orders.invalid:7001" : null,
            JoinThrough = option == nameof(options.JoinThrough) ? MemoryNetwork.AddressOf(Second) : null,
            OpenTransport = static _ => throw new InvalidOperationException("The transport must not be opened."),
        };

        RaftKvException error = await Assert.ThrowsAsync<RaftKvException>(async () => await KeyValueStore.OpenAsync(options));

        Assert.Contains($"{option} cannot be combined with OpenTransport", error.Message, StringComparison.Ordinal);
        Assert.Contains(nameof(IConnectionProvider), error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain(nameof(options.SharedSecret), error.Message, StringComparison.Ordinal);
    }

    private static async Task<MemoryStream> CreateBackupAsync()
    {
        await using KeyValueStore store = await KeyValueStore.OpenAsync(
            new() { Storage = NewDisk().Root, LogSegmentBytes = 1 << 20, RequestTimeout = TimeSpan.FromMinutes(2) });
        await store.PutAsync("key", "saved");
        MemoryStream backup = new();
        await store.BackupAsync(backup);
        backup.Position = 0;
        return backup;
    }

    private static SimulatedDisk NewDisk() => new(new SplittableRandom(1));

    private static KeyValueStoreOptions Options(MemoryNetwork network, NodeId member) => new()
    {
        Storage = NewDisk().Root,
        NodeId = member,
        Members = member == First ? new Dictionary<NodeId, EndPoint> { [First] = MemoryNetwork.AddressOf(First) } : [],
        JoinsExisting = member != First,
        OpenTransport = setup => new ByteTransport(network, setup.NodeId, setup.Receiver, setup.Snapshots),
        LogSegmentBytes = 1 << 20,
        RequestTimeout = TimeSpan.FromMinutes(2),
    };

    private sealed class Harness : ITransportHarness
    {
        private readonly MemoryNetwork _network = new();
        private readonly Dictionary<NodeId, ByteTransport> _open = [];

        public EndPoint AddressOf(NodeId member) => MemoryNetwork.AddressOf(member);

        public Task<ITransport> StartAsync(NodeId member, ITransportReceiver receiver, ISnapshotSource? snapshots) =>
            Task.FromResult<ITransport>(_open[member] = new ByteTransport(_network, member, receiver, snapshots));

        public async Task StopAsync(NodeId member)
        {
            _open.Remove(member, out ByteTransport? transport);
            await transport!.DisposeAsync();
        }

        public async ValueTask DisposeAsync()
        {
            foreach (ByteTransport transport in _open.Values)
                await transport.DisposeAsync();
        }
    }
}
