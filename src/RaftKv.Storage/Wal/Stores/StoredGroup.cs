namespace RaftKv.Storage.Wal;

/// <summary>
/// The in-memory state of a group in an <see cref="ILogStore"/>. An instance is never modified after it is published; changes go to a copy.
/// </summary>
internal sealed class StoredGroup(long first, ReadOnlyMemory<byte> state)
{
    private List<(long FirstIndex, long Tag)> _runs = [];

    public long First { get; private set; } = first;

    /// <summary>One before <see cref="First"/> when there is no entry.</summary>
    public long Last { get; private set; } = first - 1;

    public ReadOnlyMemory<byte> State { get; set; } = state;

    /// <summary>Whether the store may have leftover entries, because the hard state with the group's bounds was lost.</summary>
    public bool MayHaveOrphanEntries { get; init; }

    public IReadOnlyList<(long FirstIndex, long Tag)> Runs => _runs;

    public static StoredGroup Empty { get; } = new(1, default);

    public StoredGroup Copy() => new(First, State) { Last = Last, _runs = [.. _runs] };

    public long TagAt(long index) => _runs.FindLast(run => run.FirstIndex <= index).Tag;

    /// <summary>Adds an entry, which replaces any entries at or after its index.</summary>
    /// <exception cref="ArgumentException">The entry would leave a gap, or its index was released.</exception>
    public void Add(long index, long tag)
    {
        bool isEmpty = Last < First;
        if (index < First || (index > Last + 1 && !isEmpty))
            throw new ArgumentException($"Entry {index} is out of range for a log that has the entries {First} to {Last}.", nameof(index));
        if (isEmpty)
            First = index;
        while (_runs.Count > 0 && _runs[^1].FirstIndex >= index)
            _runs.RemoveAt(_runs.Count - 1);
        if (_runs.Count == 0 || _runs[^1].Tag != tag)
            _runs.Add((index, tag));
        Last = index;
    }

    /// <summary>Releases the entries through an index, which must not be released already.</summary>
    public void Release(long through)
    {
        _runs = through >= Last ? [] : [(through + 1, TagAt(through + 1)), .. _runs.Where(run => run.FirstIndex > through + 1)];
        (First, Last) = (through + 1, Math.Max(Last, through));
    }
}
