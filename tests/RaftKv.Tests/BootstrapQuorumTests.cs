using System.Net;
using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Testing.Network;

namespace RaftKv.Tests;

/// <summary>Source: docs/internals/members.md, mixed versions: a new cluster has everything with a majority of its founders.</summary>
public sealed class BootstrapQuorumTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Long]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Two_of_three_initial_members_can_use_locks_and_remove_the_third(bool isInMemory)
    {
        using TemporaryFolder folder = new();
        MemoryNetwork? network = isInMemory ? new MemoryNetwork() : null;
        Dictionary<NodeId, EndPoint> members = [];
        foreach (IPEndPoint address in FreePorts.Pick(3))
            members.Add(new NodeId(members.Count + 1), address);
        await using KeyValueStore first = await OpenAsync(1);
        await using KeyValueStore second = await OpenAsync(2);

        await using (LockHandle held = await first.Locks.AcquireAsync("invoices", Coordination.LockTests.TenMinutes, Token))
            Assert.Null(await second.Locks.TryAcquireAsync("invoices", cancellationToken: Token));

        // Over a transport of one's own only the leader takes changes.
        KeyValueStore leader = await first.WaitForLeaderAsync(Token) == new NodeId(1) ? first : second;
        await leader.Members.RemoveAsync(new NodeId(3), Token);
        await Until.True(() => first.Members.List().Count == 2, "the third is gone");

        Task<KeyValueStore> OpenAsync(int number) => KeyValueStore.OpenAsync(
            new KeyValueStoreOptions
            {
                DataDirectory = Path.Combine(folder.Path, $"{number}"),
                NodeId = new NodeId(number),
                Members = members,
                // Keeps leadership from moving between the look-up of the leader and the removal.
                ElectionDelayTicks = number == 1 ? 0 : 5000,
                Listen = network is null ? (IPEndPoint)members[new NodeId(number)] : null,
                OpenTransport = network is null ? null : setup => network.Open(setup.NodeId, setup.Receiver, setup.Snapshots),
                RequestTimeout = OneMember.RequestTime,
                StopTimeout = TimeSpan.FromSeconds(0.2),
            },
            Token);
    }
}
