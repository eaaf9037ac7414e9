using System.Net;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;
using RaftKv.Storage.Disk;

namespace RaftKv.Client.Tests;

/// <summary>Holders whose member has a hanging disk, on real sockets. That member renews leases, but never sees a deletion.</summary>
public sealed class LaggingHolderTests
{
    private static readonly LockOptions Options = new() { TimeToLive = TimeSpan.FromSeconds(6) };

    [Slow]
    [Theory, Long, InlineData(false), InlineData(true)]
    public async Task Holders_keep_their_holds_until_their_keys_are_deleted(bool usesClient)
    {
        using TemporaryFolder folder = new();
        using ManualResetEventSlim hangs = new(), goOn = new();
        Dictionary<NodeId, EndPoint> members = FreePorts.Pick(3).Index().ToDictionary(one => new NodeId(one.Index + 1), one => (EndPoint)one.Item);
        using HangingDirectory disk = new(OsDirectory.Open(folder.Path), hangs, goOn) { IsRecursive = true };
        await using KeyValueStore first = await KeyValueStore.OpenAsync(OptionsOf(1, new MemoryDirectory()));
        await using KeyValueStore second = await KeyValueStore.OpenAsync(OptionsOf(2, new MemoryDirectory()));
        await first.PutAsync("one of these two leads", "");
        await using BlockableServer lagging = await BlockableServer.StartAsync(OptionsOf(3, disk));
        await using RaftKvClient client = TestClient.Connect(lagging.Url);
        IKeyValueStore store = usesClient ? client : lagging.Store;
        await store.Queues.EnqueueAsync("queue", default);
        await using IAsyncEnumerator<Leadership> turns = store.Elections.LeadAsync("election", default, Options).GetAsyncEnumerator();
        await turns.MoveNextAsync();
        await using ServiceRegistration registration = await store.Services.RegisterAsync("service", default(ReadOnlyMemory<byte>), Options);
        Hold[] holds =
        [
            await store.Locks.AcquireAsync("lock", Options), await store.Semaphores.AcquireAsync("semaphore", 2, Options), turns.Current,
            (await store.Queues.TakeAsync("queue", Options))!,
        ];
        KeyValue[] keys = [.. (await first.RangeAsync(KeyRange.All)).Items.Where(static pair => pair.Lease != 0)];
        Assert.Equal(holds.Length + 1, keys.Length);
        try
        {
            disk.Hang = true;
            await first.PutAsync("hangs", "");
            await Until.True(() => hangs.IsSet, "the disk hangs");
            foreach (KeyValue key in keys)
            {
                await first.PutAsync("other", "", new PutOptions { Lease = key.Lease });
                await first.DeleteAsync(KeyRange.Single("other"));
            }
            (KeyValueStore leader, KeyValueStore successor) = first.Status.Role == Role.Leader ? (first, second) : (second, first);
            await leader.TransferLeadershipAsync(successor.Status.NodeId);
            await UntilTimeToLiveHasPassedAsync();
            Assert.All(holds, static hold => Assert.True(hold.IsHeld));

            foreach (KeyValue key in keys)
                await first.DeleteAsync(KeyRange.Single(key.Key));
            await UntilTimeToLiveHasPassedAsync();

            Assert.All(holds, static hold => Assert.True(hold is { IsHeld: false, Lost.IsCancellationRequested: true }));
            foreach (KeyValue key in keys)
                await UntilEndedAsync(key.Lease);
        }
        finally
        {
            goOn.Set();
        }

        KeyValueStoreOptions OptionsOf(int id, IStorageDirectory storage) => new()
        {
            Storage = storage,
            NodeId = new NodeId(id),
            Listen = (IPEndPoint)members[new NodeId(id)],
            Members = members,
            RequestTimeout = Until.WaitLimit,
        };

        async Task UntilTimeToLiveHasPassedAsync() => await UntilEndedAsync((await first.Leases.GrantAsync(Options.TimeToLive)).Id);

        Task UntilEndedAsync(long lease) => Until.True(async () => await first.Leases.GetAsync(lease) is null, "the lease has ended");
    }
}
