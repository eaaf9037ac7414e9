using System.Buffers.Binary;
using Microsoft.Extensions.Caching.Distributed;
using RaftKv.Leases;

namespace RaftKv.Hosting.Caching;

/// <summary>A cached value as it is stored. docs/format.md describes the bytes.</summary>
/// <param name="ExpiresAtUnixMillis">The absolute expiration in milliseconds since 1970; 0 for none.</param>
/// <param name="SlidingExpiration">The sliding expiration; zero for none. It is stored in whole seconds.</param>
/// <param name="LastUseUpperBoundUnixSeconds">An upper bound for the time of the last use, in seconds since 1970. 0 if unknown.</param>
/// <param name="Value">The value.</param>
internal readonly record struct CacheEntry(
    long ExpiresAtUnixMillis, TimeSpan SlidingExpiration, long LastUseUpperBoundUnixSeconds, ReadOnlyMemory<byte> Value)
{
    private const int HeaderBytes = 17;

    // An entry in constant use is rewritten this many times in each sliding period.
    private const int TouchesPerSlidingPeriod = 10;

    /// <summary>The sliding expiration, rounded up.</summary>
    public long SlidingSeconds => (long)Math.Ceiling(SlidingExpiration.TotalSeconds);

    // The limit is 68 years. An entry with a longer sliding expiration is stored without the time of its last use.
    private bool TracksLastUse => SlidingSeconds is > 0 and <= int.MaxValue;

    /// <summary>
    /// Creates an entry. If both absolute expirations are set, the earlier applies. A sliding expiration that exceeds the maximum lease time is
    /// ignored.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException">The entry would already have expired.</exception>
    public static CacheEntry Create(ReadOnlyMemory<byte> value, DistributedCacheEntryOptions options, DateTimeOffset now)
    {
        DateTimeOffset? expiration = options.AbsoluteExpiration;
        if (options.AbsoluteExpirationRelativeToNow is { } relativeExpiration && relativeExpiration < (expiration ?? DateTimeOffset.MaxValue) - now)
            expiration = now + relativeExpiration;
        if (expiration <= now)
            throw new ArgumentOutOfRangeException(nameof(options), expiration, "The absolute expiration must be in the future.");
        long slidingMilliseconds = options.SlidingExpiration is { } window && window <= ILeases.TimeToLiveMax
            ? Math.Max(1, (long)window.TotalMilliseconds)
            : 0;
        return new CacheEntry(expiration?.ToUnixTimeMilliseconds() ?? 0, TimeSpan.FromMilliseconds(slidingMilliseconds), 0, value).Touch(now);
    }

    /// <summary>Returns null if the bytes are not a cache entry.</summary>
    public static CacheEntry? Decode(ReadOnlyMemory<byte> storedBytes)
    {
        if (storedBytes.Length < HeaderBytes || !storedBytes.Span.StartsWith(DeclaredCachePrefixTracker.CacheEntryFirstByte.Span))
            return null;
        long expiresAt = BinaryPrimitives.ReadInt64LittleEndian(storedBytes.Span[1..]);
        long encodedSlidingExpiration = BinaryPrimitives.ReadInt64LittleEndian(storedBytes.Span[9..]);
        return encodedSlidingExpiration < 0
            ? new CacheEntry(
                expiresAt, TimeSpan.FromSeconds((encodedSlidingExpiration >> 32) & int.MaxValue), encodedSlidingExpiration & uint.MaxValue,
                storedBytes[HeaderBytes..])
            : new CacheEntry(
                expiresAt, TimeSpan.FromMilliseconds(Math.Min(encodedSlidingExpiration, ILeases.TimeToLiveMax.TotalMilliseconds)), 0,
                storedBytes[HeaderBytes..]);
    }

    public byte[] Encode()
    {
        byte[] storedBytes = new byte[HeaderBytes + Value.Length];
        DeclaredCachePrefixTracker.CacheEntryFirstByte.CopyTo(storedBytes);
        BinaryPrimitives.WriteInt64LittleEndian(storedBytes.AsSpan(1), ExpiresAtUnixMillis);
        // The field also holds LastUseUpperBoundUnixSeconds. Release 0.1.0 only checks it for zero, so replicas of both releases can share entries.
        long encodedSlidingExpiration = LastUseUpperBoundUnixSeconds == 0
            ? (long)SlidingExpiration.TotalMilliseconds
            : long.MinValue | (SlidingSeconds << 32) | LastUseUpperBoundUnixSeconds;
        BinaryPrimitives.WriteInt64LittleEndian(storedBytes.AsSpan(9), encodedSlidingExpiration);
        Value.CopyTo(storedBytes.AsMemory(HeaderBytes));
        return storedBytes;
    }

    public bool HasExpired(DateTimeOffset now) => (ExpiresAtUnixMillis != 0 && ExpiresAtUnixMillis <= now.ToUnixTimeMilliseconds())
        || (LastUseUpperBoundUnixSeconds != 0 && LastUseUpperBoundUnixSeconds + SlidingSeconds <= now.ToUnixTimeSeconds());

    /// <summary>The time until the absolute expiration, if the entry has one.</summary>
    public TimeSpan TimeLeft(DateTimeOffset now) => DateTimeOffset.FromUnixTimeMilliseconds(ExpiresAtUnixMillis) - now;

    /// <summary>Whether a use at this time extends the sliding expiration beyond the absolute one, which then applies alone.</summary>
    public bool SlidesPastExpiration(DateTimeOffset now) =>
        SlidingExpiration > TimeSpan.Zero && ExpiresAtUnixMillis != 0 && TimeLeft(now) <= SlidingExpiration;

    public CacheEntry WithoutSliding() => new(ExpiresAtUnixMillis, TimeSpan.Zero, 0, Value);

    /// <summary>Whether <see cref="LastUseUpperBoundUnixSeconds"/> must be moved forward for a use at this time.</summary>
    public bool NeedsTouch(DateTimeOffset now) => TracksLastUse && LastUseUpperBoundUnixSeconds <= now.ToUnixTimeSeconds();

    /// <summary>Records a use. The time is set ahead, so that the next uses need no write and the entry never expires early.</summary>
    public CacheEntry Touch(DateTimeOffset now) => TracksLastUse
        && (now + (SlidingExpiration / TouchesPerSlidingPeriod)).ToUnixTimeSeconds() + 1 is var lastUseUpperBound
        ? this with { LastUseUpperBoundUnixSeconds = lastUseUpperBound is > 0 and <= uint.MaxValue ? lastUseUpperBound : 0 }
        : this;
}
