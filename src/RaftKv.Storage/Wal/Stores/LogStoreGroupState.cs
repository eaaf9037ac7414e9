namespace RaftKv.Storage.Wal;

/// <summary>
/// The in-memory state of a group in an <see cref="ILogStore"/>. An instance is never modified after it is published; changes go to a copy.
/// </summary>
internal sealed class LogStoreGroupState(long firstIndex, ReadOnlyMemory<byte> state)
{
    private List<(long FirstIndex, long Tag)> _tagRuns = [];

    public long FirstIndex { get; private set; } = firstIndex;

    /// <summary>One before <see cref="FirstIndex"/> when there is no entry.</summary>
    public long LastIndex { get; private set; } = firstIndex - 1;

    public ReadOnlyMemory<byte> StateBlob { get; set; } = state;

    /// <summary>Whether the store may have leftover entries, because the hard state with the group's bounds was lost.</summary>
    public bool MayHaveOrphanEntries { get; init; }

    public IReadOnlyList<(long FirstIndex, long Tag)> TagRuns => _tagRuns;

    public static LogStoreGroupState Empty { get; } = new(1, default);

    public LogStoreGroupState Copy() => new(FirstIndex, StateBlob) { LastIndex = LastIndex, _tagRuns = [.. _tagRuns] };

    public long TagAt(long index) => _tagRuns.FindLast(run => run.FirstIndex <= index).Tag;

    /// <summary>Adds an entry, which replaces any entries at or after its index.</summary>
    /// <exception cref="ArgumentException">The entry would leave a gap, or its index was released.</exception>
    public void AddEntry(long index, long tag)
    {
        bool isEmpty = LastIndex < FirstIndex;
        if (index < FirstIndex || (index > LastIndex + 1 && !isEmpty))
            throw new ArgumentException($"Entry {index} is out of range for a log that has the entries {FirstIndex} to {LastIndex}.", nameof(index));
        if (isEmpty)
            FirstIndex = index;
        while (_tagRuns.Count > 0 && _tagRuns[^1].FirstIndex >= index)
            _tagRuns.RemoveAt(_tagRuns.Count - 1);
        if (_tagRuns.Count == 0 || _tagRuns[^1].Tag != tag)
            _tagRuns.Add((index, tag));
        LastIndex = index;
    }

    /// <summary>Releases the entries through an index, which must not be released already.</summary>
    public void ReleaseThrough(long throughIndex)
    {
        _tagRuns = throughIndex >= LastIndex
            ? []
            : [(throughIndex + 1, TagAt(throughIndex + 1)), .. _tagRuns.Where(run => run.FirstIndex > throughIndex + 1)];
        (FirstIndex, LastIndex) = (throughIndex + 1, Math.Max(LastIndex, throughIndex));
    }
}
