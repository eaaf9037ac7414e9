using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>
/// Tracks the Readys that the log is still using. The log uses a Ready until it reports the Ready as persisted. Messages need no tracking, provided
/// that the transport does not retain them after sending. The core itself tracks the entries to be applied.
/// </summary>
internal sealed class InFlightReadyTracker(RaftCore core)
{
    private readonly Queue<TrackedReady> _inUse = new();
    private long _persistedNumber;

    /// <summary>The number of the last Ready taken.</summary>
    public long LastNumber { get; private set; }

    /// <summary>Every Ready up to this number has been returned to the core.</summary>
    public long ReturnedThrough => _inUse.TryPeek(out TrackedReady first) ? first.Number - 1 : LastNumber;

    public void Add(Ready ready, bool isSentToLog)
    {
        LastNumber = ready.Number;
        _inUse.Enqueue(new TrackedReady(ready, ready.Number, isSentToLog));
    }

    /// <summary>Records that the log has finished with all Readys up to a number.</summary>
    public void OnPersisted(long number) => _persistedNumber = Math.Max(_persistedNumber, number);

    /// <summary>Returns the Readys that are no longer in use to the core.</summary>
    public void ReturnCompleted()
    {
        while (_inUse.TryPeek(out TrackedReady first) && (!first.IsSentToLog || first.Number <= _persistedNumber))
        {
            _inUse.Dequeue();
            core.Return(first.Ready);
        }
    }

    private readonly record struct TrackedReady(Ready Ready, long Number, bool IsSentToLog);
}
