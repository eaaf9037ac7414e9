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
    private readonly Stack<Choice> _chosen = new();
    private readonly Entry _head = new(-1, isEnd: false);
    private readonly List<int> _pending = [];
    private readonly bool[] _isChosen;
    private UInt128 _setHash;

    // The position of a suspended search: the state after the chosen calls, and the next candidates.
    private TState _state;
    private Entry? _cursor;
    private int _nextPending;

    public LinearizationSearch(SequentialModel<TState, TCall, TAnswer> model, IReadOnlyList<TimedCall<TCall, TAnswer>> calls)
    {
        _model = model;
        _calls = [.. calls];
        _isChosen = new bool[_calls.Length];
        // A call set is identified by the XOR of random marks. With 128 bits, a collision is less likely than a hardware error.
        SplittableRandom random = new(0x6C696E656172);
        _callHashes = [.. _calls.Select(_ => new UInt128(random.NextUInt64(), random.NextUInt64()))];
        BuildEntryList();
        (_state, _cursor) = (model.Initial, _head.Next);
    }

    /// <summary>The calls to linearize.</summary>
    public IReadOnlyList<TimedCall<TCall, TAnswer>> Calls => _calls;

    /// <summary>The number of calls that were tried.</summary>
    public long Steps { get; private set; }

    /// <summary>Searches until <see cref="Steps"/> reaches the limit. If the result is undecided, a later call resumes the search.</summary>
    public LinearizabilityOutcome Run(long stepsMax)
    {
        (TState state, Entry? cursor, int pending) = (_state, _cursor, _nextPending);
        while (_head.Next is not null)
        {
            if (Steps >= stepsMax)
            {
                (_state, _cursor, _nextPending) = (state, cursor, pending);
                return LinearizabilityOutcome.Undecided;
            }
            Choice chosen;
            if (cursor is { IsEnd: false } begin)
            {
                if (!TryLinearize(begin.Call, ref state, out chosen))
                {
                    cursor = begin.Next;
                    continue;
                }
                begin.Unlink();
                begin.Partner!.Unlink();
                chosen.Begin = begin;
            }
            else if (NextPending(ref pending, _calls[cursor!.Call].Ended, ref state, out chosen))
            {
                // A call with an unknown outcome is linearized only when no completed call can be.
            }
            else
            {
                if (!Backtrack(ref state, out cursor, out pending))
                    return LinearizabilityOutcome.NotLinearizable;
                continue;
            }
            _chosen.Push(chosen);
            (cursor, pending) = (_head.Next, 0);
        }
        return LinearizabilityOutcome.Linearizable;
    }

    private bool NextPending(ref int pending, long before, ref TState state, out Choice chosen)
    {
        for (; pending < _pending.Count && _calls[_pending[pending]].Started <= before; pending++)
        {
            int call = _pending[pending];
            if (_isChosen[call] || _model.IsReadOnly(_calls[call].Call) || !TryLinearize(call, ref state, out chosen))
                continue;
            chosen.Pending = pending;
            return true;
        }
        chosen = default;
        return false;
    }

    private bool TryLinearize(int call, ref TState state, out Choice chosen)
    {
        chosen = default;
        Steps++;
        TState next = _model.Apply(state, _calls[call].Call, out TAnswer expected);
        if (!_calls[call].IsPending && !_model.Agrees(expected, _calls[call].Answer!))
            return false;
        if (_calls[call].IsPending && IsRedundant(call, state, next))
            return false;
        UInt128 set = _setHash ^ _callHashes[call];
        if (_deadEnds.Contains((set, next)))
            return false;
        chosen = new Choice { Call = call, Before = state, Pending = -1 };
        (_setHash, state, _isChosen[call]) = (set, next, true);
        return true;
    }

    // Prunes a call with an unknown outcome in two cases: it changes nothing, or it overwrites the effect of the previous call with an unknown
    // outcome. In the second case, the path without that previous call reaches the same state, and has at least the same choices.
    private bool IsRedundant(int call, TState state, TState next) => next.Equals(state)
        || (_chosen.TryPeek(out Choice last) && last.Begin is null && _model.Apply(last.Before, _calls[call].Call, out _).Equals(next));

    private bool Backtrack(ref TState state, out Entry? cursor, out int pending)
    {
        (cursor, pending) = (null, 0);
        if (!_chosen.TryPop(out Choice last))
            return false;
        _deadEnds.Add((_setHash, state));
        (state, _isChosen[last.Call]) = (last.Before, false);
        _setHash ^= _callHashes[last.Call];
        if (last.Begin is null)
        {
            // Return to the point where this pending call was chosen, and try the next pending call there.
            cursor = FirstEnd();
            pending = last.Pending + 1;
            return true;
        }
        last.Begin.Partner!.Relink();
        last.Begin.Relink();
        cursor = last.Begin.Next;
        return true;
    }

    private Entry FirstEnd()
    {
        Entry cursor = _head.Next!;
        while (!cursor.IsEnd)
            cursor = cursor.Next!;
        return cursor;
    }

    private void BuildEntryList()
    {
        List<Entry> entries = [];
        foreach (int call in Enumerable.Range(0, _calls.Length).OrderBy(call => _calls[call].Started))
        {
            if (_calls[call].IsPending)
            {
                _pending.Add(call);
                continue;
            }
            Entry begin = new(call, isEnd: false);
            begin.Partner = new Entry(call, isEnd: true) { Partner = begin };
            entries.Add(begin);
            entries.Add(begin.Partner);
        }
        Entry last = _head;
        // Starts sort before ends, so a call that begins when another ends overlaps it.
        foreach (Entry entry in entries.OrderBy(entry => entry.IsEnd ? _calls[entry.Call].Ended : _calls[entry.Call].Started)
            .ThenBy(entry => entry.IsEnd))
        {
            (last.Next, entry.Previous) = (entry, last);
            last = entry;
        }
    }

    private struct Choice
    {
        public int Call;
        public TState Before;
        public Entry? Begin;
        public int Pending;
    }

    private sealed class Entry(int call, bool isEnd)
    {
        public int Call => call;

        public bool IsEnd => isEnd;

        public Entry? Partner { get; set; }

        public Entry? Previous { get; set; }

        public Entry? Next { get; set; }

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
