using System.Net;
using RaftKv.Raft;
using RaftKv.Testing.Network;

namespace RaftKv.Testing;

/// <summary>
/// An in-process cluster without files or sockets, for testing an application against stopped members and network partitions. It runs in real time.
/// This class is not thread-safe, but its stores are.
/// </summary>
public sealed class MemoryCluster : IAsyncDisposable
{
    // Elections take about half a second.
    private static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(40);

    private readonly MemoryNetwork _network = new();
    private readonly Dictionary<NodeId, EndPoint> _addresses;
    private readonly MemoryDirectory[] _directories;
    private readonly KeyValueStore[] _stores;
    private readonly TimeProvider? _leaseTimeProvider;
    private readonly TimeSpan _requestTimeout;

    private MemoryCluster(int members, TimeProvider? leaseTime, TimeSpan requestTimeout)
    {
        _addresses = Enumerable.Range(1, members).Select(static number => new NodeId(number)).ToDictionary(static id => id, MemoryNetwork.AddressOf);
        _directories = [.. _addresses.Select(static _ => new MemoryDirectory())];
        _stores = new KeyValueStore[members];
        (_leaseTimeProvider, _requestTimeout) = (leaseTime, requestTimeout);
    }

    /// <summary>The current store of each member. A stopped store rejects all requests.</summary>
    public IReadOnlyList<KeyValueStore> Members => _stores;

    /// <summary>Starts a cluster, and returns when every member accepts requests.</summary>
    /// <param name="members">The number of voters, from 1 to 9.</param>
    /// <param name="leaseTime">
    /// The clock for the expiry of leases and locks (<see cref="StoreOptionsBase.LeaseTimeProvider"/>). Default null, for the system clock.
    /// </param>
    /// <param name="cancellationToken">Cancels the start.</param>
    public static Task<MemoryCluster> StartAsync(int members = 3, TimeProvider? leaseTime = null, CancellationToken cancellationToken = default) =>
        StartAsync(members, leaseTime, new KeyValueStoreOptions().RequestTimeout, cancellationToken);

