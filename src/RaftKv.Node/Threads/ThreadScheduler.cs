using System.Buffers.Binary;
using System.Security.Cryptography;

namespace RaftKv.Node.Threads;

/// <summary>
/// The scheduler of production: dedicated threads, <see cref="TimerThreadTimeProvider"/> and the operating system's random numbers.
/// </summary>
internal sealed class ThreadScheduler : Scheduler
{
    // A job belongs to one pending call, so the limits on calls also bound these queues.
    private readonly WorkerPool[] _applicationPools =
    [
        .. Enum.GetValues<ApplicationCodeKind>().Select(static kind =>
            new WorkerPool($"RaftKv {kind.ToString().ToLowerInvariant()}", Environment.ProcessorCount) { DetectsStalls = true, Overflows = true }),
    ];

    private ThreadScheduler()
    {
    }

    public static ThreadScheduler Instance { get; } = new();

    public override int ProcessorCount => Environment.ProcessorCount;

    public override long TimestampFrequency => TimerThreadTimeProvider.Instance.TimestampFrequency;

    protected override SynchronizationContext ThreadMarkerContext => DedicatedThreadContext.MarkerContext;

    public override long GetTimestamp() => TimerThreadTimeProvider.Instance.GetTimestamp();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        TimerThreadTimeProvider.Instance.CreateTimer(callback, state, dueTime, period);

    // The kind comes before the owner, because Linux shows only 15 characters of a thread's name.
    public override Executor CreateExecutor(ExecutorKind kind, string ownerName, Action<Exception> onError) => new WorkerPool(
        $"RaftKv {kind.ToString().ToLowerInvariant()} {ownerName}",
        threadsMax: kind is ExecutorKind.Loop or ExecutorKind.Log ? 1 : ProcessorCount,
        hasSyncContext: kind == ExecutorKind.Work)
    {
        OnError = onError,
        DetectsStalls = kind is ExecutorKind.Apply or ExecutorKind.Checkpoint or ExecutorKind.Work,
    };

    public override void RunApplicationCode(ApplicationCodeKind kind, Action code) => _applicationPools[(int)kind].Enqueue(code);

    public override Task RunAsync(Func<Task> job) =>
        Task.Factory.StartNew(() => job().GetAwaiter().GetResult(), default, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    public override void BlockUntilCompleted(Task task, CancellationToken cancellationToken = default) => Task.WaitAny([task], cancellationToken);

    public override void Post(Action job) => ThreadPool.UnsafeQueueUserWorkItem(static run => run(), job, preferLocal: false);

    public override long NextRandom() => BinaryPrimitives.ReadInt64LittleEndian(RandomNumberGenerator.GetBytes(sizeof(long)));
}
