using System.Runtime.InteropServices;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Workers;

/// <summary>Sorts the inputs of one round by group. Each group's inputs keep their order. Only the loop uses it.</summary>
/// <remarks>
/// The drivers of many groups do not fit in the CPU's cache, so most of an input's cost is loading its driver. With sorted inputs, the loop loads
/// each driver once in a round.
/// </remarks>
internal sealed class GroupInputSorter
{
    private const int NoInput = -1;

    // The inputs of each group form a linked list.
    private readonly List<LinkedInput> _inputs = [];
    private readonly List<GroupInputs> _groups = [];

    // Reused for each delivery. A driver may retain messages, but never their list.
    private readonly List<Message> _reusedMessageList = [];
    private readonly MessagesInput _reusedMessagesInput;
    private readonly MessagesInput _reusedUrgentCopiesInput;
    private int _currentGroupIndex;

    public GroupInputSorter()
    {
        _reusedMessagesInput = new MessagesInput(_reusedMessageList);
        _reusedUrgentCopiesInput = new MessagesInput(_reusedMessageList) { AreUrgentCopies = true };
    }

    public bool HasInputs(GroupDriverRunner group) => group.SorterIndex < _groups.Count && _groups[group.SorterIndex].Group == group;

    public void Add(GroupDriverRunner group, NodeInput input) => Add(group, new LinkedInput(input, 0, 0));

    /// <summary>Adds consecutive messages of a delivery as one input.</summary>
    public void Add(GroupDriverRunner group, MessagesInput delivery, int start, int count) => Add(group, new LinkedInput(delivery, start, count));

    /// <summary>Takes the next input. A list of messages is valid until the next call.</summary>
    /// <returns>False if no input is left. Inputs may then be added again.</returns>
    public bool TryTake(out LoopInput input, out bool isLastOfGroup)
    {
        if (_currentGroupIndex == _groups.Count)
        {
            _inputs.Clear();
            _groups.Clear();
            _reusedMessageList.Clear();
            (_currentGroupIndex, input, isLastOfGroup) = (0, default, false);
            return false;
        }
        ref GroupInputs group = ref CollectionsMarshal.AsSpan(_groups)[_currentGroupIndex];
        LinkedInput next = _inputs[group.First];
        group.First = next.Next;
        isLastOfGroup = next.Next == NoInput;
        _currentGroupIndex += isLastOfGroup ? 1 : 0;
        input = new LoopInput(group.Group, next.MessageCount == 0 ? next.Input : CopyMessages(next));
        return true;
    }

    /// <summary>Takes the inputs that are left, except for messages, which their senders repeat.</summary>
    public List<LoopInput> TakeRemaining()
    {
        List<LoopInput> remainingInputs = [];
        while (TryTake(out LoopInput input, out _))
        {
            if (input.Input != _reusedMessagesInput && input.Input != _reusedUrgentCopiesInput)
                remainingInputs.Add(input);
        }
        return remainingInputs;
    }

    private void Add(GroupDriverRunner group, LinkedInput input)
    {
        int inputIndex = _inputs.Count;
        _inputs.Add(input);
        if (HasInputs(group))
        {
            ref int lastIndex = ref CollectionsMarshal.AsSpan(_groups)[group.SorterIndex].Last;
            CollectionsMarshal.AsSpan(_inputs)[lastIndex].Next = inputIndex;
            lastIndex = inputIndex;
        }
        else
        {
            group.SorterIndex = _groups.Count;
            _groups.Add(new GroupInputs { Group = group, First = inputIndex, Last = inputIndex });
        }
    }

    private MessagesInput CopyMessages(LinkedInput input)
    {
        MessagesInput delivery = (MessagesInput)input.Input;
        _reusedMessageList.Clear();
        for (int i = 0; i < input.MessageCount; i++)
            _reusedMessageList.Add(delivery.Messages[input.MessageStart + i]);
        return delivery.AreUrgentCopies ? _reusedUrgentCopiesInput : _reusedMessagesInput;
    }

    private record struct LinkedInput(NodeInput Input, int MessageStart, int MessageCount, int Next = NoInput);

    private struct GroupInputs
    {
        public GroupDriverRunner Group;
        public int First;
        public int Last;
    }
}
