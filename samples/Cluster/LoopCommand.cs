using System.CommandLine;
using RaftKv.Samples.Cluster.Job;

namespace RaftKv.Samples.Cluster;

/// <summary>The <c>loop</c> subcommand: kills and pauses processes in rounds while writers put keys.</summary>
internal static class LoopCommand
{
    public static Command Create()
    {
        Option<int> rounds = new("--rounds") { Description = "The number of rounds.", DefaultValueFactory = _ => 200 };
        rounds.CustomParser = CommandLineTypes.Number("--rounds", 1, 100_000);
        JobArguments job = new(
            nodes: "The number of node processes.", writers: 12, seed: "The seed for keys, values and faults; random by default.");
        Command command = new("loop", "Kill and pause processes repeatedly, and check that no acknowledged write is lost or duplicated.") { rounds };
        job.AddTo(command);
        command.SetAction((parsed, cancellationToken) =>
            LoopJob.RunAsync(parsed.GetValue(rounds), job.Read(parsed), cancellationToken));
        return command;
    }
}
