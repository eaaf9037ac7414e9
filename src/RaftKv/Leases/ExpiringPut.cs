namespace RaftKv.Leases;

/// <summary>A put that needs a shared lease.</summary>
/// <param name="TimeToLive">How long its key must exist.</param>
/// <param name="KeyHash">Identifies its key well enough to count the distinct keys of a lease.</param>
internal readonly record struct ExpiringPut(TimeSpan TimeToLive, int KeyHash)
{
    public static ExpiringPut Of(ReadOnlySpan<byte> key, TimeSpan timeToLive)
    {
        HashCode hash = default;
        hash.AddBytes(key);
        return new ExpiringPut(timeToLive, hash.ToHashCode());
    }
}
