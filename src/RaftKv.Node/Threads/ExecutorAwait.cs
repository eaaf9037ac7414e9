using System.Runtime.CompilerServices;
using RaftKv.Node.Threads;

namespace RaftKv;

/// <summary>Awaits inside a job of <see cref="Executor.RunAsync"/>, and resumes on that executor, where the next step may block.</summary>
/// <remarks>The executor is the job's synchronization context. Outside such a job, the continuation would go to the caller's context.</remarks>
internal static class ExecutorAwait
{
    public static ConfiguredTaskAwaitable OnExecutor(this Task task) => task.ConfigureAwait(true);

    public static ConfiguredTaskAwaitable<T> OnExecutor<T>(this Task<T> task) => task.ConfigureAwait(true);

    public static ConfiguredValueTaskAwaitable OnExecutor(this ValueTask task) => task.ConfigureAwait(true);

    public static ConfiguredTaskAwaitable OnExecutorIgnoringFailure(this Task task) =>
        task.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
}
