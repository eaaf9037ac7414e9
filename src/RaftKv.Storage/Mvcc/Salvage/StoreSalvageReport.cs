namespace RaftKv.Storage.Mvcc;

/// <summary>What <see cref="StoreSalvage"/> copied, and what was lost.</summary>
public sealed class StoreSalvageReport
{
    internal StoreSalvageReport(StorePosition position, long revision, long keys, bool keepsHistory, IReadOnlyList<StoreSalvageLoss> losses)
    {
        Position = position;
        Revision = revision;
        Keys = keys;
        KeepsHistory = keepsHistory;
        Losses = losses;
    }

    /// <summary>The log position that the checkpoint includes.</summary>
    public StorePosition Position { get; }

    /// <summary>The newest revision of that checkpoint, and of the copy.</summary>
    public long Revision { get; }

    /// <summary>Keys in the copy.</summary>
    public long Keys { get; }

    /// <summary>
    /// Whether the history was copied. If any version was lost, the copy is compacted at <see cref="Revision"/> instead, so that no read returns a
    /// wrong version.
    /// </summary>
    public bool KeepsHistory { get; }

    /// <summary>Every part that could not be read. The list is empty if the copy is complete.</summary>
    public IReadOnlyList<StoreSalvageLoss> Losses { get; }

    /// <summary>Whether nothing is missing.</summary>
    public bool IsComplete => Losses.Count == 0;
}
