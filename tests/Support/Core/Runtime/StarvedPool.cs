namespace RaftKv.Tests.Support;

/// <summary>
/// Starves the .NET thread pool until it is disposed of, like an application that blocks too many of its threads. Every thread that the pool adds
/// meanwhile is blocked too.
/// </summary>
internal sealed class StarvedPool : IDisposable
{
    private const int Threads = 200;

    // The pool adds one or two in a second.
    private const int Further = 2000;

    private readonly ManualResetEventSlim _goOn = new();
    private readonly CountdownEvent _held = new(Threads);
    private readonly CountdownEvent _left = new(Threads + Further);
    private readonly int _workersMin;
    private readonly int _othersMin;

    public StarvedPool()
    {
        ThreadPool.GetMinThreads(out _workersMin, out _othersMin);
        ThreadPool.SetMinThreads(Threads, _othersMin);
        for (int i = 0; i < Threads + Further; i++)
            ThreadPool.UnsafeQueueUserWorkItem(static pool => pool.Hold(), this, preferLocal: false);
        _held.Wait();
    }

    /// <summary>Runs an action on a dedicated thread while the pool is starved.</summary>
    public static Task During(Action act) => Task.Factory.StartNew(
        () =>
        {
            using StarvedPool pool = new();
            act();
        },
        CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    public void Dispose()
    {
        _goOn.Set();
        _left.Wait();
        ThreadPool.SetMinThreads(_workersMin, _othersMin);
        _goOn.Dispose();
        _held.Dispose();
        _left.Dispose();
    }

    private void Hold()
    {
        if (!_held.IsSet)
            Signal(_held);
        _goOn.Wait();
        _left.Signal();
    }

    // More threads may signal at once than the event counts.
    private static void Signal(CountdownEvent held)
    {
        try
        {
            held.Signal();
        }
        catch (InvalidOperationException)
        {
            // Enough threads are blocked.
        }
    }
}
