namespace RaftKv.Node.Threads;

/// <summary>Queued work that takes less time than waking a thread for it. Its recipient must call exactly one of the two methods.</summary>
internal interface IInlinableWorkItem
{
    /// <summary>Does the work on the caller's thread. Does not throw.</summary>
    void RunInline();

    /// <summary>Leaves the work to its usual thread.</summary>
    void Schedule();
}
