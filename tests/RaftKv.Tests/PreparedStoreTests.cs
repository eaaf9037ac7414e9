using System.Collections.Concurrent;
using System.Net;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Tests.Support;

namespace RaftKv.Tests;

/// <summary>Stores that are handed out before they are open, and what else options can set.</summary>
public sealed class PreparedStoreTests
{
    [Fact]
    public async Task Calls_fail_with_Stopped_if_a_store_is_closed_before_it_opens()
    {
        using TemporaryFolder folder = new();
        KeyValueStore store = KeyValueStore.Prepare(new KeyValueStoreOptions { DataDirectory = folder.Path, RequestTimeout = OneMember.RequestTime });
        Task<PutResult> waiting = store.PutAsync("k", "v").AsTask();

        await store.DisposeAsync();

        Assert.Equal(RaftKvError.Stopped, (await Assert.ThrowsAsync<RaftKvException>(() => waiting)).Error);
        Assert.Equal(RaftKvError.Stopped, (await Assert.ThrowsAsync<RaftKvException>(() => store.StartAsync())).Error);
        await store.Completion;
    }

    [Fact]
    public async Task A_failed_start_can_be_retried()
    {
        using TemporaryFolder folder = new();
        KeyValueStoreOptions options = new() { DataDirectory = folder.Path, RequestTimeout = OneMember.RequestTime };
        await using KeyValueStore second = KeyValueStore.Prepare(options);
        await using (KeyValueStore first = await KeyValueStore.OpenAsync(options))
        {
            await first.PutAsync("k", "v");
            Assert.Equal(RaftKvError.DirectoryLocked, (await Assert.ThrowsAsync<RaftKvException>(() => second.StartAsync())).Error);
            Assert.Throws<RaftKvException>(() => second.Hash());
        }

        await second.StartAsync();
        await second.StartAsync();

        Assert.Equal("v", (await second.GetAsync("k"))?.ValueText);
        Assert.Equal(new NodeId(1), Assert.Single(second.Members.List()).NodeId);
    }

    [Fact]
    public async Task A_small_store_uses_little_disk_space()
    {
        using TemporaryFolder folder = new();
        await using KeyValueStore store = await KeyValueStore.OpenAsync(
            new KeyValueStoreOptions { DataDirectory = folder.Path, LogSegmentBytes = 64 * 1024, RequestTimeout = OneMember.RequestTime });
        await store.PutAsync("k", "v");

        Assert.InRange(new DirectoryInfo(folder.Path).EnumerateFiles("*", SearchOption.AllDirectories).Sum(file => file.Length), 1, 1024 * 1024);
    }

    [Fact]
    public async Task A_store_works_over_a_separately_started_node()
    {
        using TemporaryFolder folder = new();
        KeyValueStoreOptions options = new() { RequestTimeout = OneMember.RequestTime };
        KeyValueStateMachine? machine = null;
        RaftNode node = await RaftNode.StartAsync(
            new RaftNodeOptions { DataDirectory = folder.Path, RequestTimeout = OneMember.RequestTime },
            directory => machine = KeyValueStateMachine.Open(directory, options));
        await using KeyValueStore store = KeyValueStore.Over(node, machine!, options);

        await store.PutAsync("k", "v");

        Assert.Equal("v", (await store.GetAsync("k"))?.ValueText);
    }

    [Fact]
    public void Members_are_parsed_from_one_string()
    {
        Assert.Equal(
            new Dictionary<NodeId, EndPoint>
            {
                [new NodeId(1)] = new DnsEndPoint("db1.example", 7001), [new NodeId(20)] = IPEndPoint.Parse("[::1]:7002"),
            },
            MemberEndPoint.ParseMembers(" 1=db1.example:7001; 20 = [::1]:7002,"));
        Assert.Empty(MemberEndPoint.ParseMembers(""));
        foreach (string wrong in new[] { "1", "one=a:1", "0=a:1", "1=a", "1=a:1,1=b:1" })
            Assert.Throws<FormatException>(() => MemberEndPoint.ParseMembers(wrong));
    }

    [Fact]
    public async Task A_membership_change_is_visible_as_soon_as_its_call_returns()
    {
        using TemporaryFolder folder = new();
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = folder.Path, Listen = new IPEndPoint(IPAddress.Loopback, 0), RequestTimeout = OneMember.RequestTime,
        });
        await store.WaitForLeaderAsync();
        EndPoint address = new DnsEndPoint("elsewhere.example", 7001);

        await store.Members.MoveAsync(new NodeId(1), address);

        Assert.Equal(address, Assert.Single(store.Members.List()).Address);
    }

    [Long]
    [Fact(Timeout = 900_000)]
    public async Task Members_can_communicate_over_a_custom_transport()
    {
        using TemporaryFolder folder = new();
        ConcurrentDictionary<NodeId, TransportSetup> network = [];
        KeyValueStore[] stores = new KeyValueStore[3];
        for (int i = 0; i < stores.Length; i++)
        {
            stores[i] = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
            {
                DataDirectory = Path.Combine(folder.Path, $"{i}"),
                NodeId = new NodeId(i + 1),
                Members = MemberEndPoint.ParseMembers("1=one:1,2=two:1,3=three:1"),
                OpenTransport = MemoryTransport.Over(network),
                LogSegmentBytes = 64 * 1024,
                RequestTimeout = OneMember.RequestTime,
            });
        }

        await stores[0].PutAsync("k", "v");

        Assert.Equal("v", (await stores[2].GetAsync("k"))?.ValueText);
        await Task.WhenAll(stores.Select(store => store.DisposeAsync().AsTask()));
    }
}
