using RaftKv.Storage;

namespace RaftKv.Node.Threads;

/// <summary>
/// Marks threads that complete requests, so that application continuations never run on them. The runtime inlines an <c>await</c> continuation only
/// on a thread without a synchronization context, and otherwise queues it to the thread pool. A caller that blocks is still woken immediately.
/// </summary>
internal sealed class DedicatedThreadContext : LibrarySynchronizationContext
{
    private static readonly DedicatedThreadContext LibraryThreadContext = new(defersInterrupts: false);
    private static readonly DedicatedThreadContext BorrowedThreadContext = new(defersInterrupts: true);

    [ThreadStatic]
    private static Scheduler? _owner;

    [ThreadStatic]
    private static bool _isLibraryThread;

    private DedicatedThreadContext(bool defersInterrupts)
    {
        if (defersInterrupts)
            SetWaitNotificationRequired();
    }

    /// <summary>The context that marks the current thread.</summary>
    public static DedicatedThreadContext MarkerContext => _isLibraryThread ? LibraryThreadContext : BorrowedThreadContext;

    /// <summary>The scheduler for which the current thread is working, or null if the thread is the application's to block.</summary>
    public static Scheduler? Owner => _owner;

    /// <summary>Sends <c>await</c> continuations to the thread pool until the result is disposed of. The thread keeps its owner.</summary>
    public static SynchronizationContextScope SendAwaitersToThreadPool() => new(MarkerContext);

#pragma warning disable RS0030 // This method replaces the banned constructor.
    /// <summary>Starts a thread that is permanently marked.</summary>
    public static void StartMarkedThread(string threadName, Action threadBody) => new Thread(() =>
    {
        _isLibraryThread = true;
        using SynchronizationContextScope scope = ThreadScheduler.Instance.MarkAsLibraryThread();
        threadBody();
    })
    { IsBackground = true, Name = threadName }.UnsafeStart();
#pragma warning restore RS0030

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

    /// <summary>Waits on a borrowed thread, and leaves a <see cref="Thread.Interrupt"/> pending for the thread's owner.</summary>
    /// <remarks>
    /// The runtime calls this for every contended lock, including those inside sockets and the application's transport. An interrupt there would
    /// stop the member whose loop the thread is running. It restarts the timeout instead.
    /// </remarks>
    public override int Wait(IntPtr[] waitHandles, bool waitAll, int millisecondsTimeout)
    {
        int result = 0;
        Uninterruptible.Run(waitHandles, handles => result = base.Wait(handles, waitAll, millisecondsTimeout));
        return result;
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
