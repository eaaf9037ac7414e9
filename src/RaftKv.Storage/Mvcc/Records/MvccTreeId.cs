namespace RaftKv.Storage.Mvcc;

/// <summary>The indexes of a store's trees in the meta page.</summary>
internal static class MvccTreeId
{
    /// <summary>User key to its newest version.</summary>
    public const int Keys = 0;

    /// <summary>(User key, revision, order) to superseded versions and deletions.</summary>
    public const int History = 1;

    /// <summary>(Revision, order) to the change's kind (one byte, <see cref="ChangeKind"/>) and key.</summary>
    public const int Revisions = 2;

    /// <summary>The keys of each lease. An entry's key is (lease, user key), and its value is empty.</summary>
    public const int Leases = 3;

    /// <summary>Named blobs of the layer above.</summary>
    public const int Blobs = 4;

    /// <summary>User key to the generation that contains its buffered version, for recently written keys.</summary>
    public const int BufferedKeys = 5;

    /// <summary>(Generation, user key) to a version, encoded as in the keys tree; see <see cref="Mvcc.BufferedVersionWriter"/>.</summary>
    public const int BufferedVersions = 6;

    /// <summary>
    /// Older entries, moved here from <see cref="BufferedKeys"/> when it grew too large. If both trees have a key, the entry in
    /// <see cref="BufferedKeys"/> takes precedence.
    /// </summary>
    public const int OlderBufferedKeys = 7;
}
