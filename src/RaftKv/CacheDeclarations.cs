namespace RaftKv;

/// <summary>Tracks the key prefixes that a store or client has declared as a distributed cache, so that each is declared once.</summary>
/// <remarks>The cache's puts carry <see cref="PutOptions.CachePrefix"/>, which reaches the store through any decorator.</remarks>
internal sealed class CacheDeclarations(TimeProvider time)
{
    // Each declaration is permanent, and a decorator might give every user a prefix.
    private const int PrefixesMax = 64;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private volatile ReadOnlyMemory<byte>[] _declared = [];
    private long _refusedAt;

    /// <summary>The first byte of every cache entry. No text, JSON or protobuf begins with it.</summary>
    public static ReadOnlyMemory<byte> Mark { get; } = new byte[] { 1 };

    /// <summary>The prefix to declare before a put, including what a decorator put in front of it; null if there is nothing to declare.</summary>
    public ReadOnlyMemory<byte>? Due(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options)
    {
        if (options is not { CachePrefix: { IsEmpty: false } given } || !value.Span.StartsWith(Mark.Span))
            return null;
        ReadOnlyMemory<byte>[] declared = _declared;
        foreach (ReadOnlyMemory<byte> prefix in declared)
        {
            if (key.Span.StartsWith(prefix.Span))
                return null;
        }
        bool waits = Volatile.Read(ref _refusedAt) is not 0 and var refused && time.GetElapsedTime(refused) < RetryInterval;
        if (waits || declared.Length >= PrefixesMax || key.Span.IndexOf(given.Span) is not (>= 0 and var at))
            return null;
        return key[..(at + given.Length)];
    }

    public void Declared(ReadOnlyMemory<byte> prefix)
    {
        lock (_lock)
        {
            if (!Array.Exists(_declared, known => known.Span.SequenceEqual(prefix.Span)))
                _declared = [.. _declared, prefix.ToArray()];
        }
    }

    /// <summary>Pauses declarations for a minute: servers are upgraded while their clients run.</summary>
    /// <returns>Whether this is the first refusal.</returns>
    public bool Refused() => Interlocked.Exchange(ref _refusedAt, time.GetTimestamp()) == 0;
}
