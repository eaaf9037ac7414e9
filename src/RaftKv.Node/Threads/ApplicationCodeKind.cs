namespace RaftKv.Node.Threads;

/// <summary>The kinds of application code that the library starts. Each has its own threads, so that blocked code of one delays no other.</summary>
internal enum ApplicationCodeKind
{
    /// <summary>Completes a task that the application holds, or calls its synchronization context or task scheduler.</summary>
    Continuation,

    /// <summary>Calls a decorator of the store.</summary>
    Decorator,

    /// <summary>Renews a lease, perhaps through a decorator, or ends a hold whose lease was not renewed.</summary>
    Renewal,

    /// <summary>Continues or fails the writes that have waited for admission.</summary>
    Admission,
}
