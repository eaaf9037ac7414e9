using RaftKv.Hosting.Tests.Nodes;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Local;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Hosting.Tests.Ambient;

/// <summary>Disposed nodes, stores and transactions, and their callers' state, can be collected while their owner or a neighbor lives on.</summary>
public sealed class LowerLayerRetentionTests
{
    private static readonly AsyncLocal<object> RequestScope = new();

    [Long]
    [Theory]
    [InlineData("node")]
    [InlineData("group")]
    [InlineData("host")]
    public async Task A_stopped_node_and_its_state_machine_are_collected(string kind)
    {
        await using NodeHost host = await NodeHost.OpenAsync(NewOptions());
        RaftNode neighbor = await host.StartGroupAsync(new GroupId(1), [], new Tally());

        await AssertCollectedAsync(async () =>
        {
            Tally machine = new();
            await using NodeHost? ownHost = kind == "host" ? await NodeHost.OpenAsync(NewOptions()) : null;
            await using RaftNode node =
                await (kind == "node" ? RaftNode.StartAsync(NewOptions(), machine) : (ownHost ?? host).StartGroupAsync(new GroupId(2), [], machine));
            await node.ProposeAsync(Tally.Add(1));
            await node.ReadBarrierAsync();
            await node.WaitForLeadershipAsync();
            return [node, machine, ownHost];
        });

        await neighbor.ProposeAsync(Tally.Add(1));
    }

    [Long]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_local_store_or_only_its_batch_and_snapshot_are_collected(bool closesStore)
    {
        using TemporaryFolder folder = new();
        using LocalStore living = LocalStore.Open(Path.Combine(folder.Path, "living"));

        await AssertCollectedAsync(async () =>
        {
            using LocalStore? closed = closesStore ? LocalStore.Open(Path.Combine(folder.Path, "closed")) : null;
            LocalStore store = closed ?? living;
            LocalBatch batch = new();
            batch.Put("key", "value");
            await store.CommitAsync(batch);
            using LocalSnapshot snapshot = store.OpenSnapshot();
            Assert.Equal(store.Get("key")!.ValueText, snapshot.Get("key")!.ValueText);
            return [closed, snapshot, batch];
        });
    }

    [Long]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_MVCC_store_or_only_its_transactions_and_backup_are_collected(bool closesStore)
    {
        using MvccStore living = MvccStore.Open(new MemoryDirectory(), new MvccOptions());

        await AssertCollectedAsync(() =>
        {
            using MvccStore? closed = closesStore ? MvccStore.Open(new MemoryDirectory(), new MvccOptions()) : null;
            MvccStore store = closed ?? living;
            MvccWriteTransaction write = Write(store);
            store.Checkpoint();
            Assert.True(store.TryGet("key"u8, out _));
            using MvccReadTransaction read = store.BeginRead();
            using StoreBackup backup = store.BeginBackup();
            return Task.FromResult<object?[]>([closed, read, backup, write]);
        });
    }

    private static RaftNodeOptions NewOptions() =>
        new() { Storage = new MemoryDirectory(), RequestTimeout = Until.WaitLimit, LogSegmentBytes = 65536 };

    private static MvccWriteTransaction Write(MvccStore store)
    {
        using MvccWriteTransaction write = store.BeginWrite();
        write.BeginCommand();
        write.Put("key"u8, "value"u8);
        write.Commit(store.Applied);
        return write;
    }

    private static async Task AssertCollectedAsync(Func<Task<object?[]>> use)
    {
        (WeakReference, string)[] finished = await Task.Run(async () =>
        {
            RequestScope.Value = new object();
            return (await use()).OfType<object>().Select(static used => (new WeakReference(used), $"the {used.GetType().Name}"))
                .Append((new WeakReference(RequestScope.Value), "the caller's state")).ToArray();
        });
        foreach ((WeakReference reference, string what) in finished)
            await Garbage.UntilCollectedAsync(reference, what);
    }
}
