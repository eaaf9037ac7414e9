using RaftKv.Raft.Messages;
using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Searches;

/// <summary>Runs each transition of a member once, on a real core. A core cannot be copied, so a state is restored by replaying its path.</summary>
internal sealed class TransitionCache(SearchPlan plan)
{
    private readonly Dictionary<UInt128, MemberState> _states = [];
    private readonly Dictionary<UInt128, Input> _messages = [];

    // The last execution and its members' states. Most inputs change nothing, so it usually serves the next transition too.
    private Execution? _execution;
    private MemberState[] _current = [];

    /// <summary>The number of transitions that have run.</summary>
    public int Count { get; private set; }

    public GroupState First()
    {
        Execution start = new(plan, []);
        return new GroupState([.. start.World.Members.Select((_, member) => StateOf(start, member))], SentSince(start, 0));
    }

    public GroupState Step(GroupState state, Input input)
    {
        (MemberState next, Input[] sent) = TransitionOf(state, input);
        return state.After(input, next, sent);
    }

    /// <summary>Takes the step only if it leaves its member unchanged.</summary>
    public GroupState StepIfOnlySends(GroupState state, Input input)
    {
        (MemberState next, Input[] sent) = TransitionOf(state, input);
        return next == state.Members[input.Member] ? state.After(input, next, sent) : state;
    }

    private (MemberState Next, Input[] Sent) TransitionOf(GroupState state, Input input)
    {
        MemberState from = state.Members[input.Member];
        if (!from.Transitions.TryGetValue(input, out (MemberState Next, Input[] Sent) transition))
            from.Transitions.Add(input, transition = Run(state, input));
        return transition;
    }

    private (MemberState, Input[]) Run(GroupState state, Input input)
    {
        // A command needs the exact state of all members. Otherwise one execution could collect more faults than the plan allows.
        bool fits = input.Command is null ? _current.Contains(state.Members[input.Member]) : _current.SequenceEqual(state.Members);
        // A read that was dropped at once leaves no trace in the members, but has used up a request ID.
        if (_execution is null || !fits || input.IsRead || !_execution.CanRun(input))
        {
            (_execution, _current) = (new Execution(plan, state.Path()), [.. state.Members]);
            if (StateOf(_execution, input.Member) != _current[input.Member])
                throw _execution.Violation("a replay reaches the same state, unless Fingerprint omits something that matters");
        }

        Count++;
        int sentBefore = _execution.World.InFlight.Count;
        _execution.Run(input);
        return (_current[input.Member] = StateOf(_execution, input.Member), SentSince(_execution, sentBefore));
    }

    private MemberState StateOf(Execution execution, int position)
    {
        TestMember member = execution.World.Members[position];
        UInt128 print = Fingerprint.Of(member, execution.World.IncarnationOf(member.Id));
        return _states.TryGetValue(print, out MemberState? known) ? known : _states[print] = new MemberState(print, member);
    }

    private Input[] SentSince(Execution execution, int count) => [.. execution.World.InFlight.Skip(count).Select(InputOf).Distinct()];

    private Input InputOf(Message message)
    {
        UInt128 print = Fingerprint.Of(message);
        return _messages.TryGetValue(print, out Input? known) ? known : _messages[print] = new Input(message.To)
        {
            Message = print,
            DuringInstallation = message is Heartbeat ? new Input(message.To) { Message = print, IsDuringInstallation = true } : null,
        };
    }
}
