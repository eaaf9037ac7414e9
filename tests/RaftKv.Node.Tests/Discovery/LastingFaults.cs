using RaftKv.Raft.Membership;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.Discovery;

/// <summary>Faults that continue while a write must succeed. Each begins with a healthy cluster that has all its voters.</summary>
internal sealed class LastingFaults(PeersWorld world)
{
    // ReplaceVoterAfter, and time to notice the fault and to change the members.
    private const int ReplaceMillis = 20_000;

    // Just less than the time after which a member is proven.
    private const int LifeMillisMax = 170_000;

    private Configuration Members => world.Cluster.Leader!.Driver!.Status.Configuration;

    /// <summary>A follower's disk hangs beside a learner. Later, as many other voters crash as the cluster should tolerate.</summary>
    public void HangDisk()
    {
        if (world.Running.Count == world.Voters)
            world.Start(null, world.FreeAddress());
        world.UntilAllAreReady();
        SimulatedReplica hung = Voters().First(replica => replica.Node != world.Cluster.Leader);
        world.Note($"the disk of {hung.Node.Id} hangs");
        hung.Node.Conditions.DiskHangs = true;
        world.Run(ReplaceMillis);

        SimulatedNode[] crashed = Crash([.. Voters().Where(replica => replica != hung).Take(world.Voters / 2)]);
        world.UntilWritten(world.Running.First(replica => replica != hung), "a write succeeds although a disk hangs and other voters have crashed");
        hung.Node.EndHang();
        Start(crashed);
    }

    /// <summary>A quorum's worth of pods that the policy prefers as voters run for a while, and crash together, once or twice.</summary>
    public void CrashLoop()
    {
        SimulatedNode[] pods = [.. Enumerable.Range(0, (world.Voters / 2) + 1).Select(_ => world.Cluster.AddNode())];
        Array.ForEach(pods, static pod => pod.Kill());
        world.Preferred.UnionWith(pods.Select(static pod => pod.Id));
        for (int lives = 1 + world.Random.Next(2); lives > 0; lives--)
        {
            SimulatedReplica[] running = Start(pods);
            world.Run(world.Random.Next(world.Random.Chance(0.05) ? LifeMillisMax : 20_000));
            Crash(running);
            world.UntilWritten(world.Running[0], "a write succeeds although pods keep crashing");
            world.Run(world.Random.Next(5000));
        }

        Start(pods);
    }

    private SimulatedReplica[] Voters()
    {
        world.RunUntil(() => world.Cluster.Leader is not null && !Members.IsJoint, "a leader has settled the voters");
        return [.. world.Running.Where(replica => Members.IsVoter(replica.Node.Id)).OrderBy(_ => world.Random.NextUInt64())];
    }

    private SimulatedNode[] Crash(SimulatedReplica[] replicas)
    {
        Array.ForEach(replicas, world.Crash);
        return [.. replicas.Select(static replica => replica.Node)];
    }

    private SimulatedReplica[] Start(SimulatedNode[] volumes) => [.. volumes.Select(volume => world.Start(volume, world.FreeAddress()))];
}
