namespace RaftKv.Storage.Mvcc;

/// <summary>A put that waits in a <see cref="PutBuffer"/>.</summary>
/// <param name="KeyOffset">Where its key is in the buffer; the value follows.</param>
/// <param name="KeyLength">Bytes of the key.</param>
/// <param name="ValueLength">Bytes of the value.</param>
/// <param name="LeaseId">The lease to attach the key to; 0 for none.</param>
/// <param name="Revision">The revision it was given.</param>
/// <param name="SubRevision">Its order inside the revision.</param>
/// <param name="InitialMetadata">The metadata to use if the key does not exist. See <see cref="InitialKeyMetadata"/>.</param>
/// <param name="IsChainAnchor">Whether the history tree has a chain anchor for this version. It is set when the put is applied.</param>
internal readonly record struct PendingPut(
    int KeyOffset, int KeyLength, int ValueLength, long LeaseId, long Revision, int SubRevision, InitialKeyMetadata InitialMetadata,
    bool IsChainAnchor = false)
{
    /// <summary>The approximate size of an instance in memory.</summary>
    public const int SizeBytes = 56;
}
