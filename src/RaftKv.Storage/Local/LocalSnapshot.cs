using RaftKv.Storage.Mvcc;

namespace RaftKv.Storage.Local;

/// <summary>The content of a <see cref="LocalStore"/> at one revision. Later commits do not change it, and it never blocks them.</summary>
/// <remarks>
/// Dispose a snapshot promptly, because the store cannot reuse the space of anything that the snapshot can read. A forgotten snapshot is released
/// when it is garbage collected, or when the store is disposed. A snapshot is thread-safe, but its reads run one at a time.
/// </remarks>
public sealed class LocalSnapshot : IDisposable
{
    private readonly SnapshotReader _reader;

    internal LocalSnapshot(SnapshotReader reader) => _reader = reader;

    /// <summary>Releases a snapshot that was not disposed.</summary>
    ~LocalSnapshot() => _reader.Dispose();

    /// <summary>The revision that the snapshot shows.</summary>
    public long Revision => _reader.Revision;

    /// <inheritdoc cref="LocalStore.Get(ReadOnlySpan{byte})"/>
    public LocalEntry? Get(ReadOnlySpan<byte> key)
    {
        LocalEntry? entry = _reader.Get(key);
        GC.KeepAlive(this);
        return entry;
    }

    /// <inheritdoc cref="LocalStore.Get(ReadOnlySpan{byte})"/>
    public LocalEntry? Get(string key) => Get(Utf8Text.EncodeKey(key));

    /// <summary>Copies the value of a key into your buffer, which avoids allocating an entry.</summary>
    /// <param name="key">The key.</param>
    /// <param name="destination">Receives the value.</param>
    /// <param name="length">The length of the value.</param>
    /// <returns>Whether the key exists.</returns>
    /// <exception cref="ArgumentException">The value does not fit the buffer.</exception>
    public bool TryGetValue(ReadOnlySpan<byte> key, Span<byte> destination, out int length)
    {
        bool exists = _reader.TryGetValue(key, destination, out length);
        GC.KeepAlive(this);
        return exists;
    }

    /// <summary>Enumerates the keys that begin with a prefix, in the order of their bytes.</summary>
    /// <param name="prefix">The prefix, or empty for all keys.</param>
    /// <param name="descending">Whether to begin with the greatest key.</param>
    public IEnumerable<LocalEntry> List(ReadOnlySpan<byte> prefix, bool descending = false) => Scan(LocalKeys.WithPrefix(prefix), descending);

    /// <inheritdoc cref="List(ReadOnlySpan{byte}, bool)"/>
    public IEnumerable<LocalEntry> List(string prefix, bool descending = false) => List(Utf8Text.EncodeKey(prefix), descending);

    /// <summary>Enumerates the keys between two bounds, in the order of their bytes.</summary>
    /// <param name="from">The inclusive lower bound in either direction, or empty for none.</param>
    /// <param name="to">The exclusive upper bound in either direction, or empty for none.</param>
    /// <param name="descending">Whether to begin with the greatest key.</param>
    public IEnumerable<LocalEntry> Range(ReadOnlySpan<byte> from, ReadOnlySpan<byte> to, bool descending = false) =>
        Scan(LocalKeys.Between(from, to), descending);

    /// <inheritdoc cref="Range(ReadOnlySpan{byte}, ReadOnlySpan{byte}, bool)"/>
    public IEnumerable<LocalEntry> Range(string from, string to, bool descending = false) =>
        Range(Utf8Text.EncodeKey(from), Utf8Text.EncodeKey(to), descending);

    /// <summary>Counts the keys that begin with a prefix. At the newest revision, this reads only a few pages.</summary>
    /// <param name="prefix">The prefix, or empty for all keys.</param>
    public long Count(ReadOnlySpan<byte> prefix) => CountKeys(LocalKeys.WithPrefix(prefix));

    /// <inheritdoc cref="Count(ReadOnlySpan{byte})"/>
    public long Count(string prefix) => Count(Utf8Text.EncodeKey(prefix));

    /// <summary>Counts the keys between two bounds. At the newest revision, this reads only a few pages.</summary>
    /// <param name="from">The inclusive lower bound, or empty for none.</param>
    /// <param name="to">The exclusive upper bound, or empty for none.</param>
    public long Count(ReadOnlySpan<byte> from, ReadOnlySpan<byte> to) => CountKeys(LocalKeys.Between(from, to));

    /// <inheritdoc cref="Count(ReadOnlySpan{byte}, ReadOnlySpan{byte})"/>
    public long Count(string from, string to) => Count(Utf8Text.EncodeKey(from), Utf8Text.EncodeKey(to));

    /// <summary>Releases the snapshot. Later reads, and enumerations in progress, throw <see cref="ObjectDisposedException"/>.</summary>
    public void Dispose()
    {
        _reader.Dispose();
        GC.SuppressFinalize(this);
    }

    internal long CountKeys(KeyInterval interval)
    {
        long count = _reader.Count(interval);
        GC.KeepAlive(this);
        return count;
    }

    internal IEnumerable<LocalEntry> Scan(KeyInterval interval, bool isDescending) => _reader.Scan(interval, isDescending, owner: this);
}
