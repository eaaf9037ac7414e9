namespace RaftKv.Backups;

/// <summary>
/// Looks for truncation in the files that the newest state needs, a few at a time and beside the rounds. Each file was verified when it was
/// written, so only its end is read. A stream that cannot seek is read completely, within a budget.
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

    /// <summary>The job that runs or ran last.</summary>
    public BackupJob? Job => _job;

    private bool IsIdle => _job is not { Running.IsCompleted: false };

    /// <summary>Names the files to check, unless some of the previous ones are left.</summary>
    public void Plan(IEnumerable<BackupName> files)
    {
        if (_unchecked.Count > 0)
            return;
        foreach (BackupName file in files)
            _unchecked.Enqueue(file);
    }

    public void Clear() => _unchecked.Clear();

    /// <summary>Returns what the last job found, once.</summary>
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
            // The next listing shows a file that is missing.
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
