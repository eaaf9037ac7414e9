namespace RaftKv.Backups;

/// <summary>
/// Checks that the files needed to restore the newest state are readable and not truncated. It checks a few at a time, concurrently with backups.
/// Each file was verified when it was written, so only its end is read. A stream that cannot seek is read completely, within a byte budget.
/// </summary>
internal sealed class BackupFileChecker(BackupSettings settings, Func<BackupJob> newJob, TimeProvider time)
{
    // About 2 GiB a day with the default interval.
    private const double BytesPerInterval = 256 * 1024;

    // A file is unusable if it fails this often in a row, although the target could be listed before each retry.
    private const int AttemptsMax = 5;

    private readonly Queue<BackupName> _unchecked = new();
    private volatile BackupJob? _job;
    private BackupName? _full;
    private (BackupName File, Exception Cause)? _failed;
    private (BackupName File, int Attempts)? _suspect;
    private bool _isResultWanted;
    private long _bytesRead;
    private (long Since, double Intervals) _cooldown;

    /// <summary>The running job, or the finished one until its result is taken.</summary>
    public BackupJob? Job => _job;

    /// <summary>Whether a file has failed and waits for a retry. List the target first, so that an outage is not blamed on the file.</summary>
    public bool HasSuspect => _suspect is not null && _job is null;

    private bool IsIdle => _job is not { Completion.IsCompleted: false };

    /// <summary>
    /// Queues the files to check, unless files from the previous call remain. The next job always opens the full backup, because lifecycle rules
    /// archive the oldest and largest files first.
    /// </summary>
    public void Enqueue(BackupName full, IEnumerable<BackupName> changes)
    {
        _full = full;
        if (_unchecked.Count > 0)
            return;
        foreach (BackupName file in changes.Prepend(full))
            _unchecked.Enqueue(file);
    }

    /// <summary>Forgets all planned files, and the result of a running job.</summary>
    public void Clear()
    {
        _unchecked.Clear();
        (_full, _suspect, _isResultWanted) = (null, null, false);
    }

    /// <summary>Returns the defect that the finished job found, or null. Each result is returned only once.</summary>
    public (BackupName File, string Defect)? TakeResult()
    {
        if (!IsIdle || _job is null)
            return null;
        _job = null;
        if (_bytesRead > 0)
            _cooldown = (time.GetTimestamp(), _bytesRead / BytesPerInterval);
        int attempts = 1 + (_suspect?.Attempts ?? 0);
        _suspect = null;
        if (!_isResultWanted || _failed is not var (file, cause))
            return null;
        if (cause is InvalidDataException || attempts == AttemptsMax)
            return (file, cause.Message);
        _suspect = (file, attempts);
        return null;
    }

    /// <summary>Starts a job for a file that has failed, or else for the next files that the budget allows.</summary>
    public void Start(int count)
    {
        if (_job is not null)
            return;
        if (time.GetElapsedTime(_cooldown.Since) / settings.Interval < _cooldown.Intervals)
            count = 0;
        BackupName[] files = _suspect is var (suspect, _)
            ? [suspect]
            : [.. Enumerable.Range(0, Math.Min(count, _unchecked.Count)).Select(_ => _unchecked.Dequeue())];
        BackupName? openOnlyFile = _suspect is not null || files.Contains(_full) ? null : _full;
        _full = null;
        if (files.Length == 0 && openOnlyFile is null)
            return;
        BackupJob job = newJob();
        (_failed, _bytesRead, _isResultWanted) = (null, 0, true);
        job.Start(() => RunAsync(job, openOnlyFile is null ? files : [openOnlyFile, .. files], openOnlyFile));
        _job = job;
    }

    private async Task RunAsync(BackupJob job, BackupName[] files, BackupName? openOnlyFile)
    {
        foreach (BackupName name in files)
        {
            job.ReportProgress();
            try
            {
                // Skip a missing file. The next audit detects it.
                using Stream? file = await job.OpenAsync(name).InPlace();
                if (file is null || name == openOnlyFile)
                    continue;
                if (!file.CanSeek)
                    _bytesRead += job.ReadFile(name, file).Sum(static piece => (long)piece.Length);
                else if (!BackupFrames.HasFinalFrame(file))
                    throw new InvalidDataException("it is cut off");
            }
            catch (Exception e) when (!job.IsCancelled)
            {
                _failed = (name, e);
                return;
            }
        }
    }
}
