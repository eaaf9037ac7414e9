using RaftKv.Raft.Tests.Harness;
using RaftKv.Raft.Tests.Schedules;
using RaftKv.Raft.Tests.Traces;

namespace RaftKv.Raft.Tests.Searches;

/// <summary>Visits every state that a group of real cores can reach within a plan's bounds, breadth first.</summary>
internal sealed class Search
{
    private readonly SearchPlan _plan;
    private readonly TransitionCache _transitions;
    private readonly (int Event, Input[] Commands)[] _choices;
    private readonly HashSet<(UInt128, long)> _reached = [];
    private readonly HashSet<(UInt128, long)> _expanded = [];
    private List<GroupState> _frontier = [];
    private int _depth;

    public Search(SearchPlan plan)
    {
        (_plan, _transitions) = (plan, new TransitionCache(plan));
        _choices = [.. plan.Events.SelectMany((each, number) => each.Choices.Select(commands => (number, Array.ConvertAll(commands, InputOf))))];
        Visit(_transitions.First());
    }

    public int StateCount => _reached.Count;

    public int TransitionCount => _transitions.Count;

    /// <summary>Whether a greater depth would reach no further state.</summary>
    public bool IsExhausted => _frontier.Count == 0;

    /// <exception cref="SearchViolationException">An invariant is violated.</exception>
    public void RunTo(int depth)
    {
        for (; _depth < depth && !IsExhausted; _depth++)
        {
            (List<GroupState> level, _frontier) = (_frontier, []);
            foreach (GroupState state in level.Select(SendAllResponses).Where(state => _expanded.Add(state.Key)))
            {
                VisitDeliveries(state);
                VisitEvents(state);
            }
        }
    }

    // A delivery that changes no member only adds messages, and so prevents no other step. Taking all of those first loses no state of the members.
    private GroupState SendAllResponses(GroupState state)
    {
        for (int i = 0; i < state.Messages.Length; i++)
            state = _transitions.StepIfOnlySends(state, state.Messages[i]);
        return state;
    }

    private void VisitDeliveries(GroupState state)
    {
        foreach (Input message in state.Messages)
        {
            Deliver(message);
            if (message.DuringInstallation is { } heartbeat && state.Members[message.Member].HasSnapshotOrder)
                Deliver(heartbeat);
        }

        void Deliver(Input message)
        {
            GroupState next = _transitions.Step(state, message);
            if (!ReferenceEquals(next, state))
                Visit(next);
        }
    }

    private void VisitEvents(GroupState state)
    {
        foreach ((int @event, Input[] commands) in _choices)
        {
            int times = _plan.Events[@event].Times;
            if (state.CountOf(@event) == times || IsForwardedWithoutId(state, commands[0]))
                continue;
            GroupState start = commands[0].IsRead ? state.BeforeRead() : state;
            GroupState next = commands.Aggregate(start, _transitions.Step);
            if (!ReferenceEquals(next, start))
                Visit(times == SearchPlan.Unlimited ? next : next.Count(@event));
        }
    }

    private void Visit(GroupState state)
    {
        if (!_reached.Add(state.Key))
            return;
        _frontier.Add(state);
        try
        {
            StateInvariants.Check(Array.ConvertAll(state.Members, member => member.Facts));
            if (state.Members.Any(member => member.Facts.LowestReadIndex < state.CommittedAtRead))
                throw new ClaimViolatedException("a read index covers what was committed when it was asked");
        }
        catch (ClaimViolatedException violated)
        {
            throw new Execution(_plan, state.Path()).Violation(violated.Claim, "check");
        }
    }

    // Unless the command states it, a forwarded proposal's request ID would depend on the other members' requests.
    private static bool IsForwardedWithoutId(GroupState state, Input input) =>
        !state.Members[input.Member].Facts.IsLeader && input.Command!.StartsWith("propose ", StringComparison.Ordinal)
        && !input.Command.Contains(" id=", StringComparison.Ordinal);

    private static Input InputOf(string command) => new(new TraceArguments(command).Node(0)) { Command = command };
}
