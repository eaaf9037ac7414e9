using RaftKv.Raft;

namespace RaftKv.Testing.Checkers;

/// <summary>
/// Searches depth-first for a linearization of one part of a history. The candidates are the calls that began before the earliest end of a call not
/// yet linearized. No combination of a call set and a state is visited twice.
/// </summary>
internal sealed class LinearizationSearch<TState, TCall, TAnswer>
    where TState : IEquatable<TState>
{
    private readonly SequentialModel<TState, TCall, TAnswer> _model;
    private readonly TimedCall<TCall, TAnswer>[] _calls;
    private readonly UInt128[] _callHashes;

    // The dead ends, as call sets with their resulting states. Recording them on backtracking is enough, because the set only grows along a path.
    private readonly HashSet<(UInt128 Set, TState State)> _deadEnds = [];
    private readonly Stack<LinearizedCall> _linearizedCalls = new();
    private readonly CallEventNode _eventListHead = new(-1, isEnd: false);
    private readonly List<int> _pendingCallIndexes = [];
    private readonly bool[] _isLinearized;
    private UInt128 _linearizedSetHash;

    // The position of a suspended search: the state after the chosen calls, and the next candidates.
    private TState _state;
    private CallEventNode? _currentEvent;
    private int _nextPendingIndex;

    public LinearizationSearch(SequentialModel<TState, TCall, TAnswer> model, IReadOnlyList<TimedCall<TCall, TAnswer>> calls)
    {
        _model = model;
        _calls = [.. calls];
        _isLinearized = new bool[_calls.Length];
        // A call set is identified by the XOR of random marks. With 128 bits, a collision is less likely than a hardware error.
        SplittableRandom random = new(0x6C696E656172);
        _callHashes = [.. _calls.Select(_ => new UInt128(random.NextUInt64(), random.NextUInt64()))];
        BuildEventList();
        (_state, _currentEvent) = (model.Initial, _eventListHead.Next);
    }

    /// <summary>The calls to linearize.</summary>
    public IReadOnlyList<TimedCall<TCall, TAnswer>> Calls => _calls;

    /// <summary>The number of calls that were tried.</summary>
    public long StepCount { get; private set; }

    /// <summary>Searches until <see cref="StepCount"/> reaches the limit. If the result is undecided, a later call resumes the search.</summary>
    public LinearizabilityOutcome Run(long stepsMax)
    {
        (TState state, CallEventNode? cursor, int pendingIndex) = (_state, _currentEvent, _nextPendingIndex);
        while (_eventListHead.Next is not null)
        {
            if (StepCount >= stepsMax)
            {
                (_state, _currentEvent, _nextPendingIndex) = (state, cursor, pendingIndex);
                return LinearizabilityOutcome.Undecided;
            }
            LinearizedCall chosenCall;
            if (cursor is { IsEnd: false } startEvent)
            {
                if (!TryLinearize(startEvent.CallIndex, ref state, out chosenCall))
                {
                    cursor = startEvent.Next;
                    continue;
                }
                startEvent.Unlink();
                startEvent.MatchingEvent!.Unlink();
                chosenCall.StartEvent = startEvent;
            }
            else if (TryLinearizeNextPending(ref pendingIndex, _calls[cursor!.CallIndex].Ended, ref state, out chosenCall))
            {
                // A call with an unknown outcome is linearized only when no completed call can be.
            }
            else
            {
                if (!Backtrack(ref state, out cursor, out pendingIndex))
                    return LinearizabilityOutcome.NotLinearizable;
                continue;
            }
            _linearizedCalls.Push(chosenCall);
            (cursor, pendingIndex) = (_eventListHead.Next, 0);
        }
        return LinearizabilityOutcome.Linearizable;
    }

    private bool TryLinearizeNextPending(ref int pendingIndex, long latestStartTime, ref TState state, out LinearizedCall chosenCall)
    {
        for (; pendingIndex < _pendingCallIndexes.Count && _calls[_pendingCallIndexes[pendingIndex]].Started <= latestStartTime; pendingIndex++)
        {
            int callIndex = _pendingCallIndexes[pendingIndex];
            if (_isLinearized[callIndex] || _model.IsReadOnly(_calls[callIndex].Call) || !TryLinearize(callIndex, ref state, out chosenCall))
                continue;
            chosenCall.PendingIndex = pendingIndex;
            return true;
        }
        chosenCall = default;
        return false;
    }

    private bool TryLinearize(int callIndex, ref TState state, out LinearizedCall chosenCall)
    {
        chosenCall = default;
        StepCount++;
        TState nextState = _model.Apply(state, _calls[callIndex].Call, out TAnswer expectedResponse);
        if (!_calls[callIndex].IsPending && !_model.Agrees(expectedResponse, _calls[callIndex].Answer!))
            return false;
        if (_calls[callIndex].IsPending && IsRedundantPendingCall(callIndex, state, nextState))
            return false;
        UInt128 setHash = _linearizedSetHash ^ _callHashes[callIndex];
        if (_deadEnds.Contains((setHash, nextState)))
            return false;
        chosenCall = new LinearizedCall { CallIndex = callIndex, StateBefore = state, PendingIndex = -1 };
        (_linearizedSetHash, state, _isLinearized[callIndex]) = (setHash, nextState, true);
        return true;
    }

    // Prunes a call with an unknown outcome in two cases: it changes nothing, or it overwrites the effect of the previous call with an unknown
    // outcome. In the second case, the path without that previous call reaches the same state, and has at least the same choices.
    private bool IsRedundantPendingCall(int callIndex, TState state, TState nextState) => nextState.Equals(state)
        || (_linearizedCalls.TryPeek(out LinearizedCall lastCall) && lastCall.StartEvent is null
            && _model.Apply(lastCall.StateBefore, _calls[callIndex].Call, out _).Equals(nextState));

    private bool Backtrack(ref TState state, out CallEventNode? cursor, out int pendingIndex)
    {
        (cursor, pendingIndex) = (null, 0);
        if (!_linearizedCalls.TryPop(out LinearizedCall lastCall))
            return false;
        _deadEnds.Add((_linearizedSetHash, state));
        (state, _isLinearized[lastCall.CallIndex]) = (lastCall.StateBefore, false);
        _linearizedSetHash ^= _callHashes[lastCall.CallIndex];
        if (lastCall.StartEvent is null)
        {
            // Return to the point where this pending call was chosen, and try the next pending call there.
            cursor = FindFirstEndEvent();
            pendingIndex = lastCall.PendingIndex + 1;
            return true;
        }
        lastCall.StartEvent.MatchingEvent!.Relink();
        lastCall.StartEvent.Relink();
        cursor = lastCall.StartEvent.Next;
        return true;
    }

    private CallEventNode FindFirstEndEvent()
    {
        CallEventNode cursor = _eventListHead.Next!;
        while (!cursor.IsEnd)
            cursor = cursor.Next!;
        return cursor;
    }

    private void BuildEventList()
    {
        List<CallEventNode> eventNodes = [];
        foreach (int callIndex in Enumerable.Range(0, _calls.Length).OrderBy(callIndex => _calls[callIndex].Started))
        {
            if (_calls[callIndex].IsPending)
            {
                _pendingCallIndexes.Add(callIndex);
                continue;
            }
            CallEventNode startEvent = new(callIndex, isEnd: false);
            startEvent.MatchingEvent = new CallEventNode(callIndex, isEnd: true) { MatchingEvent = startEvent };
            eventNodes.Add(startEvent);
            eventNodes.Add(startEvent.MatchingEvent);
        }
        CallEventNode lastNode = _eventListHead;
        // Starts sort before ends, so a call that begins when another ends overlaps it.
        foreach (CallEventNode eventNode in eventNodes.OrderBy(
            eventNode => eventNode.IsEnd ? _calls[eventNode.CallIndex].Ended : _calls[eventNode.CallIndex].Started)
            .ThenBy(eventNode => eventNode.IsEnd))
        {
            (lastNode.Next, eventNode.Previous) = (eventNode, lastNode);
            lastNode = eventNode;
        }
    }

    private struct LinearizedCall
    {
        public int CallIndex;
        public TState StateBefore;
        public CallEventNode? StartEvent;
        public int PendingIndex;
    }

    private sealed class CallEventNode(int callIndex, bool isEnd)
    {
        public int CallIndex => callIndex;

        public bool IsEnd => isEnd;

        public CallEventNode? MatchingEvent { get; set; }

        public CallEventNode? Previous { get; set; }

        public CallEventNode? Next { get; set; }

        public void Unlink()
        {
            Previous!.Next = Next;
            Next?.Previous = Previous;
        }

        public void Relink()
        {
            Previous!.Next = this;
            Next?.Previous = this;
        }
    }
}
