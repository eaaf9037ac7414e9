using System.Text;
using RaftKv.Commands;
using RaftKv.Objects;
using RaftKv.Raft;
using RaftKv.Testing.World;
using RaftKv.Tests.Objects;
using RaftKv.Tests.Support;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Tests.Erasure;

/// <summary>Erasures in virtual time. The simulator's random scenarios add the faults, and RaftKv.Hosting.Tests searches real files.</summary>
public sealed class ErasureTests
{
    private const string Marker = "Jane Doe, 12 Elm Street";

    [Fact]
    public void A_reader_and_a_watch_that_began_before_an_erasure_continue_after_it()
    {
        StoreWorld world = World();
        KeyValueStore store = Plant(world);
        world.Run(store.PutAsync("kept", "before"));
        using RangeReader reader = world.Run(store.OpenRangeAsync(KeyRange.All));
        IAsyncEnumerator<WatchBatch> watch = store.WatchAsync(KeyRange.All, new() { FromRevision = reader.Revision + 1 }).GetAsyncEnumerator();
        ValueTask<bool> next = watch.MoveNextAsync();

        Assert.True(Erase(world).IsComplete);

        world.Run(store.PutAsync("kept", "after"));
        Assert.Equal("before", Assert.Single(reader.Read(1024)).ValueText);
        Assert.True(world.Run(next));
        Assert.Equal("after"u8, Assert.Single(watch.Current.Events).Current!.Value.Span);
        Assert.DoesNotContain(world.Cluster.Nodes, Holds);
    }

    [Long]
    [Fact]
    public void A_member_without_disk_space_reports_that_keeps_serving_and_finishes_when_space_is_free()
    {
        StoreWorld world = World();
        KeyValueStore store = Plant(world);
        for (int i = 0; i < 400; i++)
            world.Run(store.PutAsync($"large/{i}", Guid.NewGuid().ToByteArray().Concat(new byte[600]).ToArray()));
        SimulatedNode tight = world.Cluster.Nodes[2];
        tight.Disk.CapacityBytes = tight.Disk.UsedBytes;

        MemberErasure member = Erase(world).Members[2];

        Assert.False(member.IsDone);
        Assert.Contains("keeps trying", member.ToString(), StringComparison.Ordinal);
        Assert.Equal(400, world.Run(world.Store(tight).CountAsync(KeyRange.Prefix("large/"))));
        tight.Disk.CapacityBytes = long.MaxValue;
        world.Cluster.Run(10_000_000);
        Assert.True(world.Run(new ValueTask<ErasureStatus>(store.GetErasureStatusAsync())).IsComplete);
        Assert.False(Holds(tight));
    }

