namespace RaftKv.Raft.Replication;

/// <summary>A follower's proposals that wait to be forwarded, or that wait for the leader's response.</summary>
internal sealed class ForwardedProposalQueue(int countMax, int timeoutTicks)
{
    private readonly List<Proposal> _unsent = [];
    private readonly List<SentProposal> _inFlight = [];
    private long _currentTick;

    public bool IsEmpty => _unsent.Count + _inFlight.Count == 0;

    public bool HasUnsent => _unsent.Count > 0;

    public bool TryAdd(ReadOnlySpan<Proposal> proposals)
    {
        if (_unsent.Count + _inFlight.Count + proposals.Length > countMax)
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
            _inFlight.Add(new SentProposal(proposal.RequestId, _currentTick));
        return batch;
    }

    /// <summary>Records a result. Returns false if no result was expected for this ID.</summary>
    public bool TryComplete(long requestId)
    {
        for (int i = 0; i < _inFlight.Count; i++)
        {
            if (_inFlight[i].RequestId != requestId)
                continue;
            _inFlight.RemoveAt(i);
            return true;
        }
        return false;
    }

    /// <summary>Advances time, and returns the IDs of the proposals that timed out.</summary>
    public IReadOnlyList<long> TickAndTakeTimedOutIds()
    {
        _currentTick++;
        int timedOutCount = 0;
        while (timedOutCount < _inFlight.Count && _currentTick - _inFlight[timedOutCount].SentAtTick >= timeoutTicks)
            timedOutCount++;
        if (timedOutCount == 0)
            return [];
        List<long> requestIds = _inFlight.GetRange(0, timedOutCount).ConvertAll(sent => sent.RequestId);
        _inFlight.RemoveRange(0, timedOutCount);
        return requestIds;
    }

    /// <summary>Takes the IDs of the sent proposals. Their outcome is unknown after the leader is lost.</summary>
    public IReadOnlyList<long> TakeInFlightIds()
    {
        List<long> requestIds = _inFlight.ConvertAll(sent => sent.RequestId);
        _inFlight.Clear();
        return requestIds;
    }

    /// <summary>Takes the IDs of the proposals that were never sent.</summary>
    public IReadOnlyList<long> TakeUnsentIds()
    {
        List<long> requestIds = _unsent.ConvertAll(proposal => proposal.RequestId);
        _unsent.Clear();
        return requestIds;
    }

    private readonly record struct SentProposal(long RequestId, long SentAtTick);
}
