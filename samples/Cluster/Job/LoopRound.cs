using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Samples.Cluster.Job;

/// <summary>The faults of one round, which the seed determines.</summary>
internal sealed class LoopRound
{
    private LoopRound(string name, Member[] killed, Member[] paused, int before, int during) =>
        (Name, Killed, Paused, WritesBefore, WritesDuring) = (name, killed, paused, before, during);

    /// <summary>A short description.</summary>
    public string Name { get; }

    /// <summary>The members that get SIGKILL. A member that is also in <c>Paused</c> is paused first.</summary>
    public Member[] Killed { get; }

    /// <summary>The members that get SIGSTOP.</summary>
    public Member[] Paused { get; }

    /// <summary>Whether the unaffected members form a quorum.</summary>
    public bool MajorityStays(int members) => Killed.Union(Paused).Count() <= (members - 1) / 2;

    /// <summary>The number of acknowledged puts to wait for before the faults.</summary>
    public int WritesBefore { get; }

    /// <summary>The number of acknowledged puts to wait for during the faults, if a quorum remains.</summary>
    public int WritesDuring { get; }

    /// <summary>Generates a random round.</summary>
    public static LoopRound Draw(SplittableRandom random, IReadOnlyList<Member> members)
    {
        Member first = members[random.Next(members.Count)];
        Member second = members[(first.Id + random.Next(members.Count - 1)) % members.Count];
        int before = 1 + random.Next(150);
        int during = 1 + random.Next(100);
        return random.Next(10) switch
        {
            < 4 => new LoopRound($"kill -9 node {first.Id}", [first], [], before, during),
            < 7 => new LoopRound($"SIGSTOP node {first.Id}, SIGCONT", [], [first], before, during),
            < 8 => new LoopRound($"SIGSTOP node {first.Id}, kill -9 it", [first], [first], before, during),
            < 9 => new LoopRound($"SIGSTOP node {first.Id}, kill -9 node {second.Id}", [second], [first], before, during),
            _ => new LoopRound("kill -9 all nodes", [.. members], [], before, during),
        };
    }
}
