using RaftKv.Raft.Replication;

namespace RaftKv.Raft;

/// <summary>
/// Warns of forwarded proposals that the leader's <see cref="ProposalDeduplicator"/> would mistake for duplicates. The leader cannot report them,
/// because the network also duplicates messages.
/// </summary>
internal sealed class RequestIdMonitor(Action<LoopWarningKind, string> warn)
{
    private const int WindowSize = SeenRequestIdWindow.TrackedIdCount;
    private const string Advice = "so the leader may drop it. Number new proposals with a counter, and repeat an ID only to retry the same payload.";

    // The key is the ID modulo the window's size, which bounds the memory.
    private readonly SortedDictionary<int, (long RequestId, uint Checksum)> _forwarded = [];
    private long _highestId;
    private Term _term;

    public void OnForwarded(Term term, ReadOnlySpan<Proposal> proposals)
    {
        // Each leader starts with an empty window.
        if (term != _term)
        {
            _term = term;
            _highestId = 0;
            _forwarded.Clear();
        }
        foreach (Proposal proposal in proposals)
            Check(proposal.RequestId, Crc32C.Compute(proposal.Payload.Span));
    }

    private void Check(long id, uint checksum)
    {
        long lowestId = Math.Max(0, _highestId - WindowSize + 1);
        if (id < lowestId)
        {
            warn(LoopWarningKind.RequestIdOutsideWindow, $"The loop proposed request {id}, but the lowest usable ID is {lowestId}, {Advice}");
            return;
        }
        _highestId = Math.Max(_highestId, id);
        int slot = (int)(id % WindowSize);
        if (!_forwarded.TryGetValue(slot, out (long RequestId, uint Checksum) earlier) || earlier.RequestId != id)
            _forwarded[slot] = (id, checksum);
        else if (earlier.Checksum != checksum)
            warn(LoopWarningKind.RequestIdReused, $"The loop proposed request {id} again with another payload, {Advice}");
    }
}
