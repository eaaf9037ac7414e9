using RaftKv.Raft.Tests.Traces;

namespace RaftKv.Raft.Tests.Schedules;

/// <summary>Turns a failing schedule into a short trace file that can be added to the Traces folder unchanged.</summary>
internal static class ShrunkTrace
{
    private const long CommandsMax = 5_000_000;
    private static readonly TimeSpan TimeMax = TimeSpan.FromSeconds(30);

    /// <summary>Returns the shortest list of commands found that violates the same invariant.</summary>
    public static IReadOnlyList<string> Shrink(IReadOnlyList<string> commands, TimeSpan? timeMax = null) =>
        new Shrinker(Failure.Of, CommandsMax, timeMax ?? TimeMax).Shrink(commands);

    /// <summary>Returns the text of a trace: a comment with the violated invariant, and then each command with its output.</summary>
    public static string Text(string origin, string claim, IReadOnlyList<string> commands)
    {
        RaftTraceWorld world = new(new TraceOutput(isOff: false));
        List<TraceStep> steps = [];
        foreach (string command in commands)
        {
            string[] comments = steps.Count > 0 ? [] : [$"# {origin}. The last command broke: {claim}."];
            string output = "";
            try
            {
                TraceRunner.Run(world, command);
                output = world.Output.Take(world.Members);
            }
            catch (Exception broken) when (Failure.ClaimOf(broken) == claim)
            {
                // The header comment already reports the violation. The command's output is recorded after the bug is fixed.
            }
            steps.Add(new TraceStep(comments, command, output));
        }
        return TraceFile.Print(steps);
    }

    /// <summary>Runs a schedule. If it fails, writes a trace file and includes the path in the exception.</summary>
    public static Schedule Run(ulong seed)
    {
        Schedule schedule = new(seed);
        try
        {
            schedule.Run();
            return schedule;
        }
        catch (Exception broken)
        {
            string path = Write(seed, schedule.Commands);
            throw new InvalidOperationException($"{broken.Message}\nAS A TRACE: {path}", broken);
        }
    }

    /// <summary>Shrinks a failed schedule and writes it as a trace. Returns the file's path.</summary>
    private static string Write(ulong seed, IReadOnlyList<string> commands)
    {
        IReadOnlyList<string> few = Shrink(commands);
        return Save($"seed_{seed}", Text($"Seed {seed} of the random schedules, shrunk", Failure.Of(few)!.Claim, few));
    }

    /// <summary>Writes the text of a trace beside the test assembly. Returns the file's path.</summary>
    public static string Save(string name, string text)
    {
        string folder = Path.Combine(AppContext.BaseDirectory, "shrunk");
        Directory.CreateDirectory(folder);
        string path = Path.Combine(folder, name + ".txt");
        File.WriteAllText(path, text);
        return path;
    }
}
