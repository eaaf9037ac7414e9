namespace RaftKv.Coordination;

/// <summary>The requeued dead letters of each group that has continued without them, by their numbers. Not thread-safe.</summary>
/// <remarks>Each has a ticket of its own, so the store does not order them. A consumer offers only the first one of each group.</remarks>
internal sealed class RequeuedLetterOrder
{
    private readonly Dictionary<string, (Line Line, long SequenceNumber)> _lettersById = [];
    private readonly Dictionary<string, Line> _linesByGroup = [];

    /// <returns>The revision at which the previous letter of the group has left, or 0.</returns>
    public long Add(string id, long sequenceNumber)
    {
        string group = QueueItemIdCodec.EscapedGroupOf(id);
        if (!_linesByGroup.TryGetValue(group, out Line? line))
            _linesByGroup[group] = line = new Line();
        if (_lettersById.TryAdd(id, (line, sequenceNumber)))
            line.Letters.Add((sequenceNumber, id));
        return line.TurnRevision;
    }

    /// <summary>Whether an item is a letter that must wait for an earlier one.</summary>
    public bool IsWaiting(string id) =>
        _lettersById.TryGetValue(id, out (Line Line, long SequenceNumber) letter) && letter.Line.Letters.Min.Id != id;

    /// <returns>The ID of the letter that has become the first one, or null.</returns>
    public string? Remove(string id, long revision)
    {
        if (!_lettersById.Remove(id, out (Line Line, long SequenceNumber) letter))
            return null;
        SortedSet<(long SequenceNumber, string Id)> letters = letter.Line.Letters;
        bool wasFirst = letters.Min.Id == id;
        letters.Remove((letter.SequenceNumber, id));
        if (letters.Count == 0)
            _linesByGroup.Remove(QueueItemIdCodec.EscapedGroupOf(id));
        if (!wasFirst || letters.Count == 0)
            return null;
        letter.Line.TurnRevision = revision;
        return letters.Min.Id;
    }

    private sealed class Line
    {
        public SortedSet<(long SequenceNumber, string Id)> Letters { get; } = [];

        public long TurnRevision { get; set; }
    }
}
