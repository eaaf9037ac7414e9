namespace RaftKv.Node.Threads;

/// <summary>
/// Marks threads on which requests are completed, so that the code of whoever awaits them never runs there: the runtime continues an
/// <c>await</c> on the completing thread only where it finds no synchronization context, and hands it to the process's pool elsewhere. Who
/// waits synchronously goes on at once.
/// </summary>
internal sealed class OwnThread : SynchronizationContext
{
    private OwnThread()
    {
    }

    public static OwnThread Mark { get; } = new();

    /// <summary>Marks the present thread until the result is disposed of.</summary>
    public static Stay Enter() => new(Mark);

    /// <summary>Starts a thread that is marked for all its life.</summary>
    public static void Start(string name, Action run) => new Thread(() =>
    {
        SetSynchronizationContext(Mark);
        run();
    })
    { IsBackground = true, Name = name }.UnsafeStart();

    /// <summary>Does something on a thread of its own, for which the caller need not wait.</summary>
    public static Task<T> RunAsync<T>(string name, Func<T> act)
    {
        TaskCompletionSource<T> over = new();
        Start(name, () =>
        {
            try
            {
                over.SetResult(act());
            }
            catch (Exception e)
            {
                over.SetException(e);
            }
        });
        return over.Task;
    }

    /// <summary>Takes the mark off again.</summary>
    internal readonly ref struct Stay
    {
        private readonly SynchronizationContext? _before;

        public Stay(SynchronizationContext? context)
        {
            _before = Current;
            SetSynchronizationContext(context);
        }

        public void Dispose() => SetSynchronizationContext(_before);
    }
}
