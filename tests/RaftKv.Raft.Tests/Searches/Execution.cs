using RaftKv.Raft.Messages;
using RaftKv.Raft.Tests.Schedules;
using RaftKv.Raft.Tests.Traces;

namespace RaftKv.Raft.Tests.Searches;

/// <summary>Runs one path of a search on real cores, as a trace, so that <see cref="Claims"/> checks it.</summary>
internal sealed class Execution
{
    private readonly SearchPlan _plan;
    private readonly List<Input> _inputs = [];
    private readonly Dictionary<UInt128, Message> _messages = [];
    private int _indexed;

    public Execution(SearchPlan plan, IEnumerable<Input> path)
    {
        _plan = plan;
        foreach (string command in plan.Preparation)
            TraceRunner.Run(World, command);
        foreach (Input input in path)
            Run(input);
    }

    public RaftTraceWorld World { get; } = new(new TraceOutput(isOff: true));

    /// <summary>Whether an input is a command, or a message that has been sent.</summary>
    public bool CanRun(Input input) => input.Command is not null || Find(input) is not null;

    /// <exception cref="SearchViolationException">An invariant is violated.</exception>
    public void Run(Input input)
    {
        _inputs.Add(input);
        try
        {
            if (input.Command is { } command)
                TraceRunner.Run(World, command);
            else if (input.IsDuringInstallation)
                World.DeliverWhileInstalling((Heartbeat)Find(input)!);
            else
                World.Deliver(Find(input)!, keep: true);
        }
        catch (ClaimViolatedException violated)
        {
            throw Violation(violated.Claim);
        }
    }

    /// <summary>Describes the path so far, followed by further commands, as a violation.</summary>
    public SearchViolationException Violation(string claim, params string[] more) =>
        new(_plan.Name, claim, [.. _plan.Preparation, .. _inputs.Select(CommandOf), .. more]);

    private string CommandOf(Input input) => input.Command ?? (input.IsDuringInstallation
        ? $"respond {MessageChoice.Words(World, Find(input)!)}"
        : $"deliver {MessageChoice.Words(World, Find(input)!)} keep=on");

    private Message? Find(Input input)
    {
        for (; _indexed < World.InFlight.Count && !_messages.ContainsKey(input.Message); _indexed++)
            _messages.TryAdd(Fingerprint.Of(World.InFlight[_indexed]), World.InFlight[_indexed]);
        return _messages.GetValueOrDefault(input.Message);
    }
}
