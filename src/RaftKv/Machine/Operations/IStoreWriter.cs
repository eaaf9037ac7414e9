namespace RaftKv.Machine;

/// <summary>The writes of an operation. A command's first change creates a revision, and its other changes share that revision.</summary>
internal interface IStoreWriter
{
    void Put(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, long leaseId);

    /// <summary>Deletes a range and returns the number of keys deleted.</summary>
    long Delete(KeyRange keyRange);
}