    [Long]
    [Fact]
    public void A_power_failure_at_any_disk_operation_of_an_erasure_loses_nothing_and_the_restart_finishes_it()
    {
        for (int operation = 1; operation < 200; operation++)
        {
            StoreWorld world = World(members: 1);
            world.Run(Plant(world).PutAsync("kept", "value"));
            SimulatedNode node = world.Cluster.Nodes[0];
            long fatal = node.Disk.Operations + operation;
            node.Disk.Faults = change => change.Number == fatal ? Testing.Disk.DiskFault.Crash : Testing.Disk.DiskFault.None;
            Task<ErasureStatus> erasing = world.Store(node).EraseAsync();
            world.Cluster.RunUntil(() => erasing.IsCompleted || !node.IsUp);
            if (node.IsUp)
            {
                Assert.True(operation > 20, "The erasure must have changed the disk.");
                return;
            }

            node.Start();
            KeyValueStore store = world.Store(node);
            world.Cluster.Run(2_000_000);

            ErasureStatus status = world.Run(new ValueTask<ErasureStatus>(store.GetErasureStatusAsync()));
            Assert.Equal("value", world.Run(store.GetAsync("kept"))!.ValueText);
            Assert.True(status.Revision == 0 || (status.IsComplete && !Holds(node)), $"Operation {operation}: {status}");
        }
        Assert.Fail("No erasure ran to its end.");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_retry_after_an_erasure_learns_its_effect_but_not_the_erased_response(bool deletes)
    {
        StoreWorld world = World(members: 1);
        KeyValueStore store = world.Store(world.Cluster.Nodes[0]);
        world.Run(store.PutAsync("customer", Marker));
        WriteId id = new(world.Run(store.OpenWriteSessionAsync()), Slot: 0, Sequence: 1);
        Operation write = Operation.Nested(Transaction.Always(Operation.Get("customer"), Operation.Delete(deletes ? "customer" : "other")));
        world.Run(store.WriteOnceAsync(write, id));

        Erase(world);

        RaftKvException lost = Assert.Throws<RaftKvException>(() => world.Run(store.WriteOnceAsync(write, id)));
        Assert.Equal((RaftKvError.AnswerTooLarge, deletes ? WriteOutcome.Applied : WriteOutcome.NotApplied), (lost.Error, lost.Outcome));
    }

    [Fact]
    public void An_object_that_no_member_runs_is_reported_and_is_erased_once_it_runs()
    {
        StoreWorld world = World(members: 1);
        SimulatedNode node = world.Cluster.Nodes[0];
        using (ReplicatedObject<Bank> bank = world.Store(node).OpenObject<Bank, BankJson>("bank"))
        {
            world.Run(bank.ExecuteAsync(new Transfer("reserve", Marker, 1)));
            world.Run(bank.ExecuteAsync(new Transfer(Marker, "reserve", 1)));
            Task closing = bank.ExecuteAsync(new Close(Marker)).AsTask();
            world.Cluster.RunUntil(() => closing.IsCompleted);
        }

        ErasureStatus first = Erase(world);

        Assert.Equal(["bank"], first.Objects);
        Assert.True(!first.IsComplete && Holds(node));
        using ReplicatedObject<Bank> running = world.Store(node).OpenObject<Bank, BankJson>("bank");
        Assert.True(Erase(world).IsComplete && !Holds(node));
    }

    [Fact]
    public void An_erasure_is_refused_until_all_members_support_it()
    {
        StoreWorld world = World(format: MachineFormat.Sixth);
        Plant(world);

        foreach (SimulatedNode node in world.Cluster.Nodes)
        {
            Assert.Equal(RaftKvError.FormatNotActive, Assert.Throws<RaftKvException>(() => Erase(world)).Error);
            ErasureStatus status = world.Run(new ValueTask<ErasureStatus>(world.Store(world.Cluster.Nodes[0]).GetErasureStatusAsync()));
            Assert.Equal((false, "Nothing was erased yet."), (status.IsComplete, status.ToString()));

            node.Kill();
            node.Formats = new LogFormatRange(LogFormat.First, node.Formats.Max with { Machine = MachineFormat.Newest });
            node.Start();
            world.Run(world.Store(node).ReadBarrierAsync());
        }
        world.Cluster.RunUntil(() => world.Cluster.Nodes.All(static node => node.Requests!.Status.ActiveFormat.Machine == MachineFormat.Newest));

        Assert.True(Erase(world).IsComplete);
        Assert.DoesNotContain(world.Cluster.Nodes, Holds);
    }

    private static StoreWorld World(int members = 3, int format = MachineFormat.Newest) => new(seed: 1, members: members, format: format);

    // The deletion is the newest change, which a compaction alone would keep.
    private static KeyValueStore Plant(StoreWorld world)
    {
        KeyValueStore store = world.Store(world.Cluster.Nodes[0]);
        world.Run(store.PutAsync($"customer/{Marker}", Marker));
        world.Run(store.DeleteAsync(KeyRange.Prefix("customer/")));
        Assert.True(Holds(world.Cluster.Nodes[0]));
        return store;
    }

    private static ErasureStatus Erase(StoreWorld world) => world.Run(new ValueTask<ErasureStatus>(world.Store(world.Cluster.Nodes[0]).EraseAsync()));

    private static bool Holds(SimulatedNode node) =>
        node.Disk.Files().Any(file => node.Disk.ReadFile(file).AsSpan().IndexOf(Encoding.UTF8.GetBytes(Marker)) >= 0);
}
