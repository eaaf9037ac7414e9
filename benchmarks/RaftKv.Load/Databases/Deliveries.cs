using System.Diagnostics;

namespace RaftKv.Load.Databases;

/// <summary>The work of all queue handlers in a process: it records the deliveries. While it is paused, a backlog can build up.</summary>
internal sealed class Deliveries
{
    /// <summary>The queue whose items have groups.</summary>
    public const string GroupedQueue = "groups64";

    public const int Groups = 1000;

    private const int LatenciesMax = 10_000;

    private readonly Lock _lock = new();
    private readonly List<double> _latencies = new(LatenciesMax);
    private volatile TaskCompletionSource _resumed = new();
    private long _count;
    private long _lastAt;

    public HandlerWork Work { get; private set; }

    /// <summary>The queues of one of three processes, each with its share of the handlers.</summary>
    public static (string Name, int Handlers)[] QueuesOf(int process) =>
    [
        ("drain64", Deployment.ShareOf(64, process)), ("drain8", Deployment.ShareOf(8, process)), ($"drain1-{process}", 1),
        (GroupedQueue, Deployment.ShareOf(64, process)),
    ];

    public async Task HandleAsync(WorkItem item)
    {
        await _resumed.Task;
        if (Work == HandlerWork.Delay)
            await Task.Delay(Random.Shared.Next(11));
        lock (_lock)
        {
            _lastAt = Stopwatch.GetTimestamp();
            if (_count++ < LatenciesMax)
                _latencies.Add(Stopwatch.GetElapsedTime(item.EnqueuedAt, _lastAt).TotalMilliseconds);
        }
    }

    /// <summary>Forgets the deliveries so far, and makes handlers wait.</summary>
    public void Pause()
    {
        lock (_lock)
        {
            (_count, _resumed) = (0, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
            _latencies.Clear();
        }
    }

    public void Resume(HandlerWork work)
    {
        Work = work;
        _resumed.SetResult();
    }

    /// <summary>The number of deliveries, and the timestamp of the last one.</summary>
    public double[] Progress()
    {
        lock (_lock)
            return [_count, _lastAt];
    }

    /// <summary>The milliseconds from each enqueue to its delivery.</summary>
    public double[] Latencies()
    {
        lock (_lock)
            return [.. _latencies];
    }
}
