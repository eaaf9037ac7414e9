using RaftKv.Storage.Disk;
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

    // Pages that were moved become free only with a checkpoint, so shrinking the file takes several rounds.
    private const int ShrinkRoundsMax = 64;

    // Closing must not take long. The rest of the work is left to the next open.
    private const int TidyCallsWhenClosingMax = 64;

    // An idle store shrinks its log once that has received this much, and more than the size of the store's file.
    private const long IdleShrinkLogBytesMin = 512 << 10;

    private readonly object _gate = new();
    private readonly long _checkpointAtOpen = store.TreeStore.LastCheckpoint.CheckpointSequence;
    private Thread? _thread;
    private bool _isCheckpointRequested;
    private volatile bool _isClosed;
    private volatile Exception? _failure;
    private long _loggedBytes = replayedBytes;
    private long _checkpointedLogBytes;
    private long _durablyReleasedIndex;
    private long _loggedBytesAtShrink;
    private long _filesCheckedAt;

    /// <summary>Held while the log's files may change, so that a check can read them.</summary>
    public Lock LogLock { get; } = new();

    /// <summary>Checked by the background thread. Null if the store is not on a real disk.</summary>
    public DeletedFileDetector? DeletedFiles { private get; init; }

    /// <summary>The error after which the store accepts no more commits, or null.</summary>
    public Exception? Failure => _failure;

    private long LogBytesSinceShrink => Volatile.Read(ref _loggedBytes) - _loggedBytesAtShrink;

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
        log.BuiltInLog!.PreferSegmentBytes(options.SegmentBytesAfter(LogBytesSinceShrink));
    }

    public void AfterCommit(long loggedBytes)
    {
        Interlocked.Add(ref _loggedBytes, loggedBytes);
        if (!IsCheckpointDue)
            return;
        using (Uninterruptible.Enter(_gate))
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
        while (TryCheckpoint() && TrySweepWithinReserve())
            continue;
        store.ShrinkAgain();
        TidyAndCheckpoint(TidyStepsMin, callsMax: int.MaxValue);
        ReclaimLogSpace();
    }

    /// <summary>Takes a checkpoint, and reduces the log to two small segments. Returns false if that is not possible now. Writer only.</summary>
    public bool TryShrinkLog()
    {
        using Lock.Scope scope = Uninterruptible.Enter(LogLock);
        _loggedBytesAtShrink = _loggedBytes;
        if (!TryCheckpoint())
            return false;
        try
        {
            if (store.TreeStore.LastCheckpoint.CheckpointSequence != _checkpointAtOpen)
                LocalCheckpoint.Repeat(store);
            ReleaseLog();
            log.BuiltInLog!.Shrink();
            return true;
        }
        catch (StorageException error) when (error is StorageFullException or StorageBusyException or StorageIoException)
        {
            // The log is valid, and only larger than necessary. For example, another program may have an old segment open.
            return false;
        }
    }

    /// <summary>Stops the thread, and leaves small files from which the next open has nothing to replay. No commit may run.</summary>
    public void Dispose()
    {
        using (Uninterruptible.Enter(_gate))
        {
            _isClosed = true;
            Monitor.Pulse(_gate);
        }
        Uninterruptible.Join(_thread);
        store.IdleShrinker.Dispose();
        try
        {
            if (_failure is not null)
                return;
            TidyAndCheckpoint(TidyStepsWhenIdle, TidyCallsWhenClosingMax);
            TryShrinkLog();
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

    private void TidyAndCheckpoint(int stepsMax, int callsMax)
    {
        for (int round = 0; TryCheckpoint() && store.TidyDue && round < ShrinkRoundsMax && callsMax > 0; round++)
        {
            while (callsMax-- > 0 && TryTidy(stepsMax))
                continue;
        }
    }

    // Once deletions have used the reserve, Tidy would need a checkpoint after each step. This continues while half of the available pages are left,
    // which the checkpoint needs. Returns whether it made progress.
    private bool TrySweepWithinReserve()
    {
        long availablePagesMin = store.TreeStore.SpaceAllocator.AvailablePageCount / 2;
        bool hasSwept = false;
        try
        {
            for (; store.IsSweeping && store.TreeStore.SpaceAllocator.AvailablePageCount >= availablePagesMin; hasSwept = true)
                store.CompactStep(TidyStepsMin);
            return hasSwept;
        }
        catch (StorageException error) when (error is StorageFullException or StorageBusyException)
        {
            return hasSwept;
        }
    }

    // Returns whether there is more to do, now or after the checkpoint that this step has made due.
    private bool TidyWhenIdle()
    {
        bool wasDue = store.TidyDue;
        return TryTidy(TidyStepsWhenIdle) || (wasDue && store.CheckpointDue);
    }

    private void Run(LocalCommitQueue queue)
    {
        try
        {
            for (long index = store.Applied.Index; WaitForWork(out bool hasWaited); index = store.Applied.Index)
            {
                do
                {
                    ThrowIfFilesDeleted();
                    if (IsCheckpointDue && !TryCheckpoint())
                        break;
                }
                while (queue.TryRunWhenIdle(TidyWhenIdle));
                if (hasWaited && index == store.Applied.Index && LogBytesSinceShrink > Math.Max(IdleShrinkLogBytesMin, store.FileBytes))
                    queue.TryRunWhenIdle(TryShrinkLog);
            }
        }
        catch (Exception error)
        {
            Fail(error);
        }
    }

    private void ThrowIfFilesDeleted()
    {
        // Half the interval, because a wait of the thread may end slightly early.
        if (TimeProvider.System.GetElapsedTime(_filesCheckedAt) < DeletedFileDetector.Interval / 2)
            return;
        _filesCheckedAt = TimeProvider.System.GetTimestamp();
        DeletedFiles?.ThrowIfDeleted();
    }

    private bool WaitForWork(out bool hasWaited)
    {
        using (Uninterruptible.Enter(_gate))
        {
            hasWaited = !_isClosed && !_isCheckpointRequested && !Monitor.Wait(_gate, IdleIntervalMilliseconds);
            _isCheckpointRequested = false;
            return !_isClosed && _failure is null;
        }
    }
}
