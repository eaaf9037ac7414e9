using System.Diagnostics.CodeAnalysis;
using RaftKv.Calls;
using RaftKv.Encryption;
using RaftKv.Node.Threads;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>
/// A unit of backup work that runs on its own thread. Canceling it releases its view of the store, even if the thread hangs in the target.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A thread that hangs in the target may use the token at any time.")]
internal sealed class BackupJob
{
    private readonly CancellationTokenSource _cancellation = new();
    private readonly Lock _lock = new();
    private readonly StoreReader _storeReader;
    private readonly IBackupTarget _target;
    private readonly BackupKeyRing _encryptionKeys;
    private readonly BlockingJobRunner _jobRunner;
    private readonly WorkThrottle _throttle;
    private readonly long _startTimestamp;
    private (MvccStore Store, IDisposable View)? _openView;

    public BackupJob(IBackupTarget target, BackupKeyRing keys, StoreReader storeReader, BlockingJobRunner jobRunner)
    {
        (_target, _encryptionKeys, _storeReader, _jobRunner, _startTimestamp) =
            (target, keys, storeReader, jobRunner, jobRunner.Clock.GetTimestamp());
        _throttle = new WorkThrottle(
            jobRunner.Clock, pauseDuration => jobRunner.Sleep(pauseDuration, _cancellation.Token), jobRunner.Scheduler.ProcessorCount);
    }

    /// <summary>Completes when the work has finished. Null until <see cref="Start"/> is called.</summary>
    public Task? Completion { get; private set; }

    /// <summary>How long the work took.</summary>
    public TimeSpan FinalDuration { get; private set; }

    public bool IsCancelled => _cancellation.IsCancellationRequested;

    public TimeSpan Elapsed => _jobRunner.Clock.GetElapsedTime(_startTimestamp);

    /// <summary>The time since the job last made progress.</summary>
    public TimeSpan TimeSinceProgress => _throttle.TimeSinceProgress;

    /// <param name="work">The work.</param>
    /// <param name="expectedBytes">The approximate length of the file that the work writes, or 0 if it is unknown.</param>
    public void Start(Func<Task> work, long expectedBytes = 0) => Completion = _jobRunner.Run(async () =>
    {
        BackupProgressContext.Current = new BackupProgressContext(_throttle.RecordProgress, expectedBytes);
        try
        {
            await work().InPlace();
        }
        finally
        {
            CloseView();
            FinalDuration = Elapsed;
        }
    });

    /// <summary>Opens a view of the store. The view's pages are not reused until <see cref="CloseView"/> is called.</summary>
    public T OpenView<T>(Func<MvccStore, T> open)
        where T : IDisposable => _storeReader.WithPinnedStore(store =>
    {
        lock (_lock)
        {
            _cancellation.Token.ThrowIfCancellationRequested();
            _openView?.View.Dispose();
            T view = open(store);
            _openView = (store, view);
            return view;
        }
    });

    /// <summary>Reads from the held view. Throws if the view was released, or if the store was replaced since the view was opened.</summary>
    public T ReadFromOpenView<T>(Func<T> read) => _storeReader.WithPinnedStore(store =>
    {
        lock (_lock)
        {
            return _openView?.Store == store ? read() : throw new OperationCanceledException("The backup was canceled.");
        }
    });

    public void CloseView()
    {
        lock (_lock)
        {
            _openView?.View.Dispose();
            _openView = null;
        }
    }

    public void Cancel()
    {
        try
        {
            _cancellation.Cancel();
        }
        finally
        {
            CloseView();
        }
    }

    /// <summary>Records progress, and pauses if the throttle requires it.</summary>
    public void RecordProgressAndThrottle()
    {
        _throttle.ThrottleAfterStep();
        _cancellation.Token.ThrowIfCancellationRequested();
    }

    public InPlaceAwait.Awaitable<IReadOnlyList<string>> ListFiles() => _jobRunner.Wait(_target.ListAsync(_cancellation.Token), _cancellation.Token);

    /// <summary>Deletes a file. Returns why that failed, or null.</summary>
    public async Task<string?> TryDeleteAsync(string name)
    {
        try
        {
            await _jobRunner.Wait(_target.DeleteAsync(name, _cancellation.Token), _cancellation.Token);
            return null;
        }
        catch (Exception e) when (!IsCancelled)
        {
            return e.Message;
        }
    }

    /// <summary>Opens a file, or returns null if it does not exist.</summary>
    public async Task<Stream?> TryOpenFileAsync(string name)
    {
        try
        {
            return await _jobRunner.Wait(_target.OpenAsync(name, _cancellation.Token), _cancellation.Token);
        }
        catch (FileNotFoundException)
        {
            return null;
        }
    }

    /// <summary>Whether a file can be opened. If not, an audit finds out whether the file or the target is at fault.</summary>
    public async Task<bool> CanOpenAsync(BackupFileName name)
    {
        try
        {
            using Stream? file = await TryOpenFileAsync(name).InPlace();
            return file is not null;
        }
        catch (Exception) when (!IsCancelled)
        {
            return false;
        }
    }

    /// <summary>Writes a file, releases the view, and reads the file back. A file that differs from what was written is deleted.</summary>
    /// <param name="name">The file's name.</param>
    /// <param name="content">The file's content.</param>
    /// <param name="findDefect">Checks the source data before the view is released. Returns a description of the defect, or null.</param>
    public async Task WriteAndVerifyFileAsync(string name, IEnumerable<ReadOnlyMemory<byte>> content, Func<string?>? findDefect = null)
    {
        using (IEnumerator<ReadOnlyMemory<byte>> frames = BackupFileCodec.Encode(name, WithThrottling(content), _encryptionKeys).GetEnumerator())
        using (ChunkEnumeratorStream stream = new(frames))
            await _jobRunner.Wait(_target.WriteAsync(name, stream, _cancellation.Token), _cancellation.Token);
        string? defect = findDefect?.Invoke();
        CloseView();
        if (defect is not null)
            throw new IOException($"{name} was rejected, because {defect}. {await TryDeleteAsync(name).InPlace()}".TrimEnd());
        try
        {
            using Stream file = await TryOpenFileAsync(name).InPlace()
                ?? throw new IOException($"{name} was written to {_target}, but could not be found there afterward.");
            foreach (ReadOnlyMemory<byte> _ in BackupFileCodec.DecodeAndVerify(name, file, _encryptionKeys))
                RecordProgressAndThrottle();
        }
        catch (InvalidDataException verificationError)
        {
            throw new IOException(
                $"{name} failed verification when it was read back: {verificationError.Message}. {await TryDeleteAsync(name).InPlace()}".TrimEnd(),
                verificationError);
        }
    }

    /// <summary>Returns the verified content of an open file, at the pace of the job.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> ReadFile(string name, Stream stream) =>
        WithThrottling(BackupFileCodec.DecodeAndVerify(name, stream, _encryptionKeys));

    private IEnumerable<ReadOnlyMemory<byte>> WithThrottling(IEnumerable<ReadOnlyMemory<byte>> pieces) => pieces.Select(piece =>
    {
        RecordProgressAndThrottle();
        return piece;
    });
}
