using System.Runtime.CompilerServices;
using RaftKv.Storage;

namespace RaftKv.Node.Threads;

/// <summary>
/// A small pool of dedicated threads for work that may block, separate from the .NET thread pool. A thread starts when there is work and none is
/// idle. The pool grows beyond its usual size only when all threads have been stuck for a while.
/// </summary>
internal sealed class WorkerPool : Executor
{
    // How many extra threads may be started for stuck jobs before other jobs have to wait.
    private const int ExtraThreadsMax = 256;

    private static readonly TimeSpan StallCheckInterval = TimeSpan.FromMilliseconds(1);

    private readonly string _threadName;
    private readonly int _regularThreadsMax;
    private readonly Lock _lock = new();
    private readonly Queue<Job> _queuedJobs = new();
    private readonly Stack<Job> _overflowJobs = new();
    private readonly TaskCompletionSource _stopCompletion = new();

    // One signal per idle thread. It is set outside the lock, because the woken thread takes the lock next.
    private readonly Stack<AutoResetSignal> _idleThreadSignals = new();
    private int _threadCount;
    private int _jobsWithoutThread;
    private bool _isStopping;

    // Whether a thread has taken a job since the last call to AddThreadIfBlocked.
    private bool _hasTakenJobSinceStallCheck;

    // Threads that were started or woken, and have not looked for a job yet. While there is one, jobs wait for the CPU and not for a thread.
    private int _wakingThreadCount;
    private ITimer? _stallCheckTimer;
    private bool _isOverflowQueued;

    /// <summary>Creates a pool. Its threads start on demand.</summary>
    /// <param name="name">The name of its threads.</param>
    /// <param name="threadsMax">The usual number of threads.</param>
    /// <param name="hasSyncContext">Whether a job that awaits with <c>OnExecutor()</c> resumes on this pool.</param>
    public WorkerPool(string name, int threadsMax, bool hasSyncContext = false)
        : base(hasSyncContext) => (_threadName, _regularThreadsMax) = (name, threadsMax);

    /// <summary>How many idle threads are kept.</summary>
    /// <value>Default all.</value>
    public int IdleThreadsMax { get; set; } = int.MaxValue;

    /// <summary>Receives exceptions from jobs. The thread then continues with the next job.</summary>
    public Action<Exception>? OnError { get; init; }

    /// <summary>
    /// Whether the pool checks for stuck threads every millisecond while jobs wait, instead of relying on <see cref="AddThreadIfBlocked"/>. It is for
    /// pools that run the state machines of several groups.
    /// </summary>
    public bool DetectsStalls { get; init; }

    /// <summary>Whether the .NET thread pool helps when no thread can be added. It is for jobs that may block until a later job has run.</summary>
    public bool Overflows { get; init; }

    public override int QueueLength => _queuedJobs.Count + _overflowJobs.Count;

    protected override void Enqueue(Job job)
    {
        AutoResetSignal? idleThreadSignal;
        using (Uninterruptible.Enter(_lock))
        {
            _queuedJobs.Enqueue(job);
            idleThreadSignal = FindThread();
        }
        idleThreadSignal?.Set();
    }

    protected override void EnqueueWithoutWaking(Job job)
    {
        using (Uninterruptible.Enter(_lock))
        {
            _queuedJobs.Enqueue(job);
            _jobsWithoutThread++;
        }
    }

    public override void WakeThreads()
    {
        while (Volatile.Read(ref _jobsWithoutThread) > 0)
        {
            AutoResetSignal? idleThreadSignal;
            using (Uninterruptible.Enter(_lock))
            {
                // A running thread may have taken some. One more round than there are threads starts the check for stalls.
                _jobsWithoutThread = Math.Min(_jobsWithoutThread, Math.Min(_queuedJobs.Count, _regularThreadsMax + 1));
                if (_jobsWithoutThread == 0)
                    return;
                _jobsWithoutThread--;
                idleThreadSignal = FindThread();
            }
            idleThreadSignal?.Set();
        }
    }

