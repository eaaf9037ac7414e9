namespace RaftKv.Node.Threads;

/// <summary>
/// Marks threads that complete requests, so that application continuations never run on them. The runtime inlines an <c>await</c> continuation only
/// on a thread without a synchronization context, and otherwise queues it to the thread pool. A caller that blocks is still woken immediately.
/// </summary>
internal sealed class DedicatedThreadContext : SynchronizationContext
{
    private DedicatedThreadContext()
    {
    }

    public static DedicatedThreadContext MarkerContext { get; } = new();

    /// <summary>Marks the current thread until the result is disposed of.</summary>
    public static SynchronizationContextScope MarkCurrentThread() => new(MarkerContext);

    /// <summary>Starts a thread that is permanently marked.</summary>
    public static void StartMarkedThread(string threadName, Action threadBody) => new Thread(() =>
    {
        SetSynchronizationContext(MarkerContext);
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

    /// <summary>Restores the previous context when disposed of.</summary>
    internal readonly ref struct SynchronizationContextScope
    {
        private readonly SynchronizationContext? _previousContext;

        public SynchronizationContextScope(SynchronizationContext? context)
        {
            _previousContext = Current;
            SetSynchronizationContext(context);
        }

        public void Dispose() => SetSynchronizationContext(_previousContext);
    }
}
