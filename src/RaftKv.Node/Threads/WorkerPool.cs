namespace RaftKv.Node.Threads;

/// <summary>
/// A few threads of their own for work that may block, apart from the process's thread pool. A thread starts when there is work and
/// none is free; beyond the usual number, when all of them have been stuck for a while.
/// </summary>
/// <remarks>
/// Each queue stands here once at most, so there is as much as there are queues. Whoever adds other work bounds it by <see cref="Waiting"/>.
/// </remarks>
internal sealed class WorkerPool
{
    // So many pieces of work may be stuck at a time before the others have to wait for them.
    private const int StuckMax = 256;

    private readonly string _name;
    private readonly int _threadsMax;
    private readonly Lock _lock = new();
    private readonly Queue<Job> _ready = new();
    private readonly TaskCompletionSource _ended = new();

    // What the threads that have nothing to do wait for, each for its own. It is set outside of the lock, which the thread takes next.
    private readonly Stack<Signal> _idle = new();
    private int _threads;
    private bool _stopping;

    // Whether a thread took work since the last look.
    private bool _isMoving;

    private readonly SynchronizationContext? _home;

    /// <summary>Makes a pool; its threads start with the first work.</summary>
    /// <param name="name">The name of its threads.</param>
    /// <param name="threadsMax">The usual number of threads.</param>
    /// <param name="isHome">Whether code that begins here and awaits with <c>ConfigureAwait(true)</c> goes on here.</param>
    public WorkerPool(string name, int threadsMax, bool isHome = false)
    {
        (_name, _threadsMax) = (name, threadsMax);
        _home = isHome ? new Home(this) : null;
    }

    /// <summary>How many threads with nothing to do are kept.</summary>
    /// <value>Default all.</value>
    public int IdleMax { get; set; } = int.MaxValue;

    /// <summary>Takes what a piece of work throws; the thread goes on with the next.</summary>
    public Action<Exception>? Failed { get; init; }

    /// <summary>How many pieces of work wait for a thread, as of some moment.</summary>
    public int Waiting => _ready.Count;

    public void Add(IPoolWork work) => Add(new Job(static work => ((IPoolWork)work!).Run(), work));

    public void Add(Action work) => Add(new Job(static work => ((Action)work!)(), work));

    private void Add(Job work)
    {
        Signal? idle;
        lock (_lock)
        {
            _ready.Enqueue(work);
            if (!_idle.TryPop(out idle) && _threads < _threadsMax)
                StartThread();
        }
        idle?.Set();
    }

    /// <summary>Begins something here that goes on here after each <c>await</c>; completes with it.</summary>
    public Task RunAsync(Func<Task> begin) => RunAsync(async () =>
    {
        await begin().ConfigureAwait(true);
        return true;
    });

    /// <inheritdoc cref="RunAsync"/>
    public Task<T> RunAsync<T>(Func<Task<T>> begin)
    {
        Invariant.Check(_home is not null);
        TaskCompletionSource<T> over = new();
        Add(() => _ = FollowAsync(begin, over));
        return over.Task;
    }

    /// <summary>
    /// Called now and then: starts one more thread if work waits and none was taken since the last time. It ends when it finds nothing to do.
    /// </summary>
    public void Relieve()
    {
        lock (_lock)
        {
            if (!_isMoving && _ready.Count > 0 && _threads < _threadsMax + StuckMax)
                StartThread();
            _isMoving = false;
        }
    }

    /// <summary>Ends the threads once nothing is left to do; completes when they have ended.</summary>
    public Task StopAsync()
    {
        lock (_lock)
        {
            _stopping = true;
            while (_idle.TryPop(out Signal? idle))
                idle.Set();
            if (_threads > 0)
                return _ended.Task;
        }
        _ended.TrySetResult();
        return _ended.Task;
    }

    private static async Task FollowAsync<T>(Func<Task<T>> begin, TaskCompletionSource<T> over)
    {
        try
        {
            over.SetResult(await begin().ConfigureAwait(true));
        }
        catch (Exception e)
        {
            over.SetException(e);
        }
    }

    private void StartThread()
    {
        OwnThread.Start(_name, Run);
        _threads++;
    }

    private void Run()
    {
        if (_home is not null)
            SynchronizationContext.SetSynchronizationContext(_home);
        Signal wake = new();
        while (Take(wake) is { } work)
        {
            try
            {
                work.Run();
            }
            catch (Exception unexpected)
            {
                Unhandled.Report(unexpected, Failed);
            }
        }
    }

    // Null when the thread is to end.
    private Job? Take(Signal wake)
    {
        while (true)
        {
            lock (_lock)
            {
                if (_ready.TryDequeue(out Job work))
                {
                    _isMoving = true;
                    return work;
                }
                if (_stopping || _threads > _threadsMax || _idle.Count >= IdleMax)
                {
                    if (--_threads > 0 || !_stopping)
                        return null;
                    break;
                }
                _idle.Push(wake);
            }
            wake.Wait();
        }
        _ended.TrySetResult();
        return null;
    }

    private readonly struct Job(SendOrPostCallback work, object? state)
    {
        public void Run() => work(state);
    }

    // Marks the threads as OwnThread does.
    private sealed class Home(WorkerPool pool) : SynchronizationContext
    {
        public override void Post(SendOrPostCallback d, object? state) => pool.Add(new Job(d, state));

        public override SynchronizationContext CreateCopy() => this;
    }
}
