namespace RaftKv.Raft.Replication;

/// <summary>
/// Deduplicates forwarded proposals at the leader, so that a duplicated or reordered message is never appended twice. One term's history is enough,
/// because a proposal is accepted only in the term in which it was forwarded.
/// </summary>
internal sealed class ProposalDeduplicator
{
    // The most sessions to track. A restarted member has a new session, but messages from its earlier sessions may still be in flight.
    private const int SessionsMax = 64;

    private readonly List<ProposerSession> _sessions = [];

    public bool TryMarkSeen(NodeId origin, long sessionId, long requestId)
    {
        ProposerSession session = FindSessionIndex(origin, sessionId) is { } index ? MarkMostRecentlyUsed(index) : AddSession(origin, sessionId);
        return session.SeenRequestIds.TryMarkSeen(requestId);
    }

    /// <summary>Whether a proposal was seen, or belongs to a session that may have been evicted.</summary>
    public bool MayHaveSeen(NodeId origin, long sessionId, long requestId) =>
        FindSessionIndex(origin, sessionId) is { } index ? _sessions[index].SeenRequestIds.MayHaveSeen(requestId) : _sessions.Count == SessionsMax;

    private int? FindSessionIndex(NodeId origin, long sessionId)
    {
        for (int i = _sessions.Count - 1; i >= 0; i--)
        {
            if (_sessions[i].Origin == origin && _sessions[i].SessionId == sessionId)
                return i;
        }
        return null;
    }

    // Moves a session to the end of the list, so that the least recently used session is evicted first.
    private ProposerSession MarkMostRecentlyUsed(int index)
    {
        ProposerSession session = _sessions[index];
        if (index == _sessions.Count - 1)
            return session;
        _sessions.RemoveAt(index);
        _sessions.Add(session);
        return session;
    }

    private ProposerSession AddSession(NodeId origin, long sessionId)
    {
        if (_sessions.Count == SessionsMax)
            _sessions.RemoveAt(0);
        ProposerSession session = new(origin, sessionId, new SeenRequestIdWindow());
        _sessions.Add(session);
        return session;
    }

    private sealed record ProposerSession(NodeId Origin, long SessionId, SeenRequestIdWindow SeenRequestIds);
}
