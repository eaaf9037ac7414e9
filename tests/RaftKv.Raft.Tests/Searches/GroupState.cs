namespace RaftKv.Raft.Tests.Searches;

/// <summary>One state of the whole group, and the path that first reached it.</summary>
/// <param name="Members">The state of each member.</param>
/// <param name="Messages">Every message sent so far. Each may arrive at any time, which covers loss, duplication and reordering.</param>
internal sealed record GroupState(MemberState[] Members, Input[] Messages)
{
    private const int BitsPerEvent = 8;

    /// <summary>Equal for equal states of one search.</summary>
    public (UInt128, long) Key => (Print + (ulong)CommittedAtRead.Value, EventCounts);

    /// <summary>The highest index that any member had committed when the search's only read was requested.</summary>
    public LogIndex CommittedAtRead { get; private init; }

    // The sum of the members' and messages' fingerprints, relative to the first state. A sum does not depend on the order of the steps.
    private UInt128 Print { get; init; }

    private long EventCounts { get; init; }

    private (GroupState State, Input Input)? Origin { get; init; }

    /// <summary>The inputs that lead from the first state to this state.</summary>
    public IEnumerable<Input> Path() => Origin is var (state, input) ? state.Path().Append(input) : [];

    public int CountOf(int @event) => (byte)(EventCounts >> (BitsPerEvent * @event));

    public GroupState Count(int @event) => this with { EventCounts = EventCounts + (1L << (BitsPerEvent * @event)) };

    public GroupState BeforeRead() => this with
    {
        CommittedAtRead = Members.SelectMany(member => member.Facts.Commits).Select(commit => commit.Entry.Index).DefaultIfEmpty().Max(),
    };

    /// <summary>Returns the state after a transition, or this instance if the transition changes nothing.</summary>
    public GroupState After(Input input, MemberState next, Input[] sent)
    {
        UInt128 print = Print - Members[input.Member].Print + next.Print;
        Input[] messages = Messages;
        foreach (Input message in sent)
        {
            if (Array.IndexOf(messages, message) < 0)
                (messages, print) = ([.. messages, message], print + message.Message);
        }

        if (print == Print)
            return this;
        MemberState[] members = [.. Members];
        members[input.Member] = next;
        return this with { Members = members, Messages = messages, Print = print, Origin = (this, input) };
    }
}
