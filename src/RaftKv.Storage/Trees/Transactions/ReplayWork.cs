namespace RaftKv.Storage.Trees;

/// <summary>What putting some transactions again takes, as a crash makes necessary for those that no checkpoint contains.</summary>
/// <param name="Bytes">Bytes of keys and values put.</param>
/// <param name="Pages">Pages that were replaced, or only read for a put, of those that a checkpoint contains: they have to be read again.</param>
internal readonly record struct ReplayWork(long Bytes, long Pages)
{
    // Measured: reading, checking and copying a page takes about as long as putting a quarter of its bytes in order.
    private const int PageShare = 4;

    public static ReplayWork operator +(ReplayWork left, ReplayWork right) => new(left.Bytes + right.Bytes, left.Pages + right.Pages);

    public static ReplayWork operator -(ReplayWork left, ReplayWork right) => new(left.Bytes - right.Bytes, left.Pages - right.Pages);

    /// <summary>The whole of it in bytes put.</summary>
    public long InBytes(int pageSizeBytes) => Bytes + Pages * pageSizeBytes / PageShare;
}
