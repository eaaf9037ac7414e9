namespace RaftKv.Storage.Mvcc;

/// <summary>A summary of a store's last checkpoint.</summary>
/// <param name="PageSizeBytes">Bytes per page.</param>
/// <param name="Checkpoint">Number of the checkpoint, from 1.</param>
/// <param name="Revision">The newest revision.</param>
/// <param name="CompactedRevision">The oldest revision that can be read, or 0 if the store was never compacted.</param>
/// <param name="Applied">The log position that the checkpoint includes.</param>
/// <param name="Keys">Live keys.</param>
/// <param name="OlderVersions">Superseded versions and deletions kept for reads at older revisions.</param>
/// <param name="FileBytes">Bytes up to the last page in use.</param>
/// <param name="FreeBytes">How many of those bytes are free.</param>
internal sealed record StoreInspection(int PageSizeBytes, long Checkpoint, long Revision, long CompactedRevision, StorePosition Applied, long Keys,
    long OlderVersions, long FileBytes, long FreeBytes);
