namespace RaftKv.Storage.Mvcc;

/// <summary>A part of a damaged store that <see cref="StoreSalvage"/> could not read.</summary>
/// <param name="Part">The kind of data that was lost.</param>
/// <param name="File">The name of the damaged file.</param>
/// <param name="Offset">Where the piece begins, in bytes from the start of the file.</param>
/// <param name="Page">Number of its page, the first one of a large value; 0 for a meta.</param>
/// <param name="FirstKey">The inclusive start of the lost key range, or empty if it is unknown.</param>
/// <param name="EndKey">The exclusive end of the lost key range, or empty if it is unknown.</param>
/// <param name="Entries">Entries lost: keys, versions or blobs; 0 for a checkpoint, and for blocks of a compressed backup.</param>
/// <param name="Reason">A description of the damage.</param>
public sealed record StoreSalvageLoss(StoreSalvagePart Part, string File, long Offset, long Page, ReadOnlyMemory<byte> FirstKey,
    ReadOnlyMemory<byte> EndKey, long Entries, string Reason);
