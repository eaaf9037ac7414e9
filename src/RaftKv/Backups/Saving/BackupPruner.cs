using RaftKv.Raft;

namespace RaftKv.Backups;

/// <summary>
/// Deletes the files that <see cref="BackupRetentionPolicy"/> no longer needs, concurrently with the backup rounds. If the target refuses a deletion,
/// the pruner continues with the older files, because a bucket's retention lock expires for those first. A refused deletion never fails a backup.
/// </summary>
internal sealed class BackupPruner(BackupSettings settings, Func<BackupJob> createJob, TimeProvider timeProvider, NodeId localNodeId)
{
    private volatile BackupJob? _job;
    private volatile string? _failure;

    // Start with a pass, because an earlier leader may have stopped in the middle of one.
    private bool _isPruningRequested = true;
    private (long Since, TimeSpan Time) _backoff;

    public BackupJob? Job => _job;

    /// <summary>Why files were left behind, or null once a pass has deleted all of its files.</summary>
    public string? Failure => _job is { Completion.IsCompleted: false } job && job.TimeSinceProgress > settings.Timeout
        ? $"{settings.Target} made no progress for {settings.Timeout}."
        : _failure;

    /// <summary>Whether a pass was requested and can begin.</summary>
    public bool CanStartRequestedPruning => _isPruningRequested && IsIdle;

    private bool IsIdle => _job is not { Completion.IsCompleted: false };

    public void RequestPruning() => _isPruningRequested = true;

    /// <summary>Starts a pass if one was requested, or if a failed one is due again.</summary>
    /// <param name="history">The cluster's files, as just listed.</param>
    /// <param name="state">The recorded backup state.</param>
    public void StartPruningIfDue(BackupHistory history, BackupState state)
    {
        if (state.LastFullBackup is null || !IsIdle
            || !(_isPruningRequested || (_failure is not null && timeProvider.GetElapsedTime(_backoff.Since) >= _backoff.Time)))
            return;
        _isPruningRequested = false;
        BackupFileName[] files = [.. BackupRetentionPolicy.FindOutdatedFiles(history, state, settings.FullBackupsToKeep)];
        if (files.Length == 0 && _failure is null)
            return;
        BackupJob job = createJob();
        job.Start(() => RunAsync(job, files));
        _job = job;
    }

    /// <summary>Records the failure of a deletion, if any. Of consecutive failures, only the first is logged.</summary>
    public void RecordFailure(string? failure)
    {
        if (failure is not null && Interlocked.Exchange(ref _failure, failure) is null)
            BackupLog.PruningFailed(settings.Logger, localNodeId, failure);
    }

    private async Task RunAsync(BackupJob job, BackupFileName[] files)
    {
        bool hasFailed = false;
        foreach (BackupFileName file in files)
        {
            string? failure = await job.TryDeleteAsync(file).InPlace();
            RecordFailure(failure);
            hasFailed |= failure is not null;
            job.RecordProgressAndThrottle();
        }
        // Double the pause, up to the interval of full backups. A retention lock can last for months, and each pass tries every locked file.
        TimeSpan pause = 2 * (_backoff.Time + job.Elapsed + settings.Interval);
        _backoff = hasFailed ? (timeProvider.GetTimestamp(), pause < settings.FullBackupInterval ? pause : settings.FullBackupInterval) : default;
        if (!hasFailed)
            _failure = null;
    }
}
