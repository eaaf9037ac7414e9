namespace RaftKv.Node.Threads;

/// <summary>
/// A small pool of dedicated threads for work that may block, separate from the .NET thread pool. A thread starts when there is work and none is
/// idle. The pool grows beyond its usual size only when all threads have been stuck for a while.
/// </summary>
internal sealed class WorkerPool : Executor
{
    // How many extra threads may be started for stuck jobs before other jobs have to wait.
    private const int StuckMax = 256;

    private readonly string _name;
    private readonly int _threadsMax;
    private readonly Lock _lock = new();
    private readonly Queue<Job> _ready = new();
    private readonly TaskCompletionSource _ended = new();

    // One signal per idle thread. It is set outside the lock, because the woken thread takes the lock next.
    private readonly Stack<Signal> _idle = new();
    private int _threads;
    private bool _stopping;

    // Whether a thread has taken a job since the last call to Relieve.
    private bool _hasTakenJob;

    /// <summary>Creates a pool. Its threads start on demand.</summary>
    /// <param name="name">The name of its threads.</param>
    /// <param name="threadsMax">The usual number of threads.</param>
    /// <param name="isHome">Whether a job that awaits with <c>ConfigureAwait(true)</c> resumes on this pool.</param>
    public WorkerPool(string name, int threadsMax, bool isHome = false)
        : base(isHome) => (_name, _threadsMax) = (name, threadsMax);

    /// <summary>How many idle threads are kept.</summary>
    /// <value>Default all.</value>
    public int IdleMax { get; set; } = int.MaxValue;

    /// <summary>Receives exceptions from jobs. The thread then continues with the next job.</summary>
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

    /// <summary>Called periodically. Starts an extra thread if jobs are waiting and none was taken since the last call. It exits when idle.</summary>
    public override void Relieve()
    {
        lock (_lock)
        {
            if (!_hasTakenJob && _ready.Count > 0 && _threads < _threadsMax + StuckMax)
                StartThread();
            _hasTakenJob = false;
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

    // Returns null if the thread should exit.
    private Job? Take(Signal wake)
    {
        while (true)
        {
            lock (_lock)
            {
                if (_ready.TryDequeue(out Job work))
                {
                    _hasTakenJob = true;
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
