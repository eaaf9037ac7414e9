using System.CommandLine;
using RaftKv.Samples.Cluster.Job;

namespace RaftKv.Samples.Cluster;

/// <summary>The command-line options of every job that starts node processes.</summary>
/// <param name="nodes">The help text of <c>--nodes</c>.</param>
/// <param name="writers">The default number of writers.</param>
/// <param name="seed">The help text of <c>--seed</c>.</param>
internal sealed class JobArguments(string nodes, int writers, string seed)
{
    private Option<int> Nodes { get; } = new("--nodes")
    {
        Description = nodes,
        DefaultValueFactory = _ => 3,
        CustomParser = CommandLineTypes.Number("--nodes", 3, 9),
    };

    private Option<int> Writers { get; } = new("--writers")
    {
        Description = "The number of writers, each with one put in flight.",
        DefaultValueFactory = _ => writers,
        CustomParser = CommandLineTypes.Number("--writers", 1, 1024),
    };

    private Option<int> Seed { get; } = new("--seed")
    {
        Description = seed,
        DefaultValueFactory = _ => (int)(TimeProvider.System.GetTimestamp() & 0xFFFFF),
        CustomParser = CommandLineTypes.Number("--seed", 0, int.MaxValue),
    };

    private Option<int> Tick { get; } = new("--tick")
    {
        Description = "The protocol's unit of time, in milliseconds.",
        DefaultValueFactory = _ => 50,
        CustomParser = CommandLineTypes.Number("--tick", 1, 10_000),
    };

    private Option<string?> Data { get; } = new("--data")
    {
        Description = "The parent folder of the data directories; by default, a temporary folder.",
    };

    public void AddTo(Command command)
    {
        foreach (Option option in (Option[])[Nodes, Writers, Seed, Tick, Data])
            command.Options.Add(option);
    }

    public JobOptions Read(ParseResult parsed) => new()
    {
        Nodes = parsed.GetValue(Nodes),
        Writers = parsed.GetValue(Writers),
        Seed = parsed.GetValue(Seed),
        TickMilliseconds = parsed.GetValue(Tick),
        DataDirectory = parsed.GetValue(Data),
    };
}
