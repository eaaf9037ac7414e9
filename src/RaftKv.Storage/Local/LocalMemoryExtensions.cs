namespace RaftKv.Storage.Local;

/// <summary>Lets you pass the <see cref="LocalEntry.Key"/> and <see cref="LocalEntry.Value"/> of an entry directly.</summary>
/// <remarks>An array converts to both a span and a memory, so overloads in the classes themselves would make calls with arrays ambiguous.</remarks>
public static class LocalMemoryExtensions
{
    /// <inheritdoc cref="LocalStore.Get(ReadOnlySpan{byte})"/>
    public static LocalEntry? Get(this LocalStore store, ReadOnlyMemory<byte> key) => store.Get(key.Span);

    /// <inheritdoc cref="LocalStore.Put(ReadOnlySpan{byte}, ReadOnlySpan{byte})"/>
    public static long Put(this LocalStore store, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) => store.Put(key.Span, value.Span);

    /// <inheritdoc cref="LocalStore.Put(ReadOnlySpan{byte}, ReadOnlySpan{byte})"/>
    public static long Put(this LocalStore store, ReadOnlyMemory<byte> key, ReadOnlySpan<byte> value) => store.Put(key.Span, value);

    /// <inheritdoc cref="LocalStore.Put(ReadOnlySpan{byte}, ReadOnlySpan{byte})"/>
    public static long Put(this LocalStore store, ReadOnlySpan<byte> key, ReadOnlyMemory<byte> value) => store.Put(key, value.Span);

    /// <inheritdoc cref="LocalStore.Put(string, ReadOnlySpan{byte})"/>
    public static long Put(this LocalStore store, string key, ReadOnlyMemory<byte> value) => store.Put(key, value.Span);

    /// <inheritdoc cref="LocalStore.Delete(ReadOnlySpan{byte})"/>
    public static bool Delete(this LocalStore store, ReadOnlyMemory<byte> key) => store.Delete(key.Span);

    /// <inheritdoc cref="LocalSnapshot.Get(ReadOnlySpan{byte})"/>
    public static LocalEntry? Get(this LocalSnapshot snapshot, ReadOnlyMemory<byte> key) => snapshot.Get(key.Span);

    /// <inheritdoc cref="LocalBatch.Put(ReadOnlySpan{byte}, ReadOnlySpan{byte})"/>
    public static LocalBatch Put(this LocalBatch batch, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) => batch.Put(key.Span, value.Span);

    /// <inheritdoc cref="LocalBatch.Put(ReadOnlySpan{byte}, ReadOnlySpan{byte})"/>
    public static LocalBatch Put(this LocalBatch batch, ReadOnlyMemory<byte> key, ReadOnlySpan<byte> value) => batch.Put(key.Span, value);

    /// <inheritdoc cref="LocalBatch.Put(ReadOnlySpan{byte}, ReadOnlySpan{byte})"/>
    public static LocalBatch Put(this LocalBatch batch, ReadOnlySpan<byte> key, ReadOnlyMemory<byte> value) => batch.Put(key, value.Span);

    /// <inheritdoc cref="LocalBatch.Put(string, ReadOnlySpan{byte})"/>
    public static LocalBatch Put(this LocalBatch batch, string key, ReadOnlyMemory<byte> value) => batch.Put(key, value.Span);

    /// <inheritdoc cref="LocalBatch.Delete(ReadOnlySpan{byte})"/>
    public static LocalBatch Delete(this LocalBatch batch, ReadOnlyMemory<byte> key) => batch.Delete(key.Span);

    /// <inheritdoc cref="LocalBatch.Require(ReadOnlySpan{byte}, long)"/>
    public static LocalBatch Require(this LocalBatch batch, ReadOnlyMemory<byte> key, long modRevision) => batch.Require(key.Span, modRevision);
}
