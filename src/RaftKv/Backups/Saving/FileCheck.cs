namespace RaftKv.Backups;

/// <summary>
/// Checks the files that the newest state needs for truncation, a few at a time, concurrently with the backup rounds. Each file was verified when it
/// was written, so only its end is read. A stream that cannot seek is read completely, within a byte budget.
/// </summary>
internal sealed class FileCheck(BackupSettings settings, Func<BackupJob> newJob, TimeProvider time)
{
    // About 2 GiB a day with the default interval.
    private const double BytesPerInterval = 256 * 1024;

    private readonly Queue<BackupName> _unchecked = new();
    private volatile BackupJob? _job;
    private (BackupName File, string Defect)? _found;
    private long _bytesRead;
    private (long Since, double Intervals) _rest;

    /// <summary>The running job, or the finished one until its result is taken.</summary>
    public BackupJob? Job => _job;

    private bool IsIdle => _job is not { Running.IsCompleted: false };

    /// <summary>Queues files to check. Does nothing while files from the previous call remain.</summary>
    public void Plan(IEnumerable<BackupName> files)
    {
        if (_unchecked.Count > 0)
            return;
        foreach (BackupName file in files)
            _unchecked.Enqueue(file);
    }

    public void Clear() => _unchecked.Clear();

    /// <summary>Returns the defect that the finished job found, or null. Each result is returned only once.</summary>
    /// <exception cref="Exception">The target has failed.</exception>
    public (BackupName File, string Defect)? TakeResult()
    {
        if (!IsIdle || _job is not { } ended)
            return null;
        (_job, _rest) = (null, (time.GetTimestamp(), _bytesRead / BytesPerInterval));
        ended.Running!.GetAwaiter().GetResult();
        return _found;
    }

    /// <summary>Starts a job for the next files if the budget allows it.</summary>
    public void Start(int count)
    {
        if (_job is not null || _unchecked.Count == 0 || time.GetElapsedTime(_rest.Since) / settings.Interval < _rest.Intervals)
            return;
        BackupName[] files = [.. Enumerable.Range(0, Math.Min(count, _unchecked.Count)).Select(_ => _unchecked.Dequeue())];
        BackupJob job = newJob();
        (_found, _bytesRead) = (null, 0);
        job.Start(() => RunAsync(job, files));
        _job = job;
    }

    private async Task RunAsync(BackupJob job, BackupName[] files)
    {
        foreach (BackupName name in files)
        {
            job.Step();
            // Skip a missing file. The next audit detects it.
            using Stream? file = await job.OpenAsync(name).InPlace();
            try
            {
                if (file is { CanSeek: false })
                    _bytesRead += job.Paced(BackupFrames.Read(name, file)).Sum(static piece => (long)piece.Length);
                else if (file is not null && !BackupFrames.HasEnd(file))
                    throw new InvalidDataException("it is cut off");
            }
            catch (InvalidDataException damage)
            {
                _found = (name, damage.Message);
                return;
            }
        }
    }
}
