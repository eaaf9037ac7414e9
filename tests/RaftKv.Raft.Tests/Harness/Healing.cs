using RaftKv.Raft.Membership;
using RaftKv.Raft.Tests.Schedules;
using RaftKv.Raft.Tests.Traces;

namespace RaftKv.Raft.Tests.Harness;

/// <summary>Ends all faults, and then requires a leader to be elected and a new command to reach every member within a bounded time.</summary>
internal sealed class Healing(RaftTraceWorld world)
{
    private const int TicksMax = 300;
    private const int DeliveriesMax = 100_000;

    private int _proposals;

    public void Run()
    {
        world.Cut.Clear();
        world.SlowDisks.Clear();
        world.SlowMachines = false;
        foreach (TestMember member in world.Members.Where(member => !member.IsUp))
            world.Restart(member);
        LogPosition goal = default;
        for (int tick = 0; tick < TicksMax; tick++)
        {
            foreach (TestMember member in world.Members)
                world.Tick(member);
            QuiesceGroup();
            if (world.Leader() is not { } leader)
                continue;
            if (goal == default || !leader.Core.Protocol.Log.Contains(goal))
                goal = Propose(leader);
            if (goal != default && HasReached(leader.Core.Protocol.Configuration, goal))
                return;
        }
        if (!HasQuorum())
            return;

        IEnumerable<string> states = world.Members.Select(member => member.Core.Status)
            .Select(status => $"\n{TracePrinter.Status(status)} {status.Configuration}");
        throw new ClaimViolatedException($"progress after healing within {TicksMax} ticks", string.Concat(states));
    }

    // With disk identities, a change can leave the group without a quorum. It may need a disk whose loss was not detected yet. It may also need the
    // vote of a member that was promoted before it caught up, and so has not received the configuration that admits its disk.
    private bool HasQuorum()
    {
        TestMember newest = world.Members.MaxBy(member => member.Core.Protocol.Log.LastPosition)!;
        return world.IncarnationOf(newest.Id) == 0
            || world.HasIntactQuorum(newest.Core.Protocol.Configuration, voter => KnowsItsAdmission(voter) || world.Leader() is not null);
    }

    private bool KnowsItsAdmission(TestMember voter) =>
        voter.HasConfiguration && voter.Core.Protocol.Configuration.Admits(voter.Id, world.IncarnationOf(voter.Id));

    private LogPosition Propose(TestMember leader)
    {
        ProposeResult result = world.Propose(leader, [$"healed{++_proposals}"]);
        world.Work();
        QuiesceGroup();
        return result.Status == ProposeStatus.Appended ? result.Position : default;
    }

    private bool HasReached(Configuration configuration, LogPosition goal) =>
        Array.TrueForAll(configuration.Members(), id => world[id].Core.Status.Applied >= goal.Index);

    private void QuiesceGroup()
    {
        world.Work();
        int deliveries = 0;
        bool moved = true;
        while (moved)
        {
            moved = false;
            while (world.InFlight.Count > 0 && deliveries++ < DeliveriesMax)
                world.Deliver(world.InFlight[0]);
            foreach (TestMember member in world.Members.Where(member => member.HasSnapshotOrder))
            {
                moved = deliveries < DeliveriesMax;
                world.Fetch(member);
                world.Work();
            }
        }
        if (deliveries >= DeliveriesMax)
            throw new ClaimViolatedException("a group without faults comes to rest");
    }
}
