namespace RaftKv.Cli;

/// <summary>Keeps the process's thread pool to one thread while that is enough, and gives it all back as soon as work has to wait.</summary>
/// <remarks>
/// Kestrel hands a call from one piece of work to the next about nine times. With threads to spare the pool wakes one for each piece, and another
/// in case that one blocks: half of all context switches of a write. A single thread finds the next piece when it has done the last.
/// </remarks>
internal sealed class PoolGovernor
{
    private readonly int _workersMin;
    private readonly int _workersMax;
    private readonly int _completionsMin;
    private readonly int _completionsMax;
    private readonly long _start = TimeProvider.System.GetTimestamp();
    private readonly object _pause = new();

    private PoolGovernor()
    {
        ThreadPool.GetMinThreads(out _workersMin, out _completionsMin);
        ThreadPool.GetMaxThreads(out _workersMax, out _completionsMax);
    }

    /// <summary>Governs the pool until the process ends, on a thread that is none of the pool's. Its present limits are the wide ones.</summary>
    public static void Start() => new Thread(new PoolGovernor().Run) { IsBackground = true, Name = "RaftKv pool" }.Start();

    private void Run()
    {
        PoolLoad load = new();
        while (true)
        {
            lock (_pause)
                Monitor.Wait(_pause, load.Pause);
            bool wasLight = load.IsLight;
            load.Add(TakeSample(wasLight));
            if (load.IsLight == wasLight || (load.IsLight && TryNarrow()))
                continue;
            Widen();
            // The operator has fixed the limits, or the pool is the system's.
            if (load.IsLight)
                return;
        }
    }

    private PoolLoad.Sample TakeSample(bool isNarrow)
    {
        ThreadPool.GetAvailableThreads(out int free, out _);
        return new PoolLoad.Sample(
            TimeProvider.System.GetElapsedTime(_start), Environment.CpuUsage.TotalTime, ThreadPool.CompletedWorkItemCount,
            IsWorking: free < (isNarrow ? 1 : _workersMax), IsWaiting: ThreadPool.PendingWorkItemCount > 0);
    }

    private bool TryNarrow() => ThreadPool.SetMinThreads(1, _completionsMin) && ThreadPool.SetMaxThreads(1, _completionsMax);

    private void Widen()
    {
        ThreadPool.SetMaxThreads(_workersMax, _completionsMax);
        ThreadPool.SetMinThreads(_workersMin, _completionsMin);
    }
}
