namespace RaftKv;

/// <summary>The requested revision does not exist yet. Nothing was changed.</summary>
public sealed class FutureRevisionException(long requestedRevision, long currentRevision)
    : Exception($"Revision {requestedRevision} does not exist yet: the store is at revision {currentRevision}.")
{
    /// <summary>The revision that was requested.</summary>
    public long RequestedRevision => requestedRevision;

    /// <summary>The store's revision at the time of the request.</summary>
    public long CurrentRevision => currentRevision;
}