    /// <inheritdoc cref="StartAsync(int, TimeProvider, CancellationToken)"/>
    /// <param name="members">The number of voters, from 1 to 9.</param>
    /// <param name="leaseTime">The clock for the expiry of leases and locks, or null for the system clock.</param>
    /// <param name="requestTimeout">The members' <see cref="MemberOptionsBase.RequestTimeout"/>. A short one speeds up tests of outages.</param>
    /// <param name="cancellationToken">Cancels the start.</param>
    public static async Task<MemoryCluster> StartAsync(
        int members, TimeProvider? leaseTime, TimeSpan requestTimeout, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(members, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(members, 9);
        MemoryCluster cluster = new(members, leaseTime, requestTimeout);
        try
        {
            for (int index = 0; index < members; index++)
                await cluster.OpenMemberAsync(index, cancellationToken).ConfigureAwait(false);
            await cluster.WaitForLeaderAsync(cancellationToken).ConfigureAwait(false);
            foreach (KeyValueStore store in cluster._stores)
                await WaitUntilAsync(() => CanReadAsync(store, cancellationToken), cancellationToken).ConfigureAwait(false);
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Waits until there is a leader that has a quorum, and returns it.</summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="TimeoutException">There was no leader for one minute, for example because most members are stopped.</exception>
    public async Task<KeyValueStore> WaitForLeaderAsync(CancellationToken cancellationToken = default)
    {
        KeyValueStore? leader = null;
        await WaitUntilAsync(
            async () =>
            {
                // A partitioned leader may not have stepped down yet, so require that it can reach a quorum.
                leader = _stores.Where(store => IsLeader(store) && CanReachQuorum(store)).MaxBy(static store => store.Status.Term);
                return leader is not null && await CanReadAsync(leader, cancellationToken).ConfigureAwait(false) && IsLeader(leader);
            },
            cancellationToken).ConfigureAwait(false);
        return leader!;
    }

    /// <summary>Stops a member gracefully. Its data is kept for <see cref="RestartAsync"/>.</summary>
    /// <param name="member">One of <see cref="Members"/>.</param>
    /// <remarks>A leader transfers leadership first. To simulate a crash, call <see cref="Partition"/> before this method.</remarks>
    public ValueTask StopAsync(KeyValueStore member) => _stores[IndexOf(member)].DisposeAsync();

    /// <summary>Restarts a member with its existing data. A running member is stopped first.</summary>
    /// <param name="member">One of <see cref="Members"/>.</param>
    /// <param name="cancellationToken">Cancels the start.</param>
    /// <returns>The member's new store, which replaces the old one in <see cref="Members"/>.</returns>
    public async Task<KeyValueStore> RestartAsync(KeyValueStore member, CancellationToken cancellationToken = default)
    {
        await StopAsync(member).ConfigureAwait(false);
        return await OpenMemberAsync(IndexOf(member), cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Disconnects some members from all others, in both directions, until <see cref="Heal"/>. They can still reach each other.</summary>
    /// <param name="side">Some of <see cref="Members"/>.</param>
    public void Partition(params IEnumerable<KeyValueStore> side)
    {
        NodeId[] isolatedIds = [.. side.Select(member => new NodeId(IndexOf(member) + 1))];
        foreach (NodeId otherSideId in _addresses.Keys.Except(isolatedIds))
        {
            foreach (NodeId member in isolatedIds)
            {
                _network.Cut(member, otherSideId);
                _network.Cut(otherSideId, member);
            }
        }
    }

    /// <summary>Ends all partitions.</summary>
    public void Heal() => _network.Heal();

    /// <summary>Stops all members.</summary>
    public async ValueTask DisposeAsync()
    {
        Heal();
        // Finish the members' last writes while all of them run. A write that outlasts the quorum would delay its member's stop.
        await Task.WhenAll(_stores.OfType<KeyValueStore>().Select(static store => store.SnapshotObjectsAsync())).ConfigureAwait(false);
        // Announce a joint shutdown. Otherwise the leader would try until its stop timeout to hand over to members that have already stopped.
        Task[] announcements =
            [.. _stores.Where(static store => store is { IsClosed: false }).Select(static store => store.PrepareStopAsync(TimeSpan.Zero))];
        await Task.WhenAll([.. announcements, .. _stores.OfType<KeyValueStore>().Select(static store => store.DisposeAsync().AsTask())])
            .ConfigureAwait(false);
    }

    private static bool IsLeader(KeyValueStore store) => store.Status is { Role: Role.Leader, Fault: null };

    private static async Task<bool> CanReadAsync(KeyValueStore store, CancellationToken cancellationToken)
    {
        try
        {
            await store.ReadBarrierAsync(cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (RaftKvException error) when (error.Error is RaftKvError.NoLeader or RaftKvError.Timeout)
        {
            return false;
        }
    }

    private static async Task WaitUntilAsync(Func<Task<bool>> condition, CancellationToken cancellationToken)
    {
        long startTimestamp = TimeProvider.System.GetTimestamp();
        while (!await condition().ConfigureAwait(false))
        {
            if (TimeProvider.System.GetElapsedTime(startTimestamp) > TimeSpan.FromMinutes(1))
                throw new TimeoutException("There was no leader for one minute. A quorum of the members must be running and connected.");
            await Task.Delay(TickInterval / 4, TimeProvider.System, cancellationToken).ConfigureAwait(false);
        }
    }

    private bool CanReachQuorum(KeyValueStore store) =>
        2 * _addresses.Keys.Count(other => !_network.IsCut(store.Status.NodeId, other)) > _addresses.Count;

    private int IndexOf(KeyValueStore member) => Array.IndexOf(_stores, member) is >= 0 and var index
        ? index
        : throw new ArgumentException(
            "The store is not a current member of this cluster. After a restart, get the member's new store from Members.", nameof(member));

    private async Task<KeyValueStore> OpenMemberAsync(int index, CancellationToken cancellationToken)
    {
        KeyValueStoreOptions options = new()
        {
            Storage = _directories[index],
            NodeId = new NodeId(index + 1),
            Members = _addresses,
            // With a transport, a sole member would first listen for a cluster that it may have belonged to.
            OpenTransport = _stores.Length == 1 ? null : setup => _network.Open(setup.NodeId, setup.Receiver, setup.Snapshots),
            TickInterval = TickInterval,
            LeaseTimeProvider = _leaseTimeProvider,
            RequestTimeout = _requestTimeout,
        };
        return _stores[index] = await KeyValueStore.OpenAsync(options, cancellationToken).ConfigureAwait(false);
    }
}
