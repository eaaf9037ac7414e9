namespace RaftKv.Leases;

/// <summary>The lease requests that wait for a datagram to the leader. The renewals of holds go first. Not thread-safe.</summary>
internal sealed class UnsentLeaseCallQueue
{
    private readonly Queue<LocalLeaseCall> _holdRenewals = new();
    private readonly Queue<LocalLeaseCall> _otherCalls = new();

    public int Count => _holdRenewals.Count + _otherCalls.Count;

    public void Add(LocalLeaseCall call) => (call.IsForHold ? _holdRenewals : _otherCalls).Enqueue(call);

    /// <summary>Removes and returns the next calls that have not ended.</summary>
    public List<LocalLeaseCall> Take(int countMax)
    {
        List<LocalLeaseCall> calls = [];
        while (calls.Count < countMax && (_holdRenewals.TryDequeue(out LocalLeaseCall? call) || _otherCalls.TryDequeue(out call)))
        {
            if (!call.HasCallerStoppedWaiting)
                calls.Add(call);
        }
        return calls;
    }

    /// <summary>Removes the calls at the front that have ended.</summary>
    public void DropEndedCalls()
    {
        DropEndedCalls(_holdRenewals);
        DropEndedCalls(_otherCalls);
    }

    public void Clear()
    {
        _holdRenewals.Clear();
        _otherCalls.Clear();
    }

    private static void DropEndedCalls(Queue<LocalLeaseCall> calls)
    {
        while (calls.TryPeek(out LocalLeaseCall? call) && call.HasCallerStoppedWaiting)
            calls.Dequeue();
    }
}
