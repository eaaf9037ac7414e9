using RaftKv.Backups.Buckets;
using RaftKv.Node.Threads;

namespace RaftKv.Backups;

/// <summary>
/// One attempt of a restore to list a target, or to open and read a file. A call that makes no progress for <see cref="IdleTimeMax"/>
/// is cancelled and abandoned. All calls share one token, because an open stream may keep it.
/// </summary>
internal sealed class BackupReadAttempt : IDisposable
{
    private readonly Lock _lock = new();
    private readonly bool _hasTimeout;
    private readonly CancellationToken _restoreCancellation;
    private readonly CancellationTokenSource _timeoutSource;
    private readonly CancellationTokenSource _linkedSource;
    private Task _callTask = Task.CompletedTask;
    private Stream? _file;
    private bool _isCallInFlight;

    /// <param name="clock">Measures the timeout. If it is null, calls run on the caller's thread and never time out.</param>
    /// <param name="cancellationToken">Cancels the restore.</param>
    public BackupReadAttempt(TimeProvider? clock, CancellationToken cancellationToken)
    {
        (_hasTimeout, _restoreCancellation) = (clock is not null, cancellationToken);
        _timeoutSource = new CancellationTokenSource(Timeout.InfiniteTimeSpan, clock ?? TimeProvider.System);
        _linkedSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _timeoutSource.Token);
    }

    public TimeSpan IdleTimeMax { get; init; } = BucketRequest.IdleTimeMax;

    public IReadOnlyList<string> ListFileNames(IBackupTarget target) =>
        CallWithTimeout(() => target.ListAsync(_linkedSource.Token).GetAwaiter().GetResult());

    /// <summary>Opens a file, which this attempt owns.</summary>
    public Stream Open(IBackupTarget target, string name) =>
        CallWithTimeout(() => _file = target.OpenAsync(name, _linkedSource.Token).GetAwaiter().GetResult());

    /// <summary>Runs a call that may block. If this method throws, the call may still be running.</summary>
    public T CallWithTimeout<T>(Func<T> call)
    {
        _restoreCancellation.ThrowIfCancellationRequested();
        if (!_hasTimeout)
            return call();
        T result = default!;
        SetCallInFlight(true);
        try
        {
            // The call gets its own thread, because a target may block and ignore the token.
            _callTask = ThreadScheduler.Instance.RunAsync(() =>
            {
                BackupProgressContext.Current = new BackupProgressContext(ExtendDeadline, ExpectedBytes: 0);
                result = call();
                return Task.CompletedTask;
            });
            ThreadScheduler.Instance.BlockUntilCompleted(_callTask, _linkedSource.Token);
            _callTask.GetAwaiter().GetResult();
            return result;
        }
        catch (Exception) when (_linkedSource.IsCancellationRequested)
        {
            _restoreCancellation.ThrowIfCancellationRequested();
            throw new IOException($"The backup target made no progress for {IdleTimeMax.TotalSeconds} s.");
        }
        finally
        {
            SetCallInFlight(false);
        }
    }

    /// <summary>Closes the file. If an abandoned call is still using or opening the file, it is closed when that call ends.</summary>
    public void Dispose()
    {
        if (_callTask.IsCompleted)
            Close();
        else
            _ = _callTask.ContinueWith(_ => Close(), default, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
    }

    private void Close()
    {
        // The failure of an abandoned call was already reported as a timeout or a cancellation.
        _ = _callTask.Exception;
        _file?.Dispose();
        _linkedSource.Dispose();
        _timeoutSource.Dispose();
    }

    // The timeout runs only during a call, because a prefetched file may be idle for a long time before the restore reads it.
    private void SetCallInFlight(bool isInFlight)
    {
        lock (_lock)
        {
            _isCallInFlight = isInFlight;
#pragma warning disable RS0030 // The source has a TimeProvider.
            _timeoutSource.CancelAfter(isInFlight ? IdleTimeMax : Timeout.InfiniteTimeSpan);
#pragma warning restore RS0030
        }
    }

    private void ExtendDeadline(TimeSpan transitTime)
    {
        lock (_lock)
        {
            if (_isCallInFlight)
#pragma warning disable RS0030 // The source has a TimeProvider.
                _timeoutSource.CancelAfter(IdleTimeMax + transitTime);
#pragma warning restore RS0030
        }
    }
}
