using RaftKv.Storage;

namespace RaftKv.Node.Threads;

/// <summary>
/// An ordered queue that is processed in batches: one pool thread at a time takes all queued items. Producers must bound the backlog.
/// </summary>
/// <remarks>
/// The work may pause (<see cref="Executor.PauseAsync"/>); later items wait for it. The first exception ends the queue permanently, and items that
/// are queued afterwards are dropped.
/// </remarks>
internal sealed class SerialBatchQueue<T>(Executor executor, Func<List<T>, ValueTask> processBatch, Action<Exception> onError)
    : IPoolWorkItem, IInlinableWorkItem
{
    private readonly Lock _lock = new();
    private readonly TaskCompletionSource _completion = new();
    private List<T> _queuedItems = [];
    private List<T> _batch = [];
    private bool _isScheduled;
    private bool _isStopping;

    /// <summary>Creates a queue whose work never pauses.</summary>
    public SerialBatchQueue(Executor executor, Action<List<T>> processBatch, Action<Exception> onError)
        : this(
            executor,
            items =>
            {
                processBatch(items);
                return ValueTask.CompletedTask;
            },
            onError)
    {
    }

    /// <summary>Completes when the queue has stopped or failed, and no work is running.</summary>
    public Task Completion => _completion.Task;

    /// <summary>The number of queued items.</summary>
    public int QueueLength
    {
        get
        {
            using (Uninterruptible.Enter(_lock))
                return _queuedItems.Count;
        }
    }

    public void Add(T item)
    {
        if (EnqueueWithoutScheduling(item))
            Schedule();
    }

    /// <summary>Queues an item without scheduling a thread. If it returns true, the caller must call <see cref="Schedule"/>.</summary>
    public bool EnqueueWithoutScheduling(T item)
    {
        using (Uninterruptible.Enter(_lock))
        {
            if (_isStopping)
                return false;
            _queuedItems.Add(item);
            bool wasIdle = !_isScheduled;
            _isScheduled = true;
            return wasIdle;
        }
    }

    /// <summary>Schedules the queue on its pool.</summary>
    public void Schedule() => executor.Enqueue(this);

    /// <inheritdoc cref="Executor.EnqueueWithoutWaking(IPoolWorkItem)"/>
    public void ScheduleWithoutWaking() => executor.EnqueueWithoutWaking(this);

    /// <summary>Processes the only queued item on the caller's thread. If more have been queued meanwhile, the pool processes them all.</summary>
    public void RunInline() => _ = ProcessNextBatchAsync(itemsMax: 1);

    /// <summary>Rejects new items, and completes when the queued ones have been processed.</summary>
    public Task StopAsync()
    {
        using (Uninterruptible.Enter(_lock))
        {
            _isStopping = true;
            if (_isScheduled)
                return _completion.Task;
        }
        _completion.TrySetResult();
        return _completion.Task;
    }

    void IPoolWorkItem.Run() => _ = ProcessNextBatchAsync(int.MaxValue);

    private async Task ProcessNextBatchAsync(int itemsMax)
    {
        using (Uninterruptible.Enter(_lock))
        {
            if (_queuedItems.Count <= itemsMax)
                (_batch, _queuedItems) = (_queuedItems, _batch);
        }
        try
        {
            if (_batch.Count > 0)
                await processBatch(_batch).InPlace();
            _batch.Clear();
            if (EndBatchAndCheckForMore())
                executor.Enqueue(this);
        }
        catch (Exception e)
        {
            using (Uninterruptible.Enter(_lock))
            {
                _isStopping = true;
                _queuedItems.Clear();
            }
            UnhandledErrorReporter.Report(e, onError);
            _completion.TrySetResult();
        }
    }

    private bool EndBatchAndCheckForMore()
    {
        using (Uninterruptible.Enter(_lock))
        {
            if (_queuedItems.Count > 0)
                return true;
            _isScheduled = false;
            if (!_isStopping)
                return false;
        }
        _completion.TrySetResult();
        return false;
    }
}
