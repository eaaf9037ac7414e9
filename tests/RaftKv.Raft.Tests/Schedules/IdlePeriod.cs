using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Schedules;

/// <summary>Finishes all work and stays idle for a while, so that the group quiesces before the next request.</summary>
internal sealed class IdlePeriod(RandomGroup group)
{
    private const int RoundsMax = 3;

    public void Run()
    {
        for (int tick = 6 + group.Random.Next(20); tick > 0; tick--)
        {
            Finish();
            group.Run("tick");
        }
        int dice = group.Random.Next(100);
        if (group.World.Leader() is { } leader && dice < 50)
            group.Read(leader);
        else if (dice < 70)
            group.Read(group.AnyMember());
        else
            group.Propose(group.AnyMember());
    }

    private void Finish()
    {
        for (int round = 0; round < RoundsMax; round++)
        {
            group.Run("settle");
            foreach (TestMember member in group.World.Members)
            {
                if (member.PendingWrites > 0 && member != group.Stalled)
                    group.Run($"persist {member.Id} count={member.PendingWrites}");
                if (member.PendingLogReads > 0)
                    group.Run($"logread {member.Id}");
                if (member.PendingApplies > 0)
                    group.Run($"apply {member.Id}");
            }
        }
    }
}
