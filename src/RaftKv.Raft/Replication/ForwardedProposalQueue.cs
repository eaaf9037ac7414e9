namespace RaftKv.Raft.Replication;

/// <summary>A follower's proposals that wait to be forwarded, or that wait for the leader's response.</summary>
internal sealed class ForwardedProposalQueue(int countMax, int timeoutTicks)
{
    private readonly List<Proposal> _unsentProposals = [];
    private readonly List<SentProposal> _inFlightProposals = [];
    private long _currentTick;

    public bool IsEmpty => _unsentProposals.Count + _inFlightProposals.Count == 0;

    public bool HasUnsent => _unsentProposals.Count > 0;

    public bool TryAdd(ReadOnlySpan<Proposal> proposals)
    {
        if (_unsentProposals.Count + _inFlightProposals.Count + proposals.Length > countMax)
            return false;
        _unsentProposals.AddRange(proposals);
        return true;
    }

    /// <summary>Takes the proposals for the next message, and starts waiting for their results.</summary>
    public Proposal[] TakeUnsent(long bytesMax)
    {
        int count = 0;
        long batchBytes = 0;
        while (count < _unsentProposals.Count)
        {
            batchBytes += _unsentProposals[count].Payload.Length + Entry.OverheadBytes;
            // Request IDs must ascend within a message, but a retried proposal keeps its old ID.
            if (count > 0 && (batchBytes > bytesMax || _unsentProposals[count].RequestId <= _unsentProposals[count - 1].RequestId))
                break;
            count++;
        }
        Proposal[] batch = new Proposal[count];
        _unsentProposals.CopyTo(0, batch, 0, count);
        _unsentProposals.RemoveRange(0, count);
        foreach (Proposal proposal in batch)
            _inFlightProposals.Add(new SentProposal(proposal.RequestId, _currentTick));
        return batch;
    }

    /// <summary>Records a result. Returns false if no result was expected for this ID.</summary>
    public bool TryComplete(long requestId)
    {
        for (int i = 0; i < _inFlightProposals.Count; i++)
        {
            if (_inFlightProposals[i].RequestId != requestId)
                continue;
            _inFlightProposals.RemoveAt(i);
            return true;
        }
        return false;
    }

    /// <summary>Advances time, and returns the IDs of the proposals that timed out.</summary>
    public IReadOnlyList<long> TickAndTakeTimedOutIds()
    {
        _currentTick++;
        int timedOutCount = 0;
        while (timedOutCount < _inFlightProposals.Count && _currentTick - _inFlightProposals[timedOutCount].SentAtTick >= timeoutTicks)
            timedOutCount++;
        if (timedOutCount == 0)
            return [];
        List<long> requestIds = _inFlightProposals.GetRange(0, timedOutCount).ConvertAll(sent => sent.RequestId);
        _inFlightProposals.RemoveRange(0, timedOutCount);
        return requestIds;
    }

    /// <summary>Takes the IDs of the sent proposals. Their outcome is unknown after the leader is lost.</summary>
    public IReadOnlyList<long> TakeInFlightIds()
    {
        List<long> requestIds = _inFlightProposals.ConvertAll(sent => sent.RequestId);
        _inFlightProposals.Clear();
        return requestIds;
    }

    /// <summary>Takes the IDs of the proposals that were never sent.</summary>
    public IReadOnlyList<long> TakeUnsentIds()
    {
        List<long> requestIds = _unsentProposals.ConvertAll(proposal => proposal.RequestId);
        _unsentProposals.Clear();
        return requestIds;
    }

    private readonly record struct SentProposal(long RequestId, long SentAtTick);
}
