namespace RaftKv.Raft.Log;

/// <summary>The terms of all log entries, run-length encoded. Memory use depends on the number of terms, not of entries.</summary>
/// <remarks>Terms never decrease along a log, so the runs are ascending both by index and by term.</remarks>
internal sealed class LogTermMap
{
    private readonly List<LogPosition> _termStarts = [];

    public LogTermMap(LogPosition @base, IReadOnlyList<LogPosition> termStarts, LogIndex lastIndex)
    {
        PositionBeforeFirstEntry = @base;
        LastIndex = lastIndex;
        _termStarts.AddRange(termStarts);
        CheckInvariants();
    }

    /// <summary>The position before the first entry.</summary>
    public LogPosition PositionBeforeFirstEntry { get; private set; }

    public LogIndex LastIndex { get; private set; }

    public Term LastTerm => _termStarts.Count == 0 ? PositionBeforeFirstEntry.Term : _termStarts[^1].Term;

    public LogPosition LastPosition => new(LastTerm, LastIndex);

    /// <summary>The term of an entry or of the base; null outside of the log.</summary>
    public Term? TermAt(LogIndex index)
    {
        if (index > LastIndex || index < PositionBeforeFirstEntry.Index)
            return null;
        if (index == PositionBeforeFirstEntry.Index)
            return PositionBeforeFirstEntry.Term;
        return _termStarts[FindTermStartListOffset(index)].Term;
    }

    public bool Contains(LogPosition position) => TermAt(position.Index) == position.Term;

    public void Append(LogPosition position)
    {
        Invariant.Check(position.Index == LastIndex.Next);
        Invariant.Check(position.Term >= LastTerm);
        if (_termStarts.Count == 0 || position.Term > LastTerm)
            _termStarts.Add(position);
        LastIndex = position.Index;
    }

    public void TruncateFrom(LogIndex index)
    {
        Invariant.Check(index > PositionBeforeFirstEntry.Index && index <= LastIndex);
        while (_termStarts.Count > 0 && _termStarts[^1].Index >= index)
            _termStarts.RemoveAt(_termStarts.Count - 1);
        LastIndex = index.Previous;
    }

    public void CompactTo(LogPosition newBase)
    {
        Invariant.Check(Contains(newBase));
        while (_termStarts.Count > 0 && _termStarts[0].Index <= newBase.Index)
        {
            bool termContinuesAfterBase = newBase.Index < (_termStarts.Count > 1 ? _termStarts[1].Index.Previous : LastIndex);
            if (termContinuesAfterBase)
            {
                _termStarts[0] = new LogPosition(_termStarts[0].Term, newBase.Index.Next);
                break;
            }
            _termStarts.RemoveAt(0);
        }
        PositionBeforeFirstEntry = newBase;
    }

    public void ResetTo(LogPosition newBase)
    {
        _termStarts.Clear();
        PositionBeforeFirstEntry = newBase;
        LastIndex = newBase.Index;
    }

    /// <summary>
    /// Returns the last position whose index and term do not exceed those of <paramref name="limit"/>. This is the last position at which two logs
    /// can match (Raft 5.3).
    /// </summary>
    /// <remarks>The entries after it can be skipped, because their terms are too high to occur at those indexes in the other log.</remarks>
    public LogPosition LastPossibleMatch(LogPosition limit)
    {
        LogIndex candidateIndex = LogIndex.Min(limit.Index, LastIndex);
        for (int i = _termStarts.Count - 1; i >= 0; i--)
        {
            LogPosition termStart = _termStarts[i];
            if (termStart.Index > candidateIndex)
                continue;
            if (termStart.Term <= limit.Term)
                return new LogPosition(termStart.Term, candidateIndex);
            candidateIndex = termStart.Index.Previous;
        }
        return PositionBeforeFirstEntry;
    }

    /// <summary>Checks that the runs start right after the base, ascend by index and term, and lie within the log.</summary>
    public void CheckInvariants()
    {
        Invariant.Check(LastIndex >= PositionBeforeFirstEntry.Index && (_termStarts.Count > 0) == (LastIndex > PositionBeforeFirstEntry.Index));
        Invariant.Check(_termStarts.Count == 0
            || (_termStarts[0].Index == PositionBeforeFirstEntry.Index.Next && _termStarts[0].Term >= PositionBeforeFirstEntry.Term));
        for (int i = 1; i < _termStarts.Count; i++)
            Invariant.Check(_termStarts[i].Index > _termStarts[i - 1].Index && _termStarts[i].Term > _termStarts[i - 1].Term);
        Invariant.Check(_termStarts.Count == 0 || _termStarts[^1].Index <= LastIndex);
    }

    private int FindTermStartListOffset(LogIndex index)
    {
        int low = 0;
        int high = _termStarts.Count - 1;
        if (_termStarts[high].Index <= index)
            return high;
        while (low < high)
        {
            int middle = (low + high + 1) / 2;
            if (_termStarts[middle].Index <= index)
                low = middle;
            else
                high = middle - 1;
        }
        return low;
    }
}
