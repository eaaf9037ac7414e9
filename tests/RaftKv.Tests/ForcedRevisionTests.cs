using System.Net;
using System.Net.Sockets;
using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Testing.Disk;
using RaftKv.Transactions;

namespace RaftKv.Tests;

/// <summary>A forced new cluster keeps every write of the survivor, and never issues a revision of a lost write again.</summary>
public sealed class ForcedRevisionTests
{
    private const int Updates = 5;
    private const long SurvivorRevision = 2 + Updates;

    [Fact]
    public async Task Fencing_tokens_of_a_lagging_survivor_exceed_those_that_it_never_received()
    {
        SimulatedDisk survivor = await WriteSurvivorAsync();
        long lostToken = 0;
        await using (KeyValueStore old = await OpenAsync(Copy(survivor), "old"))
        {
            for (int i = 0; i < 5; i++)
                lostToken = await TakeTokenAsync(old);
        }

        StoreRecovery.ForceNewCluster(survivor.Root, "new");

        await using KeyValueStore forced = await OpenAsync(survivor, "new");
        Assert.InRange(await TakeTokenAsync(forced), lostToken + 1, long.MaxValue);
        await Assert.ThrowsAsync<CompactedException>(async () => await forced.GetAsync("counter", new ReadOptions { Revision = lostToken }));
    }

    [Long, Slow]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_crash_at_any_step_keeps_the_conditional_writes_and_raises_the_revision_of_the_new_cluster_only(bool repeatsCall)
    {
        SimulatedDisk survivor = await WriteSurvivorAsync();
        bool isDone = false;
        for (int fatal = 1; !isDone; fatal++)
        {
            SimulatedDisk disk = Copy(survivor, fatal);
            long fatalNumber = disk.Operations + fatal;
            disk.Faults = operation => operation.Number == fatalNumber ? DiskFault.Crash : DiskFault.None;
            isDone = Record.Exception(() => StoreRecovery.ForceNewCluster(disk.Root, "new")) is null;
            Assert.True(isDone || disk.IsOff);
            disk.Faults = null;
            disk.Crash();
            bool hasMoved = disk.ReadFile("identity").AsSpan().IndexOf("new"u8) >= 0 && !disk.Root.Exists("identity.next");
            if (repeatsCall && !hasMoved)
                StoreRecovery.ForceNewCluster(disk.Root, "new");
            bool isNew = repeatsCall || hasMoved || disk.Root.Exists("identity.next");

            await using KeyValueStore store = await OpenAsync(disk, isNew ? "new" : "old");

            KeyValue counter = (await store.GetAsync("counter"))!;
            Assert.Equal(($"{Updates}", SurvivorRevision), (counter.ValueText, counter.ModRevision));
            Assert.Equal(isNew, store.Status.Revision >= SurvivorRevision + StoreRecovery.RevisionBump);
        }
    }

    [Fact]
    public async Task A_power_failure_during_the_repetition_of_a_failed_call_never_leaves_a_raised_revision_in_the_old_cluster()
    {
        SimulatedDisk disk = await WriteSurvivorAsync();
        // The first call ends after it has renamed identity.next, and before that name is durable.
        bool isRenamed = false;
        disk.Faults = operation => (isRenamed |= operation.Kind == DiskOperationKind.Rename) && operation.Kind == DiskOperationKind.FlushDirectory
            ? DiskFault.Fail
            : DiskFault.None;
        Assert.Throws<RaftKvException>(() => StoreRecovery.ForceNewCluster(disk.Root, "new"));
        disk.Kill();
        Assert.True(disk.Root.Exists("identity.next"));
        // The second call loses its power when it is about to replace the identity.
        disk.Faults = static operation => operation.Kind == DiskOperationKind.Rename ? DiskFault.Crash : DiskFault.None;
        Assert.Throws<RaftKvException>(() => StoreRecovery.ForceNewCluster(disk.Root, "new"));

        await using KeyValueStore store = await OpenAsync(disk.CopyWithOnlyFlushedData(), "new");

        Assert.InRange(store.Status.Revision, SurvivorRevision + StoreRecovery.RevisionBump, long.MaxValue);
    }

