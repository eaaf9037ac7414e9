namespace RaftKv.Storage.Wal;

/// <summary>A log store that takes part in an erasure. With any other store, the erasure reports that the log may still hold old data.</summary>
public interface IErasableLogStore : ILogStore
{
    /// <summary>
    /// Durably removes the bytes of all released and truncated entries from the store's files, including free space and journals. It is called only
    /// when all changes are flushed, and a crash during the call must lose none of them. The member writes no entries meanwhile.
    /// </summary>
    void EraseRemoved();
}
