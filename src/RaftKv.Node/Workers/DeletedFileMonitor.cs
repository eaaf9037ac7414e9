using RaftKv.Node.Threads;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Workers;

/// <summary>Periodically checks that a host's files still exist. The check runs on a worker, so that no tick and no write waits for it.</summary>
/// <param name="detector">The check.</param>
/// <param name="workThreads">Runs the check. What a job throws there faults the host.</param>
/// <param name="clock">The clock.</param>
internal sealed class DeletedFileMonitor(DeletedFileDetector detector, Executor workThreads, TimeProvider clock)
{
    private readonly OptionalTimestamp _checkedAt = new();

    // Stays true after a check has failed.
    private volatile bool _isChecking;

    /// <summary>Starts a check if one is due. Called by one thread at a time.</summary>
    public void Tick()
    {
        _checkedAt.SetToNowIfUnset(clock);
        if (_isChecking || _checkedAt.Elapsed(clock) < DeletedFileDetector.Interval)
            return;
        _checkedAt.SetToNow(clock);
        _isChecking = true;
        workThreads.Enqueue(Check);
    }

    private void Check()
    {
        detector.ThrowIfDeleted();
        _isChecking = false;
    }
}
