using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>
/// Tracks the Readys that the log is still using. The log uses a Ready until it reports the Ready as persisted. Messages need no tracking, provided
/// that the transport does not retain them after sending. The core itself tracks the entries to be applied.
/// </summary>
internal sealed class InFlightReadyTracker(RaftCore core)
{
    private readonly Queue<TrackedReady> _inFlightReadies = new();
    private long _persistedReadyNumber;

    /// <summary>The number of the last Ready taken.</summary>
    public long LastReadyNumber { get; private set; }

    /// <summary>Every Ready up to this number has been returned to the core.</summary>
    public long LastReturnedReadyNumber => _inFlightReadies.TryPeek(out TrackedReady oldestReady) ? oldestReady.Number - 1 : LastReadyNumber;

    public void Add(Ready ready, bool isSentToLog)
    {
        LastReadyNumber = ready.Number;
        _inFlightReadies.Enqueue(new TrackedReady(ready, ready.Number, isSentToLog));
    }

    /// <summary>Records that the log has finished with all Readys up to a number.</summary>
    public void OnPersisted(long readyNumber) => _persistedReadyNumber = Math.Max(_persistedReadyNumber, readyNumber);

    /// <summary>Returns the Readys that are no longer in use to the core.</summary>
    public void ReturnCompletedToCore()
    {
        while (_inFlightReadies.TryPeek(out TrackedReady oldestReady) && (!oldestReady.IsSentToLog || oldestReady.Number <= _persistedReadyNumber))
        {
            _inFlightReadies.Dequeue();
            core.Return(oldestReady.Ready);
        }
    }

    private readonly record struct TrackedReady(Ready Ready, long Number, bool IsSentToLog);
}
