namespace RaftKv.Testing.Stores;

/// <summary>A client that takes a lock.</summary>
internal interface ILockHolder
{
    /// <summary>The fencing token, which is greater for each later holder.</summary>
    long FencingToken { get; }

    /// <summary>Whether the client may currently assume that it holds the lock.</summary>
    bool HoldsLock { get; }
}
