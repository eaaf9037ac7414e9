using RaftKv.Encryption;
using RaftKv.Node.Threads;

namespace RaftKv.Backups;

/// <summary>Reads files from a backup target for a restore, and retries what fails. The methods block the calling thread.</summary>
internal sealed class BackupReader
{
    /// <summary>
    /// How many files are read in parallel. Each holds <see cref="BackupDownload.ReadAheadBytesMax"/> and the buffer of its stream.
    /// </summary>
    public const int ReadAheadFilesMax = 32;

    private readonly IBackupTarget _target;
    private readonly BlockingJobRunner _jobRunner;
    private readonly BackupReadRetryPolicy _retryPolicy;
    private readonly CancellationToken _cancellation;

    /// <param name="target">The backup target.</param>
    /// <param name="timeProvider">Selects the scheduler for threads and pauses.</param>
    /// <param name="reporter">Receives progress and retries. May be null.</param>
    /// <param name="cancellationToken">Cancels each wait, even if the target ignores the token.</param>
    public BackupReader(IBackupTarget target, TimeProvider timeProvider, RestoreProgressReporter? reporter, CancellationToken cancellationToken)
        : this(target, timeProvider, TimeoutClockOf(target, timeProvider), reporter, cancellationToken)
    {
    }

    /// <summary>Lets a test choose the clock of each <see cref="BackupReadAttempt"/>.</summary>
    public BackupReader(
        IBackupTarget target, TimeProvider timeProvider, TimeProvider? timeoutClock, RestoreProgressReporter? reporter,
        CancellationToken cancellationToken)
    {
        (_target, _jobRunner, Reporter, _cancellation) = (target, new BlockingJobRunner(timeProvider), reporter, cancellationToken);
        _retryPolicy = new BackupReadRetryPolicy(_jobRunner, reporter, timeoutClock);
    }

    private BackupReader(BackupReader other, BackupKeyRing keys) =>
        (_target, _jobRunner, _retryPolicy, _cancellation, Reporter, DecryptionKeys) =
            (other._target, other._jobRunner, other._retryPolicy, other._cancellation, other.Reporter, keys);

    public RestoreProgressReporter? Reporter { get; }

    public BackupKeyRing DecryptionKeys { get; init; } = BackupKeyRing.None;

    /// <summary>The key ID of the file that was read last, or 0 if it was plain.</summary>
    public long LastFileEncryptionKeyId { get; private set; }

    public static IBackupTarget ResolveTarget(string? folder, IBackupTarget? target) =>
        target ?? (BucketUrlResolver.IsBucketUrl(folder)
            ? BucketUrlResolver.CreateBackupTarget(folder)
            : new FolderBackupTarget(folder
                ?? throw new ArgumentException("No backup location is configured. Specify a folder or a target.", nameof(folder))));

    /// <summary>Returns a reader that also has the given keys.</summary>
    public BackupReader WithAdditionalKeys(BackupKeyRing keys) => new(this, DecryptionKeys.Union(keys));

    public IReadOnlyList<string> ListFileNames() => _retryPolicy.RunWithRetries(ListOnce, static () => "Cannot list the backups", _cancellation);

    /// <summary>Copies any file as it is.</summary>
    public void CopyRawFile(string name, Stream destination)
    {
        using BackupDownload download = new(_target, name, _retryPolicy, _cancellation);
        foreach (ReadOnlyMemory<byte> piece in download.ReadPieces())
            destination.Write(piece.Span);
    }

    /// <inheritdoc cref="BackupFileCodec.DecodeAndVerify" path="/*[not(self::param)]"/>
    public IEnumerable<ReadOnlyMemory<byte>> ReadFile(BackupFileName name)
    {
        using BackupDownload download = new(_target, name, _retryPolicy, _cancellation);
        foreach (ReadOnlyMemory<byte> piece in ReadVerified(name, download))
            yield return piece;
    }

    /// <summary>Returns the files in order, and reads the following ones in parallel. Read each content before you request the next file.</summary>
    public IEnumerable<(BackupFileName Name, IEnumerable<ReadOnlyMemory<byte>> Content)> ReadFiles(IReadOnlyList<BackupFileName> names)
    {
        using CancellationTokenSource cancellation = CancellationTokenSource.CreateLinkedTokenSource(_cancellation);
        Queue<(BackupDownload Download, Task Ahead)> readAheadQueue = new();
        try
        {
            for (int index = 0; index < names.Count; index++)
            {
                while (readAheadQueue.Count < Math.Min(ReadAheadFilesMax, names.Count - index))
                    readAheadQueue.Enqueue(
                        StartReadAhead(new BackupDownload(_target, names[index + readAheadQueue.Count], _retryPolicy, cancellation.Token)));
                yield return (names[index], ReadVerified(names[index], readAheadQueue.Peek().Download));
                CloseDownload(readAheadQueue.Dequeue());
            }
        }
        finally
        {
            cancellation.Cancel();
            while (readAheadQueue.TryDequeue(out (BackupDownload, Task) unreadDownload))
                CloseDownload(unreadDownload);
        }
    }

    /// <summary>Describes the target for messages.</summary>
    public override string ToString() => _target.ToString() ?? "the target";

    // Returns null, for no timeout, in two cases. A simulation has only one thread, so it cannot abandon a call. A folder's calls cannot be canceled,
    // and a retry would block in the same way.
    private static TimeProvider? TimeoutClockOf(IBackupTarget target, TimeProvider timeProvider) =>
        Scheduler.FromTimeProvider(timeProvider) is ThreadScheduler && target is not FolderBackupTarget ? TimeProvider.System : null;

    // Does not wait for the thread, which may hang in the target.
    private static void CloseDownload((BackupDownload Download, Task Ahead) readAhead) =>
        _ = readAhead.Ahead.ContinueWith(
            _ => readAhead.Download.Dispose(), default, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);

    private IEnumerable<ReadOnlyMemory<byte>> ReadVerified(BackupFileName name, BackupDownload download)
    {
        using IEnumerator<ReadOnlyMemory<byte>> pieces = download.ReadPieces().GetEnumerator();
        using ChunkEnumeratorStream file = new(pieces);
        foreach (ReadOnlyMemory<byte> piece in BackupFileCodec.DecodeAndVerify(name, file, DecryptionKeys, keyId => LastFileEncryptionKeyId = keyId))
            yield return piece;
    }

    private IReadOnlyList<string> ListOnce()
    {
        using BackupReadAttempt attempt = _retryPolicy.BeginAttempt(_cancellation);
        return attempt.ListFileNames(_target);
    }

    // Each download gets its own thread, because a target may block.
    private (BackupDownload, Task) StartReadAhead(BackupDownload download) => (download, _jobRunner.Run(() =>
    {
        download.ReadAhead();
        return Task.CompletedTask;
    }));
}