    [Fact]
    public async Task A_member_that_has_started_after_an_unflushed_move_is_not_forced_again_by_a_power_failure()
    {
        SimulatedDisk disk = await WriteSurvivorAsync();
        // The second rename replaces the identity.
        int renameCount = 0;
        disk.Faults = operation =>
        {
            renameCount += operation.Kind == DiskOperationKind.Rename ? 1 : 0;
            return renameCount == 2 && operation.Kind == DiskOperationKind.FlushDirectory ? DiskFault.Fail : DiskFault.None;
        };
        Assert.Throws<RaftKvException>(() => StoreRecovery.ForceNewCluster(disk.Root, "new"));
        disk.Faults = null;
        disk.Kill();
        Assert.False(disk.Root.Exists("identity.next"));

        await using KeyValueStore store = await OpenAsync(disk, "new");

        Assert.False(disk.CopyWithOnlyFlushedData().Root.Exists("identity.next"));
    }

    [Long]
    [Fact]
    public async Task A_member_that_joins_the_new_cluster_gets_the_raised_revision()
    {
        using TemporaryFolder folder = new();
        SimulatedDisk survivor = await WriteSurvivorAsync();
        StoreRecovery.ForceNewCluster(survivor.Root, "new");
        using Socket first = Bind(), second = Bind();
        EndPoint address = first.LocalEndPoint!;
        await using KeyValueStore forced = await KeyValueStore.OpenAsync(
            new() { Storage = survivor.Root, ClusterId = "new", ListenSocket = first, RequestTimeout = OneMember.RequestTime });
        await forced.Members.MoveAsync(new NodeId(1), address);

        await using KeyValueStore joined = await KeyValueStore.OpenAsync(new()
        {
            DataDirectory = folder.Path, ClusterId = "new", NodeId = new NodeId(2), ListenSocket = second, JoinThrough = address,
            RequestTimeout = OneMember.RequestTime,
        });

        await Until.True(() => joined.Status.IsReady, "the second member has joined");
        Assert.Equal(SurvivorRevision + StoreRecovery.RevisionBump, (await joined.RangeAsync(KeyRange.All)).Revision);
    }

    private static Socket Bind()
    {
        Socket socket = new(
            AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        return socket;
    }

    private static async Task<long> TakeTokenAsync(KeyValueStore store)
    {
        await using LockHandle handle = await store.Locks.AcquireAsync("lock");
        return handle.FencingToken;
    }

    // The writes are only in the log, and each depends on the revision of the one before.
    private static async Task<SimulatedDisk> WriteSurvivorAsync()
    {
        SimulatedDisk disk = new(new SplittableRandom(1));
        await using KeyValueStore store = await OpenAsync(disk, "old");
        long revision = (await store.PutAsync("counter", "0")).Revision;
        for (int i = 1; i <= Updates; i++)
        {
            revision = (await store.TransactAsync(
                Transaction.When(Compare.ModRevision("counter").Equal(revision)).Then(Operation.Put("counter", $"{i}")))).Revision;
        }
        return disk.CopyWithOnlyFlushedData();
    }

    private static SimulatedDisk Copy(SimulatedDisk disk, int seed = 1)
    {
        SimulatedDisk copy = new(new SplittableRandom((ulong)seed));
        foreach (string path in disk.Files())
            copy.WriteFile(path, disk.ReadFile(path));
        return copy;
    }

    private static Task<KeyValueStore> OpenAsync(SimulatedDisk disk, string cluster) => KeyValueStore.OpenAsync(
        new() { Storage = disk.Root, ClusterId = cluster, LogSegmentBytes = 64 * 1024, RequestTimeout = OneMember.RequestTime });
}
