namespace RaftKv.Backups;

/// <summary>
/// Checks that the files needed to restore the newest state are readable and not truncated. It checks a few at a time, concurrently with backups.
/// Each file was verified when it was written, so only its end is read. A stream that cannot seek is read completely, within a byte budget.
/// </summary>
internal sealed class BackupFileChecker(BackupSettings settings, Func<BackupJob> createJob, TimeProvider timeProvider)
{
    // About 2 GiB a day with the default interval.
    private const double ReadBytesPerBackupInterval = 256 * 1024;

    // A file is unusable if it fails this often in a row, although the target could be listed before each retry.
    private const int AttemptsMax = 5;

    private readonly Queue<BackupFileName> _uncheckedFiles = new();
    private volatile BackupJob? _job;
    private BackupFileName? _fullBackupToOpen;
    private (BackupFileName File, Exception Cause)? _failedCheck;
    private (BackupFileName File, int Attempts)? _fileToRetry;
    private bool _isResultWanted;
    private long _bytesRead;
    private (long Since, double Intervals) _cooldown;

    /// <summary>The running job, or the finished one until its result is taken.</summary>
    public BackupJob? Job => _job;

    /// <summary>Whether a file has failed and waits for a retry. List the target first, so that an outage is not blamed on the file.</summary>
    public bool HasFileToRetry => _fileToRetry is not null && _job is null;

    private bool IsIdle => _job is not { Completion.IsCompleted: false };

    /// <summary>
    /// Queues the files to check, unless files from the previous call remain. The next job always opens the full backup, because lifecycle rules
    /// archive the oldest and largest files first.
    /// </summary>
    public void EnqueueFilesIfQueueEmpty(BackupFileName fullBackup, IEnumerable<BackupFileName> changeFiles)
    {
        _fullBackupToOpen = fullBackup;
        if (_uncheckedFiles.Count > 0)
            return;
        foreach (BackupFileName file in changeFiles.Prepend(fullBackup))
            _uncheckedFiles.Enqueue(file);
    }

    /// <summary>Forgets all planned files, and the result of a running job.</summary>
    public void Clear()
    {
        _uncheckedFiles.Clear();
        (_fullBackupToOpen, _fileToRetry, _isResultWanted) = (null, null, false);
    }

    /// <summary>Returns the defect that the finished job found, or null. Each result is returned only once.</summary>
    public (BackupFileName File, string Defect)? TakeFoundDefect()
    {
        if (!IsIdle || _job is null)
            return null;
        _job = null;
        if (_bytesRead > 0)
            _cooldown = (timeProvider.GetTimestamp(), _bytesRead / ReadBytesPerBackupInterval);
        int attemptCount = 1 + (_fileToRetry?.Attempts ?? 0);
        _fileToRetry = null;
        if (!_isResultWanted || _failedCheck is not var (file, cause))
            return null;
        if (cause is InvalidDataException || attemptCount == AttemptsMax)
            return (file, cause.Message);
        _fileToRetry = (file, attemptCount);
        return null;
    }

    /// <summary>Starts a job for a file that has failed, or else for the next files that the budget allows.</summary>
    public void StartCheckJob(int fileCount)
    {
        if (_job is not null)
            return;
        if (timeProvider.GetElapsedTime(_cooldown.Since) / settings.Interval < _cooldown.Intervals)
            fileCount = 0;
        BackupFileName[] files = _fileToRetry is var (suspectFile, _)
            ? [suspectFile]
            : [.. Enumerable.Range(0, Math.Min(fileCount, _uncheckedFiles.Count)).Select(_ => _uncheckedFiles.Dequeue())];
        BackupFileName? fileToOpenWithoutReading = _fileToRetry is not null || files.Contains(_fullBackupToOpen) ? null : _fullBackupToOpen;
        _fullBackupToOpen = null;
        if (files.Length == 0 && fileToOpenWithoutReading is null)
            return;
        BackupJob job = createJob();
        (_failedCheck, _bytesRead, _isResultWanted) = (null, 0, true);
        job.Start(() => RunAsync(job, fileToOpenWithoutReading is null ? files : [fileToOpenWithoutReading, .. files], fileToOpenWithoutReading));
        _job = job;
    }

    private async Task RunAsync(BackupJob job, BackupFileName[] files, BackupFileName? fileToOpenWithoutReading)
    {
        foreach (BackupFileName name in files)
        {
            job.RecordProgressAndThrottle();
            try
            {
                // Skip a missing file. The next audit detects it.
                using Stream? file = await job.TryOpenFileAsync(name).InPlace();
                if (file is null || name == fileToOpenWithoutReading)
                    continue;
                if (!file.CanSeek)
                    _bytesRead += job.ReadFile(name, file).Sum(static piece => (long)piece.Length);
                else if (!BackupFrameCodec.HasFinalFrame(file))
                    throw new InvalidDataException("it is cut off");
            }
            catch (Exception e) when (!job.IsCancelled)
            {
                _failedCheck = (name, e);
                return;
            }
        }
    }
}
