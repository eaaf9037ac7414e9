using RaftKv.Raft.Tests.Harness;
using RaftKv.Raft.Tests.Traces;

namespace RaftKv.Raft.Tests.Schedules;

/// <summary>
/// A group driven only by randomly generated trace commands. The commands are recorded, so that they replay the schedule without randomness.
/// </summary>
internal sealed class RandomGroup
{
    private const int SpareMembers = 2;

    private readonly List<string> _commands = [];

    public RandomGroup(ulong seed)
    {
        Random = new SplittableRandom(seed);
        Options = ScheduleOptions.Draw(Random.Fork("options"));
        Run(Options.ToCommand(seed));
        for (int spare = 1; Options.Changes && spare <= SpareMembers; spare++)
            Run($"add {Options.Members + spare}");
        if (Options is not { Wipes: true, Changes: true })
            return;

        // No disk may be lost before every initial member knows the disk identities, and a member that is removed first would never learn them.
        Run("heal");
        foreach (TestMember member in World.Members.Where(_ => Options.SlowDisks))
            Run($"slow {member.Id}");
    }

    public SplittableRandom Random { get; }

    public ScheduleOptions Options { get; }

    public RaftTraceWorld World { get; } = new(new TraceOutput(isOff: true));

    public IReadOnlyList<string> Commands => _commands;

    /// <summary>The member whose disk is stalled, or null.</summary>
    public TestMember? Stalled { get; set; }

    public void Run(string command)
    {
        _commands.Add(command);
        TraceRunner.Run(World, command);
    }

    public TestMember AnyMember() => World.Members[Random.Next(World.Members.Count)];

    public NodeId AnyNode() => AnyMember().Id;

    /// <summary>Advances every member by a number of ticks.</summary>
    public void PassTime(int ticks) => Run(ticks == 1 ? "tick" : $"tick count={ticks}");

    /// <summary>Advances the members' clocks until a member campaigns. Leases do not allow such clock skew.</summary>
    public void TimeOut(IEnumerable<TestMember> members)
    {
        const int ElectionTicks = 10;
        foreach (TestMember member in members)
        {
            if (member.IsUp && !Options.LeaseReads)
                Run($"tick {member.Id} count={ElectionTicks + Random.Next(ElectionTicks)}");
        }
    }

    /// <summary>Proposes one to three unique commands.</summary>
    public void Propose(TestMember member)
    {
        if (!member.IsUp)
            return;
        int first = _commands.Count;
        string[] words = new string[1 + Random.Next(3)];
        for (int i = 0; i < words.Length; i++)
            words[i] = $"c{first}{(char)('a' + i)}";
        Run($"propose {member.Id} {string.Join(' ', words)}");
    }

    public void Read(TestMember member)
    {
        if (member.IsUp)
            Run($"read {member.Id}");
    }
}
