using System.Buffers;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Storage.Local;

/// <summary>
/// Changes that a <see cref="LocalStore"/> commits atomically, in the order in which you added them, under one revision. Keys and values are copied.
/// </summary>
/// <remarks>
/// A key has 1 byte to 32 KiB, and a batch holds up to 256 MiB. Texts are stored as UTF-8. A call that exceeds a limit throws
/// <see cref="ArgumentException"/>, and leaves the batch unchanged. A batch is not thread-safe, and must not be changed while it is being committed.
/// </remarks>
public sealed class LocalBatch
{
    internal const int BytesMax = 256 << 20;

    private readonly ArrayBufferWriter<byte> _changes = new();
    private List<(byte[] Key, long ModRevision)>? _conditions;

    internal ReadOnlyMemory<byte> Changes => _changes.WrittenMemory;

    internal int ChangeCount { get; private set; }

    internal bool HasPuts { get; private set; }

    /// <summary>Sets the value of a key.</summary>
    /// <returns>This batch.</returns>
    public LocalBatch Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) => Add(LocalChangeCodec.Put, key, value);

    /// <inheritdoc cref="Put(ReadOnlySpan{byte}, ReadOnlySpan{byte})"/>
    public LocalBatch Put(string key, ReadOnlySpan<byte> value) => Put(Utf8Text.EncodeKey(key), value);

    /// <inheritdoc cref="Put(ReadOnlySpan{byte}, ReadOnlySpan{byte})"/>
    public LocalBatch Put(string key, string value) => Put(key, Utf8Text.Encode(value));

    /// <summary>Deletes a key, if it exists.</summary>
    /// <returns>This batch.</returns>
    public LocalBatch Delete(ReadOnlySpan<byte> key) => Add(LocalChangeCodec.Delete, key, default);

    /// <inheritdoc cref="Delete(ReadOnlySpan{byte})"/>
    public LocalBatch Delete(string key) => Delete(Utf8Text.EncodeKey(key));

    /// <summary>Deletes all keys that begin with a prefix. The prefix must not be empty.</summary>
    /// <returns>This batch.</returns>
    public LocalBatch DeletePrefix(ReadOnlySpan<byte> prefix) => prefix.Length is 0 or > MvccStore.KeyBytesMax
        ? throw new ArgumentException($"The prefix has {prefix.Length} bytes, but must be 1 to {MvccStore.KeyBytesMax} bytes long.", nameof(prefix))
        : Add(LocalChangeCodec.DeletePrefix, prefix, default);

    /// <inheritdoc cref="DeletePrefix(ReadOnlySpan{byte})"/>
    public LocalBatch DeletePrefix(string prefix) => DeletePrefix(Utf8Text.EncodeKey(prefix));

    /// <summary>
    /// Adds the condition that a key has not changed since you read it. Commit the batch with <see cref="LocalStore.TryCommit"/>, which checks all
    /// conditions before it makes any change.
    /// </summary>
    /// <param name="key">The key.</param>
    /// <param name="modRevision">The <see cref="LocalEntry.ModRevision"/> that the key must have, or 0 if the key must not exist.</param>
    /// <returns>This batch.</returns>
    public LocalBatch Require(ReadOnlySpan<byte> key, long modRevision)
    {
        LocalKeys.Validate(key);
        ArgumentOutOfRangeException.ThrowIfNegative(modRevision);
        (_conditions ??= []).Add((key.ToArray(), modRevision));
        return this;
    }

    /// <inheritdoc cref="Require(ReadOnlySpan{byte}, long)"/>
    public LocalBatch Require(string key, long modRevision) => Require(Utf8Text.EncodeKey(key), modRevision);

    /// <summary>Removes all changes and conditions, so that you can reuse the batch's memory. A commit does not clear the batch.</summary>
    public void Clear()
    {
        _changes.ResetWrittenCount();
        (_conditions, ChangeCount, HasPuts) = (null, 0, false);
    }

    internal LocalBatch Copy()
    {
        LocalBatch copy = new() { _conditions = _conditions?.ToList(), ChangeCount = ChangeCount, HasPuts = HasPuts };
        Changes.Span.CopyTo(copy._changes.GetSpan(Changes.Length));
        copy._changes.Advance(Changes.Length);
        return copy;
    }

    internal bool HasConditions => _conditions is not null;

    internal bool AreConditionsMet(MvccWriteTransaction transaction) =>
        _conditions?.TrueForAll(condition => transaction.GetMetadata(condition.Key).ModRevision == condition.ModRevision) ?? true;

    private LocalBatch Add(byte kind, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        LocalKeys.Validate(key);
        long bytes = (long)_changes.WrittenCount + LocalChangeCodec.HeaderBytes + key.Length + value.Length;
        if (bytes > BytesMax)
        {
            throw new ArgumentException(
                $"The commit would have {bytes} bytes, but the limit is {BytesMax} bytes. Split it into smaller commits or values.", nameof(value));
        }
        LocalChangeCodec.Write(_changes, kind, key, value);
        ChangeCount++;
        HasPuts |= kind == LocalChangeCodec.Put;
        return this;
    }
}