    /// <summary>Called periodically. Starts an extra thread if jobs are waiting and none was taken since the last call.</summary>
    public override void AddThreadIfBlocked()
    {
        using (Uninterruptible.Enter(_lock))
        {
            if (!_hasTakenJobSinceStallCheck && _wakingThreadCount == 0 && QueueLength > 0)
            {
                if (_threadCount < _regularThreadsMax + ExtraThreadsMax)
                    StartThread();
                else if (Overflows && !_isOverflowQueued)
                    _isOverflowQueued = ThreadPool.UnsafeQueueUserWorkItem(static pool => pool.RunNewestJob(), this, preferLocal: false);
            }
            _hasTakenJobSinceStallCheck = false;
            if (QueueLength == 0)
                Interlocked.Exchange(ref _stallCheckTimer, null)?.Dispose();
        }
    }

    public override Task StopAsync()
    {
        using (Uninterruptible.Enter(_lock))
        {
            _isStopping = true;
            _wakingThreadCount += _idleThreadSignals.Count;
            while (_idleThreadSignals.TryPop(out AutoResetSignal? idleThreadSignal))
                idleThreadSignal.Set();
            if (_threadCount > 0)
                return _stopCompletion.Task;
        }
        _stopCompletion.TrySetResult();
        return _stopCompletion.Task;
    }

    // Provides for one queued job. Returns the signal of an idle thread, which the caller must set.
    private AutoResetSignal? FindThread()
    {
        if (_idleThreadSignals.TryPop(out AutoResetSignal? idleThreadSignal))
            _wakingThreadCount++;
        else if (_threadCount < _regularThreadsMax)
            StartThread();
        else if (DetectsStalls)
            _stallCheckTimer ??= TimerThreadTimeProvider.Instance.CreateTimer(
                static pool => ((WorkerPool)pool!).AddThreadIfBlocked(), this, StallCheckInterval, StallCheckInterval);
        return idleThreadSignal;
    }

    private void StartThread()
    {
        DedicatedThreadContext.StartMarkedThread(_threadName, RunWorkerLoop);
        _threadCount++;
        _wakingThreadCount++;
    }

    private void RunWorkerLoop()
    {
        if (SyncContext is not null)
            SynchronizationContext.SetSynchronizationContext(SyncContext);
        AutoResetSignal wakeSignal = new();
        bool isNewThread = true;
        while (TryRunNextJob(wakeSignal, isNewThread))
            isNewThread = false;
    }

    // A separate frame, so that an idle thread does not keep its last job alive.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private bool TryRunNextJob(AutoResetSignal wakeSignal, bool isNewThread)
    {
        if (WaitForJob(wakeSignal, isNewThread) is not { } job)
            return false;
        Run(job);
        return true;
    }

    // The blocked jobs most likely wait for the newest ones, and an older job would block too. The job is taken only now, so that a starved thread
    // pool cannot hold it back.
    private void RunNewestJob()
    {
        Job job;
        using (Uninterruptible.Enter(_lock))
        {
            _isOverflowQueued = false;
            while (_queuedJobs.TryDequeue(out job))
                _overflowJobs.Push(job);
            if (!_overflowJobs.TryPop(out job))
                return;
        }
        using DedicatedThreadContext.SynchronizationContextScope scope = ThreadScheduler.Instance.MarkAsLibraryThread();
        Run(job);
    }

    private void Run(Job job)
    {
        try
        {
            job.Run();
        }
        catch (Exception unexpected)
        {
            UnhandledErrorReporter.Report(unexpected, OnError);
        }
        AmbientContext.Clear();
    }

    // Returns null if the thread should exit.
    private Job? WaitForJob(AutoResetSignal wakeSignal, bool isWaking)
    {
        for (; ; isWaking = true)
        {
            using (Uninterruptible.Enter(_lock))
            {
                _wakingThreadCount -= isWaking ? 1 : 0;
                if (_queuedJobs.TryDequeue(out Job job) || _overflowJobs.TryPop(out job))
                {
                    _hasTakenJobSinceStallCheck = true;
                    return job;
                }
                // An extra thread stays while others are stuck, so that the next job does not wait for a new one.
                if (_isStopping || _idleThreadSignals.Count >= Math.Min(_regularThreadsMax, IdleThreadsMax))
                {
                    if (--_threadCount > 0 || !_isStopping)
                        return null;
                    break;
                }
                _idleThreadSignals.Push(wakeSignal);
            }
            wakeSignal.Wait();
        }
        _stopCompletion.TrySetResult();
        return null;
    }
}
