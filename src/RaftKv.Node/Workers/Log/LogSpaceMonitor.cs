using RaftKv.Node.Threads;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Workers;

/// <summary>Reports that the log has no space for its next segment, and tries to free some. Only the host's timer calls it.</summary>
/// <param name="log">The host's log.</param>
/// <param name="logWriteWorker">Reserves the next segment.</param>
/// <param name="services">The host's clock and logger.</param>
/// <param name="checkpointAllGroups">Checkpoints let the log release entries and reuse their space.</param>
internal sealed class LogSpaceMonitor(WriteAheadLog log, LogWriteWorker logWriteWorker, HostServices services, Action checkpointAllGroups)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(0.5);

    private readonly OptionalTimestamp _lastAttemptAt = new();
    private bool _isOutOfRoom;

    public void Tick()
    {
        if (_isOutOfRoom == log.HasRoom)
        {
            _isOutOfRoom = !log.HasRoom;
            services.LogDiskSpaceChange(_isOutOfRoom ? "the log has no space for its next segment" : null);
        }
        if (!_isOutOfRoom || _lastAttemptAt.Elapsed(services.Clock) < RetryInterval)
            return;
        _lastAttemptAt.SetToNow(services.Clock);
        checkpointAllGroups();
        if (!logWriteWorker.IsDiskFull)
            logWriteWorker.ReserveSegmentSpace();
    }
}
