namespace RaftKv.Node.Threads;

/// <summary>
/// Marks threads that complete requests, so that application continuations never run on them. The runtime inlines an <c>await</c> continuation only
/// on a thread without a synchronization context, and otherwise queues it to the thread pool. A caller that blocks is still woken immediately.
/// </summary>
internal sealed class DedicatedThreadContext : LibrarySynchronizationContext
{
    [ThreadStatic]
    private static Scheduler? _owner;

    private DedicatedThreadContext()
    {
    }

    public static DedicatedThreadContext MarkerContext { get; } = new();

    /// <summary>The scheduler for which the current thread is working, or null if the thread is the application's to block.</summary>
    public static Scheduler? Owner => _owner;

    /// <summary>Sends <c>await</c> continuations to the thread pool until the result is disposed of. The thread keeps its owner.</summary>
    public static SynchronizationContextScope MarkCurrentThread() => new(MarkerContext);

    /// <summary>Starts a thread that is permanently marked.</summary>
    public static void StartMarkedThread(string threadName, Action threadBody) => new Thread(() =>
    {
        using SynchronizationContextScope scope = ThreadScheduler.Instance.MarkCurrentThread();
        threadBody();
    })
    { IsBackground = true, Name = threadName }.UnsafeStart();

    /// <summary>Runs a function on a new thread, without blocking the caller.</summary>
    public static Task<T> RunOnNewThreadAsync<T>(string threadName, Func<T> work)
    {
        TaskCompletionSource<T> completion = new();
        StartMarkedThread(threadName, () =>
        {
            try
            {
                completion.SetResult(work());
            }
            catch (Exception e)
            {
                completion.SetException(e);
            }
        });
        return completion.Task;
    }

    /// <summary>Restores the previous context and owner when disposed of.</summary>
    internal readonly ref struct SynchronizationContextScope
    {
        private readonly SynchronizationContext? _previousContext;
        private readonly Scheduler? _previousOwner;

        public SynchronizationContextScope(SynchronizationContext? context, Scheduler? owner = null)
        {
            _previousContext = Current;
            _previousOwner = _owner;
            _owner = owner ?? _previousOwner;
            SetSynchronizationContext(context);
        }

        public void Dispose()
        {
            _owner = _previousOwner;
            SetSynchronizationContext(_previousContext);
        }
    }
}
