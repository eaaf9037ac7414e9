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
    private readonly BlockingJobRunner _threads;
    private readonly BackupReadRetryPolicy _retry;
    private readonly CancellationToken _cancellation;
    private bool _hasReadPlainFile;

    /// <param name="target">The backup target.</param>
    /// <param name="time">Selects the scheduler for threads and pauses.</param>
    /// <param name="reporter">Receives progress and retries. May be null.</param>
    /// <param name="cancellationToken">Cancels each wait, even if the target ignores the token.</param>
    public BackupReader(IBackupTarget target, TimeProvider time, RestoreReporter? reporter, CancellationToken cancellationToken)
        : this(target, time, TimeoutClockOf(target, time), reporter, cancellationToken)
    {
    }

    /// <summary>Lets a test choose the clock of each <see cref="BackupReadAttempt"/>.</summary>
    public BackupReader(
        IBackupTarget target, TimeProvider time, TimeProvider? timeoutClock, RestoreReporter? reporter, CancellationToken cancellationToken)
    {
        (_target, _threads, Reporter, _cancellation) = (target, new BlockingJobRunner(time), reporter, cancellationToken);
        _retry = new BackupReadRetryPolicy(_threads, reporter, timeoutClock);
    }

    private BackupReader(BackupReader other, BackupKeyRing keys) =>
        (_target, _threads, _retry, _cancellation, Reporter, Keys) =
            (other._target, other._threads, other._retry, other._cancellation, other.Reporter, keys);

    public RestoreReporter? Reporter { get; }

    public BackupKeyRing Keys { get; init; } = BackupKeyRing.None;

    /// <summary>The key ID of the file that was read last, or 0 if it was plain.</summary>
    public long LastKeyId { get; private set; }

    public static IBackupTarget ResolveTarget(string? folder, IBackupTarget? target) =>
        target ?? (BucketUrl.IsBucketUrl(folder)
            ? BucketUrl.Open(folder)
            : new FolderTarget(folder ?? throw new ArgumentException("Backups need a folder or a target.", nameof(folder))));

    /// <summary>Returns a reader that also has the given keys.</summary>
    public BackupReader WithKeys(BackupKeyRing keys) => new(this, Keys.Union(keys));

    public IReadOnlyList<string> List() => _retry.Run(ListOnce, static () => "Cannot list the backups", _cancellation);

    /// <summary>Copies any file as it is.</summary>
    public void Copy(string name, Stream destination)
    {
        using BackupDownload download = new(_target, name, _retry, _cancellation);
        foreach (ReadOnlyMemory<byte> piece in download.ReadPieces())
            destination.Write(piece.Span);
    }

    /// <inheritdoc cref="BackupFileCodec.Read" path="/*[not(self::param)]"/>
    public IEnumerable<ReadOnlyMemory<byte>> Read(BackupFileName name)
    {
        using BackupDownload download = new(_target, name, _retry, _cancellation);
        foreach (ReadOnlyMemory<byte> piece in ReadVerified(name, download))
            yield return piece;
    }

    /// <summary>Returns the files in order, and reads the following ones in parallel. Read each content before you request the next file.</summary>
    public IEnumerable<(BackupFileName Name, IEnumerable<ReadOnlyMemory<byte>> Content)> ReadAll(IReadOnlyList<BackupFileName> names)
    {
        using CancellationTokenSource cancellation = CancellationTokenSource.CreateLinkedTokenSource(_cancellation);
        Queue<(BackupDownload Download, Task Ahead)> window = new();
        try
        {
            for (int index = 0; index < names.Count; index++)
            {
                while (window.Count < Math.Min(ReadAheadFilesMax, names.Count - index))
                    window.Enqueue(StartReadAhead(new BackupDownload(_target, names[index + window.Count], _retry, cancellation.Token)));
                yield return (names[index], ReadVerified(names[index], window.Peek().Download));
                Close(window.Dequeue());
            }
        }
        finally
        {
            cancellation.Cancel();
            while (window.TryDequeue(out (BackupDownload, Task) unread))
                Close(unread);
        }
    }

    /// <summary>Describes the target for messages.</summary>
    public override string ToString() => _target.ToString() ?? "the target";

    // Returns null, for no timeout, in two cases. A simulation has only one thread, so it cannot abandon a call. A folder's calls cannot be canceled,
    // and a retry would block in the same way.
    private static TimeProvider? TimeoutClockOf(IBackupTarget target, TimeProvider time) =>
        Scheduler.Of(time) is ThreadScheduler && target is not FolderTarget ? TimeProvider.System : null;

    // Does not wait for the thread, which may hang in the target.
    private static void Close((BackupDownload Download, Task Ahead) file) =>
        _ = file.Ahead.ContinueWith(_ => file.Download.Dispose(), default, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);

    private IEnumerable<ReadOnlyMemory<byte>> ReadVerified(BackupFileName name, BackupDownload download)
    {
        using IEnumerator<ReadOnlyMemory<byte>> pieces = download.ReadPieces().GetEnumerator();
        using ChunkEnumeratorStream file = new(pieces);
        foreach (ReadOnlyMemory<byte> piece in BackupFileCodec.Read(name, file, Keys, keyId => RecordKeyId(name, keyId)))
            yield return piece;
    }

    // Accepts unencrypted files, so that encryption can be enabled for existing backups. Warns about the first such file, because anyone who can
    // write to the target could forge one.
    private void RecordKeyId(BackupFileName name, long keyId)
    {
        if (keyId == 0 && Keys.Current is not null && !_hasReadPlainFile)
            Reporter?.Warn($"{name} is not encrypted, so its authenticity cannot be verified with the encryption key.");
        (LastKeyId, _hasReadPlainFile) = (keyId, _hasReadPlainFile || keyId == 0);
    }

    private IReadOnlyList<string> ListOnce()
    {
        using BackupReadAttempt attempt = _retry.BeginAttempt(_cancellation);
        return attempt.List(_target);
    }

    // Each download gets its own thread, because a target may block.
    private (BackupDownload, Task) StartReadAhead(BackupDownload download) => (download, _threads.Run(() =>
    {
        download.ReadAhead();
        return Task.CompletedTask;
    }));
}
