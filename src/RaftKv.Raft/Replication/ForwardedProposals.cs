namespace RaftKv.Raft.Replication;

/// <summary>A follower's proposals that wait to be forwarded, or that wait for the leader's response.</summary>
internal sealed class ForwardedProposals(int countMax, int timeoutTicks)
{
    private readonly List<Proposal> _unsent = [];
    private readonly List<SentProposal> _awaited = [];
    private long _now;

    public bool IsEmpty => _unsent.Count + _awaited.Count == 0;

    public bool HasUnsent => _unsent.Count > 0;

    public bool TryAdd(ReadOnlySpan<Proposal> proposals)
    {
        if (_unsent.Count + _awaited.Count + proposals.Length > countMax)
            return false;
        _unsent.AddRange(proposals);
        return true;
    }

    /// <summary>Takes the proposals for the next message, and starts waiting for their results.</summary>
    public Proposal[] TakeUnsent(long bytesMax)
    {
        int count = 0;
        long bytes = 0;
        while (count < _unsent.Count)
        {
            bytes += _unsent[count].Payload.Length + Entry.OverheadBytes;
            // Request IDs must ascend within a message, but a retried proposal keeps its old ID.
            if (count > 0 && (bytes > bytesMax || _unsent[count].RequestId <= _unsent[count - 1].RequestId))
                break;
            count++;
        }
        Proposal[] batch = new Proposal[count];
        _unsent.CopyTo(0, batch, 0, count);
        _unsent.RemoveRange(0, count);
        foreach (Proposal proposal in batch)
            _awaited.Add(new SentProposal(proposal.RequestId, _now));
        return batch;
    }

    /// <summary>Records a result. Returns false if no result was expected for this ID.</summary>
    public bool TryComplete(long requestId)
    {
        for (int i = 0; i < _awaited.Count; i++)
        {
            if (_awaited[i].RequestId != requestId)
                continue;
            _awaited.RemoveAt(i);
            return true;
        }
        return false;
    }

    /// <summary>Advances time, and returns the IDs of the proposals that timed out.</summary>
    public IReadOnlyList<long> Tick()
    {
        _now++;
        int timedOutCount = 0;
        while (timedOutCount < _awaited.Count && _now - _awaited[timedOutCount].SentAt >= timeoutTicks)
            timedOutCount++;
        if (timedOutCount == 0)
            return [];
        List<long> ids = _awaited.GetRange(0, timedOutCount).ConvertAll(awaited => awaited.RequestId);
        _awaited.RemoveRange(0, timedOutCount);
        return ids;
    }

    /// <summary>Takes the IDs of the sent proposals. Their outcome is unknown after the leader is lost.</summary>
    public IReadOnlyList<long> TakeAwaited()
    {
        List<long> ids = _awaited.ConvertAll(awaited => awaited.RequestId);
        _awaited.Clear();
        return ids;
    }

    /// <summary>Takes the IDs of the proposals that were never sent.</summary>
    public IReadOnlyList<long> TakeUnsentIds()
    {
        List<long> ids = _unsent.ConvertAll(proposal => proposal.RequestId);
        _unsent.Clear();
        return ids;
    }

    private readonly record struct SentProposal(long RequestId, long SentAt);
}
