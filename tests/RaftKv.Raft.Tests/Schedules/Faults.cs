using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Raft.Tests.Harness;
using RaftKv.Raft.Tests.Traces;

namespace RaftKv.Raft.Tests.Schedules;

/// <summary>Injects crashes, restarts, disk losses and network partitions.</summary>
internal sealed class Faults(RandomGroup group)
{
    public int WipeCount { get; private set; }

    public void CrashOrRestart(TestMember member)
    {
        if (group.Options.Wipes && member.IsUp && group.Random.Chance(0.7))
            TryWipe(member);
        if (!group.Options.Crashes)
            return;
        group.Run(member.IsUp ? $"crash {member.Id}" : $"restart {member.Id}");
        if (!member.IsUp && group.Random.Chance(0.5))
            ReportGone(member.Id);
    }

    /// <summary>Some members get evidence that a member's process is gone, whether it is or not.</summary>
    public void ReportGone(NodeId gone)
    {
        foreach (TestMember member in group.World.Members.Where(member => member.Id != gone && group.Random.Chance(0.6)).ToArray())
            group.Run($"gone {member.Id} {gone}");
    }

    public void CutOrHeal()
    {
        if (!group.Options.Partitions)
            return;
        if (group.Random.Chance(0.3))
        {
            group.Run("mend");
            return;
        }
        NodeId victim = group.AnyNode();
        string others = string.Join(',', group.World.Members.Select(member => member.Id).Where(id => id != victim));
        if (others.Length == 0)
            return;
        if (group.Random.Chance(0.7))
            group.Run($"cut {victim} {others}");
        if (group.Random.Chance(0.7))
            group.Run($"cut {others} {victim}");
    }

    /// <summary>Partitions the given members from all others, and removes any earlier partition.</summary>
    public void Part(IEnumerable<NodeId> side)
    {
        if (group.World.Cut.Count > 0)
            group.Run("mend");
        string ids = string.Join(',', side);
        if (ids.Length > 0)
            group.Run($"cut {ids}");
    }

    /// <summary>Blocks the leader's messages to one member, until that member campaigns.</summary>
    public void Deafen(TestMember leader)
    {
        TestMember deaf = group.AnyMember();
        if (deaf == leader || !deaf.IsUp)
            return;
        group.Run($"cut {leader.Id} {deaf.Id}");
        for (int tick = 0; tick < 20 && deaf.Core.Role == Role.Follower; tick++)
        {
            group.PassTime(1);
            group.Run($"deliver from={leader.Id} kind={MessageKind.Heartbeat}");
        }
        if (group.Random.Chance(0.5))
            group.Run("mend");
    }

    /// <summary>
    /// Whether a member's disk may be wiped. Every configuration that is or may again be in effect must record the disk's identity, or the loss could
    /// not be detected. Each must also keep a quorum without the member.
    /// </summary>
    public static bool CanLoseDisk(RaftTraceWorld world, TestMember member)
    {
        long incarnation = world.IncarnationOf(member.Id);
        Configuration[] affected = [.. world.Members.SelectMany(PossibleConfigurations).Where(known => known.IsMember(member.Id))];
        return incarnation != 0 && affected.Length > 0 && Array.TrueForAll(affected, known =>
            known.IncarnationOf(member.Id) == incarnation && known.Witnesses.IsEmpty
            && world.HasIntactQuorum(known, other => other != member && other.HasConfiguration));
    }

    // A crash or a truncation can restore any configuration since the last entry that is both committed and durable.
    private static IEnumerable<Configuration> PossibleConfigurations(TestMember member)
    {
        RaftStatus status = member.Core.Status;
        for (LogIndex index = LogIndex.Min(status.Commit, status.Durable); index <= status.Last.Index; index = index.Next)
            yield return member.Core.ConfigurationAt(index);
    }

    private void TryWipe(TestMember member)
    {
        if (!CanLoseDisk(group.World, member))
            return;
        group.Run($"crash {member.Id}");

        // Once the members have changed, an empty disk must not start from the initial configuration.
        group.Run(group.Options.Changes ? $"wipe {member.Id} waits" : $"wipe {member.Id}");
        if (group.Options.Changes && group.Random.Chance(0.5))
            group.Run($"restart {member.Id}");
        WipeCount++;
    }
}
