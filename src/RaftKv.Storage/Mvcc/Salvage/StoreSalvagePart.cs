namespace RaftKv.Storage.Mvcc;

/// <summary>The kind of data that could not be salvaged.</summary>
public enum StoreSalvagePart
{
    /// <summary>A checkpoint whose meta page or key root is damaged. If it was the latest checkpoint, the previous one was copied.</summary>
    Checkpoint = 0,

    /// <summary>The newest versions of keys.</summary>
    Keys = 1,

    /// <summary>Superseded versions and deletions.</summary>
    History = 2,

    /// <summary>Named blobs. The loss reports blob names instead of keys.</summary>
    Blobs = 3,

    /// <summary>
    /// Changes and the versions that they replaced, in a store of format 3 or later. They are sorted by revision, so the lost keys are unknown.
    /// </summary>
    Changes = 4,
}
