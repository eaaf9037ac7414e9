using RaftKv.Raft;

namespace RaftKv.Node.Driver;

/// <summary>
/// Returns each Ready to the core as soon as it is unused. The log uses a Ready until it reports the Ready as persisted. Messages need no tracking,
/// provided that the transport does not retain them after sending. The core itself tracks the entries to be applied.
/// </summary>
internal sealed class InFlightReadyTracker(RaftCore core)
{
    private readonly Queue<(Ready Ready, long Number)> _readysInLog = new();

    /// <summary>The number of the last Ready taken.</summary>
    public long LastReadyNumber { get; private set; }

    /// <summary>Every Ready up to this number has been returned to the core.</summary>
    public long LastReturnedReadyNumber => _readysInLog.TryPeek(out (Ready Ready, long Number) oldest) ? oldest.Number - 1 : LastReadyNumber;

    public void OnDispatched(Ready ready, bool isSentToLog)
    {
        LastReadyNumber = ready.Number;
        if (isSentToLog)
            _readysInLog.Enqueue((ready, ready.Number));
        else
            core.Return(ready);
    }

    /// <summary>Records that the log has finished with all Readys up to a number.</summary>
    public void OnPersisted(long readyNumber)
    {
        while (_readysInLog.TryPeek(out (Ready Ready, long Number) oldest) && oldest.Number <= readyNumber)
            core.Return(_readysInLog.Dequeue().Ready);
    }
}
