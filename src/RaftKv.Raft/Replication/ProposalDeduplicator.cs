namespace RaftKv.Raft.Replication;

/// <summary>
/// Deduplicates forwarded proposals at the leader, so that a duplicated or reordered message is never appended twice. One term's history is enough,
/// because a proposal is accepted only in the term in which it was forwarded.
/// </summary>
internal sealed class ProposalDeduplicator
{
    // The most sessions to track. A restarted member has a new session, but messages from its earlier sessions may still be in flight.
    private const int RunsMax = 64;

    private readonly List<Run> _runs = [];

    public bool TryTake(NodeId origin, long session, long requestId)
    {
        Run run = Find(origin, session) is { } place ? Latest(place) : Begin(origin, session);
        return run.Window.TryTake(requestId);
    }

    /// <summary>Whether a proposal was seen, or belongs to a session that may have been evicted.</summary>
    public bool MayHaveTaken(NodeId origin, long session, long requestId) =>
        Find(origin, session) is { } place ? _runs[place].Window.MayHaveTaken(requestId) : _runs.Count == RunsMax;

    private int? Find(NodeId origin, long session)
    {
        for (int i = _runs.Count - 1; i >= 0; i--)
        {
            if (_runs[i].Origin == origin && _runs[i].Session == session)
                return i;
        }
        return null;
    }

    // Moves a session to the end of the list, so that the least recently used session is evicted first.
    private Run Latest(int place)
    {
        Run run = _runs[place];
        if (place == _runs.Count - 1)
            return run;
        _runs.RemoveAt(place);
        _runs.Add(run);
        return run;
    }

    private Run Begin(NodeId origin, long session)
    {
        if (_runs.Count == RunsMax)
            _runs.RemoveAt(0);
        Run run = new(origin, session, new RequestWindow());
        _runs.Add(run);
        return run;
    }

    private sealed record Run(NodeId Origin, long Session, RequestWindow Window);
}
