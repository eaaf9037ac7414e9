namespace RaftKv.Node.Threads;

/// <summary>
/// A few threads of their own for work that may block, apart from the process's thread pool. A thread starts when there is work and
/// none is free; beyond the usual number, when all of them have been stuck for a while.
/// </summary>
internal sealed class WorkerPool : Executor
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

    /// <summary>Makes a pool; its threads start with the first work.</summary>
    /// <param name="name">The name of its threads.</param>
    /// <param name="threadsMax">The usual number of threads.</param>
    /// <param name="isHome">Whether code that begins here and awaits with <c>ConfigureAwait(true)</c> goes on here.</param>
    public WorkerPool(string name, int threadsMax, bool isHome = false)
        : base(isHome) => (_name, _threadsMax) = (name, threadsMax);

    /// <summary>How many threads with nothing to do are kept.</summary>
    /// <value>Default all.</value>
    public int IdleMax { get; set; } = int.MaxValue;

    /// <summary>Takes what a piece of work throws; the thread goes on with the next.</summary>
    public Action<Exception>? Failed { get; init; }

    public override int Waiting => _ready.Count;

    protected override void Add(Job job)
    {
        Signal? idle;
        lock (_lock)
        {
            _ready.Enqueue(job);
            if (!_idle.TryPop(out idle) && _threads < _threadsMax)
                StartThread();
        }
        idle?.Set();
    }

    /// <summary>
    /// Called now and then: starts one more thread if work waits and none was taken since the last time. It ends when it finds nothing to do.
    /// </summary>
    public override void Relieve()
    {
        lock (_lock)
        {
            if (!_isMoving && _ready.Count > 0 && _threads < _threadsMax + StuckMax)
                StartThread();
            _isMoving = false;
        }
    }

    public override Task StopAsync()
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

    private void StartThread()
    {
        OwnThread.Start(_name, Run);
        _threads++;
    }

    private void Run()
    {
        if (Home is not null)
            SynchronizationContext.SetSynchronizationContext(Home);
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
}
