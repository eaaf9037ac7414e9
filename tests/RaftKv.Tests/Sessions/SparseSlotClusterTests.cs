using RaftKv.Commands;
using RaftKv.Housekeeping;
using RaftKv.Machine;
using RaftKv.Raft;
using RaftKv.Testing.World;
using RaftKv.Tests.Damage;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Sessions;

/// <summary>A member that catches up applies in one batch what the others have applied one by one.</summary>
public sealed class SparseSlotClusterTests
{
    private const long Second = 1_000_000;

    private readonly List<StateMachineEventKind> _findings = [];

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Members_that_missed_writes_to_sparse_slots_agree_with_the_others(int absentMembers)
    {
        StoreWorld world = WriteWhileFollowersAreDown(MachineFormat.Newest, absentMembers);

        world.Cluster.Run(30 * Second);

        Assert.Empty(_findings);
        Assert.Equal(2 + (3 * absentMembers), world.Run(LeaderOf(world).PutAsync("k", "v")).Revision);
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public void After_an_upgrade_a_false_alarm_clears_by_the_usual_rules_and_a_true_one_stays(bool alarmsStay, bool sessionsDiffer)
    {
        StoreWorld world = WriteWhileFollowersAreDown(MachineFormat.Ninth, absentMembers: 2, alarmsStay);
        world.Cluster.RunUntil(() => LeaderOf(world).Alarms.Current is [{ Kind: AlarmKind.Corrupt }]);

        foreach (SimulatedNode node in world.Cluster.Nodes)
        {
            if (sessionsDiffer)
                ExpensiveHistoryStory.Change(node, batch => batch.PutBlob(BlobNames.ForSessionBlock(2, 0), [1, (byte)node.Id.Value, 0, 2, 0, 0]));
            ((KeyValueStateMachine)node.Machine!).Checkpoint();
            node.Kill();
            node.Formats = new LogFormatRange(LogFormat.First, node.Formats.Max with { Machine = MachineFormat.Newest });
            node.Start();
            world.Run(world.Store(node).ReadBarrierAsync());
        }
        world.Cluster.RunUntil(() => world.Cluster.Nodes.All(static node => node.Driver!.ActiveFormat.Machine == MachineFormat.Newest));
        Assert.NotEmpty(LeaderOf(world).Alarms.Current);
        world.Cluster.Run(40 * Second);

        Assert.Equal(sessionsDiffer, world.Cluster.Leader!.Driver!.IsStateDisputed);
        Assert.Equal(alarmsStay || sessionsDiffer, LeaderOf(world).Alarms.Current.Count > 0);
        Assert.DoesNotContain(StateMachineEventKind.Diverged, _findings);
    }

    private static KeyValueStore LeaderOf(StoreWorld world) => world.Store(world.Cluster.Leader!);

    // The writes end before the first comparison.
    private StoreWorld WriteWhileFollowersAreDown(int format, int absentMembers, bool alarmsStay = false)
    {
        StoreWorld world = new(seed: 1, options: new KeyValueStoreOptions { AlarmsStay = alarmsStay }, attestationTicks: 50, format: format);
        world.Cluster.OnStateEvent = (_, kind) =>
        {
            if (kind != StateMachineEventKind.Opened)
                _findings.Add(kind);
        };
        KeyValueStore leader = LeaderOf(world);
        foreach (SimulatedNode follower in world.Cluster.Nodes.Where(node => node != world.Cluster.Leader).Take(absentMembers).ToList())
        {
            // Without the checkpoint, the follower would also replay the earlier writes in one batch.
            ((KeyValueStateMachine)follower.Machine!).Checkpoint();
            follower.Kill();
            long session = world.Run(leader.OpenWriteSessionAsync());
            foreach (int slot in (int[])[0, 100, 200])
            {
                world.Run(leader.WriteOnceAsync(Operation.Put("k", "v"), new WriteId(session, slot, 1)));
                world.Cluster.Run(Second / 5);
            }
            follower.Start();
            world.Run(world.Store(follower).ReadBarrierAsync());
        }
        return world;
    }
}
