using RaftKv.Storage.Mvcc;
using RaftKv.Storage.Wal;

namespace RaftKv.Storage.Local;

/// <summary>
/// Keeps the store's file and its log bounded. Each commit does tidying in proportion to its size, so that a busy writer cannot outrun it. A
/// background thread takes the checkpoints, and finishes the tidying between commits.
/// </summary>
internal sealed class LocalMaintenance(MvccStore store, WriteAheadLog log, LocalStoreOptions options, long replayedBytes) : IDisposable
{
    private const int IdleIntervalMilliseconds = 1000;
    private const int TidyStepsMin = 16;
    private const int TidyStepsWhenIdle = 64;

    // If the log grows to this many times the size at which a checkpoint is due, the writer waits for a checkpoint.
    private const int CheckpointLagFactorMax = 3;

    // On a full disk, tidying stops for a checkpoint whenever it has used a part of the reserve.
    private const int ReclaimRoundsMax = 64;

    private readonly object _gate = new();
    private Thread? _thread;
    private bool _isCheckpointRequested;
    private volatile bool _isClosed;
    private volatile Exception? _failure;
    private long _loggedBytes = replayedBytes;
    private long _checkpointedLogBytes;
    private long _durablyReleasedIndex;

    /// <summary>The error after which the store accepts no more commits, or null.</summary>
    public Exception? Failure => _failure;

    private long LogBytesSinceCheckpoint => Volatile.Read(ref _loggedBytes) - Volatile.Read(ref _checkpointedLogBytes);

    // The store counts only the bytes of puts, whereas the log also grows by deletions and headers.
    private bool IsCheckpointDue => store.CheckpointDue || LogBytesSinceCheckpoint >= options.CheckpointBytes;

    public void Start(LocalCommitQueue queue)
    {
        if (options.RunsInline)
            return;
        Thread thread = new(() => Run(queue)) { IsBackground = true, Name = "RaftKv local store" };
        thread.UnsafeStart();
        _thread = thread;
    }

    public void Fail(Exception error) => _failure ??= error;

    /// <summary>Does a commit's share of the maintenance. It runs first, so that an error here leaves no doubt about the outcome.</summary>
    public void BeforeCommit(int changeCount)
    {
        if (store.TidyDue)
            TryTidy(TidyStepsMin + 2 * changeCount);
        if (options.RunsInline ? IsCheckpointDue : LogBytesSinceCheckpoint >= CheckpointLagFactorMax * options.CheckpointBytes)
            TryCheckpoint();
        ReleaseLog();
    }

    public void AfterCommit(long loggedBytes)
    {
        Interlocked.Add(ref _loggedBytes, loggedBytes);
        if (!IsCheckpointDue)
            return;
        lock (_gate)
        {
            _isCheckpointRequested = true;
            Monitor.Pulse(_gate);
        }
    }

    /// <summary>Frees the log's old segments for reuse, after the disk was found full. Writer only.</summary>
    public void ReclaimLogSpace()
    {
        TryCheckpoint();
        long releasedIndex = ReleaseLog();
        // The write that frees the segments takes space too, so commits that keep being rejected must not repeat it.
        if (releasedIndex == _durablyReleasedIndex)
            return;
        log.LookForRoom();
        _durablyReleasedIndex = releasedIndex;
    }

    /// <summary>Gives up the history and frees its space, which includes that of deleted keys. Writer only.</summary>
    public void ReclaimHistorySpace()
    {
        LocalHistoryLimiter.CompactAll(store);
        store.ShrinkAgain();
        for (int round = 0; round < ReclaimRoundsMax && TryCheckpoint() && store.TidyDue; round++)
        {
            while (TryTidy(TidyStepsMin))
                continue;
        }
        ReclaimLogSpace();
    }

    /// <summary>Stops the thread, and takes a last checkpoint so that the next open has nothing to replay. No commit may run.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            _isClosed = true;
            Monitor.Pulse(_gate);
        }
        _thread?.Join();
        try
        {
            if (_failure is null && TryCheckpoint())
                ReleaseLog();
        }
        catch (StorageException error)
        {
            // Every acknowledged commit is in the log, so closing need not fail.
            Fail(error);
        }
    }

    // Only a checkpoint makes log entries unnecessary. What is merely applied would be lost in a crash.
    private long ReleaseLog()
    {
        long index = store.Durable.Index;
        log.Release(LocalDirectory.LogGroup, index);
        return index;
    }

    // A lack of space or memory only postpones maintenance. If it persists, the next commit that is affected reports it.
    private bool TryCheckpoint()
    {
        try
        {
            long loggedBytes = Volatile.Read(ref _loggedBytes);
            store.Checkpoint();
            Volatile.Write(ref _checkpointedLogBytes, loggedBytes);
            return true;
        }
        catch (StorageException error) when (error is StorageFullException or StorageBusyException)
        {
            return false;
        }
    }

    private bool TryTidy(int stepsMax)
    {
        try
        {
            store.TreeStore.YieldToWriteLockWaiter();
            return store.Tidy(stepsMax);
        }
        catch (StorageException error) when (error is StorageFullException or StorageBusyException)
        {
            return false;
        }
    }

    private void Run(LocalCommitQueue queue)
    {
        try
        {
            while (WaitForWork())
            {
                do
                {
                    if (IsCheckpointDue && !TryCheckpoint())
                        break;
                }
                while (queue.TryRunWhenIdle(() => TryTidy(TidyStepsWhenIdle)));
            }
        }
        catch (Exception error)
        {
            Fail(error);
        }
    }

    private bool WaitForWork()
    {
        lock (_gate)
        {
            if (!_isClosed && !_isCheckpointRequested)
                Monitor.Wait(_gate, IdleIntervalMilliseconds);
            _isCheckpointRequested = false;
            return !_isClosed && _failure is null;
        }
    }
}
