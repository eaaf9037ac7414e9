using System.Buffers.Binary;
using Microsoft.Extensions.Caching.Distributed;
using RaftKv.Leases;

namespace RaftKv.Hosting.Caching;

/// <summary>A cached value as it is stored. docs/format.md describes the bytes.</summary>
/// <param name="ExpiresAt">The absolute expiration in milliseconds since 1970; 0 for none.</param>
/// <param name="Sliding">The sliding expiration; zero for none. It is stored in whole seconds.</param>
/// <param name="UsedUntil">An upper bound for the time of the last use, in seconds since 1970. 0 if unknown.</param>
/// <param name="Value">The value.</param>
internal readonly record struct CacheEntry(long ExpiresAt, TimeSpan Sliding, long UsedUntil, ReadOnlyMemory<byte> Value)
{
    private const int HeaderBytes = 17;

    // An entry in constant use is rewritten this many times in each sliding period.
    private const int TouchesPerPeriod = 10;

    /// <summary>The sliding expiration, rounded up.</summary>
    public long SlidingSeconds => (long)Math.Ceiling(Sliding.TotalSeconds);

    // The limit is 68 years. An entry with a longer sliding expiration is stored without the time of its last use.
    private bool TracksUse => SlidingSeconds is > 0 and <= int.MaxValue;

    /// <summary>
    /// Creates an entry. If both absolute expirations are set, the earlier applies. A sliding expiration that exceeds the maximum lease time is
    /// ignored.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException">The entry would already have expired.</exception>
    public static CacheEntry Create(ReadOnlyMemory<byte> value, DistributedCacheEntryOptions options, DateTimeOffset now)
    {
        DateTimeOffset? end = options.AbsoluteExpiration;
        if (options.AbsoluteExpirationRelativeToNow is { } time && time < (end ?? DateTimeOffset.MaxValue) - now)
            end = now + time;
        if (end <= now)
            throw new ArgumentOutOfRangeException(nameof(options), end, "The absolute expiration must be in the future.");
        long sliding = options.SlidingExpiration is { } window && window <= ILeases.TimeToLiveMax ? Math.Max(1, (long)window.TotalMilliseconds) : 0;
        return new CacheEntry(end?.ToUnixTimeMilliseconds() ?? 0, TimeSpan.FromMilliseconds(sliding), 0, value).Touch(now);
    }

    /// <summary>Returns null if the bytes are not a cache entry.</summary>
    public static CacheEntry? Read(ReadOnlyMemory<byte> stored)
    {
        if (stored.Length < HeaderBytes || !stored.Span.StartsWith(DeclaredCachePrefixes.EntryMarker.Span))
            return null;
        long expiresAt = BinaryPrimitives.ReadInt64LittleEndian(stored.Span[1..]);
        long sliding = BinaryPrimitives.ReadInt64LittleEndian(stored.Span[9..]);
        return sliding < 0
            ? new CacheEntry(expiresAt, TimeSpan.FromSeconds((sliding >> 32) & int.MaxValue), sliding & uint.MaxValue, stored[HeaderBytes..])
            : new CacheEntry(
                expiresAt, TimeSpan.FromMilliseconds(Math.Min(sliding, ILeases.TimeToLiveMax.TotalMilliseconds)), 0, stored[HeaderBytes..]);
    }

    public byte[] Write()
    {
        byte[] stored = new byte[HeaderBytes + Value.Length];
        DeclaredCachePrefixes.EntryMarker.CopyTo(stored);
        BinaryPrimitives.WriteInt64LittleEndian(stored.AsSpan(1), ExpiresAt);
        // The field also holds UsedUntil. Release 0.1.0 only checks it for zero, so replicas of both releases can share entries.
        long sliding = UsedUntil == 0 ? (long)Sliding.TotalMilliseconds : long.MinValue | (SlidingSeconds << 32) | UsedUntil;
        BinaryPrimitives.WriteInt64LittleEndian(stored.AsSpan(9), sliding);
        Value.CopyTo(stored.AsMemory(HeaderBytes));
        return stored;
    }

    public bool HasExpired(DateTimeOffset now) => (ExpiresAt != 0 && ExpiresAt <= now.ToUnixTimeMilliseconds())
        || (UsedUntil != 0 && UsedUntil + SlidingSeconds <= now.ToUnixTimeSeconds());

    /// <summary>Whether <see cref="UsedUntil"/> must be moved forward for a use at this time.</summary>
    public bool NeedsTouch(DateTimeOffset now) => TracksUse && UsedUntil <= now.ToUnixTimeSeconds();

    /// <summary>Records a use. The time is set ahead, so that the next uses need no write and the entry never expires early.</summary>
    public CacheEntry Touch(DateTimeOffset now) => TracksUse && (now + (Sliding / TouchesPerPeriod)).ToUnixTimeSeconds() + 1 is var until
        ? this with { UsedUntil = until is > 0 and <= uint.MaxValue ? until : 0 }
        : this;
}
