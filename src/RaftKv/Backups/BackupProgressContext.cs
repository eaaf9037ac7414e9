namespace RaftKv.Backups;

/// <summary>
/// Connects a backup job with a bucket target. It flows with the execution context, because <see cref="IBackupTarget"/> has no parameters for it and
/// an application may wrap the target in one of its own.
/// </summary>
/// <param name="ReportProgress">
/// Called whenever bytes of a request or a response have moved, with the time for which they may continue to move unobserved. Any thread may call it.
/// </param>
/// <param name="ExpectedBytes">The approximate length of the file that is being written, or 0 if it is unknown.</param>
internal sealed record BackupProgressContext(Action<TimeSpan> ReportProgress, long ExpectedBytes)
{
    private static readonly AsyncLocal<BackupProgressContext?> _current = new();

    public static BackupProgressContext? Current { get => _current.Value; set => _current.Value = value; }
}
