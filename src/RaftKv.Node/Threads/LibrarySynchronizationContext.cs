namespace RaftKv.Node.Threads;

/// <summary>The base of the library's own contexts. Unlike a context of the application, they may be called on any thread.</summary>
internal abstract class LibrarySynchronizationContext : SynchronizationContext;
