using System.Runtime.CompilerServices;
using RaftKv.Node.Threads;

namespace RaftKv.Client.Connections;

/// <summary>Await this to continue as a new job of a scheduler, behind the jobs that are already queued.</summary>
internal readonly struct SchedulerYieldAwaitable(Scheduler scheduler) : ICriticalNotifyCompletion
{
    public bool IsCompleted => false;

    public SchedulerYieldAwaitable GetAwaiter() => this;

    public void GetResult()
    {
    }

    public void OnCompleted(Action continuation) => scheduler.Post(continuation);

    public void UnsafeOnCompleted(Action continuation) => scheduler.Post(continuation);
}
