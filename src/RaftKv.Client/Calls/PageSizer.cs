namespace RaftKv.Client.Calls;

/// <summary>Chooses how many keys each page of an enumeration requests. etcd's API limits a page only by keys, and not by bytes.</summary>
/// <param name="keysMax">The caller's page size.</param>
/// <param name="responseBytesMax">The size above which the client abandons the response for a page.</param>
internal sealed class PageSizer(int keysMax, int responseBytesMax)
{
    private const int ShrinkFactor = 8;

    // Pages aim below the limit, so that somewhat larger values still fit.
    private readonly long _bytesTarget = responseBytesMax / 4;
    private readonly int _keysMax = keysMax;

    /// <summary>The number of keys for the next page.</summary>
    public int Keys { get; private set; } = keysMax;

    public void RecordTooLarge(int requestedKeys) => Keys = Math.Max(1, requestedKeys / ShrinkFactor);

    public void RecordPage(IReadOnlyList<KeyValue> pairs)
    {
        long bytes = pairs.Sum(static pair => (long)pair.Key.Length + pair.Value.Length);
        // Pages grow gradually, because the server reads each abandoned page in vain.
        Keys = (int)Math.Clamp(pairs.Count * _bytesTarget / Math.Max(1, bytes), 1, Math.Min(2L * Keys, _keysMax));
    }
}
