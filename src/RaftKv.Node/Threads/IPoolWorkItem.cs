namespace RaftKv.Node.Threads;

/// <summary>A piece of work for a <see cref="WorkerPool"/>.</summary>
internal interface IPoolWorkItem
{
    /// <summary>Does the work, on one of the pool's threads. Must not throw.</summary>
    void Run();
}
