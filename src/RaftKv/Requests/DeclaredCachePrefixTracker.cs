using RaftKv.Node.Threads;

namespace RaftKv;

/// <summary>Tracks the key prefixes that a store or client has declared as a distributed cache, so that each is declared once.</summary>
/// <remarks>The cache's puts carry <see cref="PutOptions.CachePrefix"/>, which reaches the store through any decorator.</remarks>
internal sealed class DeclaredCachePrefixTracker(TimeProvider timeProvider)
{
    // Bounded, because each declaration is permanent and a decorator might add a different prefix for each user.
    private const int PrefixesMax = 64;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private volatile ReadOnlyMemory<byte>[] _declaredPrefixes = [];
    private readonly OptionalTimestamp _declarationRefusedAt = new();

    /// <summary>The first byte of every cache entry. No text, JSON or protobuf begins with it.</summary>
    public static ReadOnlyMemory<byte> CacheEntryFirstByte { get; } = new byte[] { 1 };

    /// <summary>
    /// Returns the prefix that must be declared before this put, including any prefix that a decorator added. Returns null if there is none.
    /// </summary>
    public ReadOnlyMemory<byte>? FindUndeclaredPrefix(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options)
    {
        if (options is not { CachePrefix: { IsEmpty: false } cachePrefix } || !value.Span.StartsWith(CacheEntryFirstByte.Span))
            return null;
        ReadOnlyMemory<byte>[] declaredPrefixes = _declaredPrefixes;
        foreach (ReadOnlyMemory<byte> prefix in declaredPrefixes)
        {
            if (key.Span.StartsWith(prefix.Span))
                return null;
        }
        bool isBackingOff = _declarationRefusedAt.Elapsed(timeProvider) < RetryInterval;
        if (isBackingOff || declaredPrefixes.Length >= PrefixesMax || key.Span.IndexOf(cachePrefix.Span) is not (>= 0 and var offset))
            return null;
        return key[..(offset + cachePrefix.Length)];
    }

    public void MarkDeclared(ReadOnlyMemory<byte> prefix)
    {
        lock (_lock)
        {
            if (!Array.Exists(_declaredPrefixes, declaredPrefix => declaredPrefix.Span.SequenceEqual(prefix.Span)))
                _declaredPrefixes = [.. _declaredPrefixes, prefix.ToArray()];
        }
    }

    /// <summary>
    /// Records that a server refused a declaration. Declarations resume after a minute, because the server may have been upgraded by then.
    /// </summary>
    /// <returns>Whether this is the first refusal.</returns>
    public bool RecordDeclarationRefused() => _declarationRefusedAt.SetToNow(timeProvider);
}
