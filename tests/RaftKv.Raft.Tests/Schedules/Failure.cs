using RaftKv.Raft.Tests.Harness;
using RaftKv.Raft.Tests.Traces;

namespace RaftKv.Raft.Tests.Schedules;

/// <summary>How a list of commands fails.</summary>
/// <param name="Claim">The fixed text of the violated invariant.</param>
/// <param name="Command">The index of the command that violates it.</param>
internal sealed record Failure(string Claim, int Command)
{
    /// <summary>Runs commands on a new group. Returns null if no invariant is violated.</summary>
    public static Failure? Of(IReadOnlyList<string> commands)
    {
        RaftTraceWorld world = new(new TraceOutput(isOff: true));
        for (int i = 0; i < commands.Count; i++)
        {
            try
            {
                if (IsUnfair(world, new TraceArguments(commands[i])))
                    return null;
                TraceRunner.Run(world, commands[i]);
            }
            catch (Exception broken)
            {
                return new Failure(ClaimOf(broken), i);
            }
        }
        return null;
    }

    // Whether a command breaks the test's assumptions: it wipes a disk whose identity is not known yet, or names a member that does not exist. Such a
    // failure is not the bug being shrunk.
    private static bool IsUnfair(RaftTraceWorld world, TraceArguments command) => command.Name switch
    {
        "wipe" => !Faults.CanLoseDisk(world, world[command.Node(0)]),
        "change" => command.Plain.Skip(1).Any(word => world.Find(ChangeText.Parse(word).Node) is null),
        _ => false,
    };

    public static string ClaimOf(Exception broken) =>
        broken is ClaimViolatedException violated ? violated.Claim : broken.GetType().Name;
}
