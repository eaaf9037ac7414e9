using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using RaftKv.Storage;

namespace RaftKv;

/// <summary>A range of keys in byte order, from <see cref="Start"/> (inclusive) to <see cref="End"/> (exclusive).</summary>
public sealed class KeyRange
{
    private static readonly byte[] FirstKey = [0];

    // Null if the range is unbounded, or if it is a borrowed key whose end has not been needed yet.
    private byte[]? _end;

    private KeyRange(ReadOnlyMemory<byte> start, byte[]? end, bool isSingle)
    {
        Start = start;
        _end = end;
        IsSingle = isSingle;
    }

    /// <summary>All keys.</summary>
    public static KeyRange All { get; } = new(FirstKey, null, isSingle: false);

    /// <summary>The inclusive start of the range. It is never empty in a valid range.</summary>
    public ReadOnlyMemory<byte> Start { get; }

    /// <summary>The exclusive end of the range, or null if the range is unbounded.</summary>
    /// <remarks>If the end is at or before the start, the range is empty; this is not an error. For a single key, it is the next key.</remarks>
    public ReadOnlyMemory<byte>? End =>
        (IsSingle ? _end ??= [.. Start.Span, 0] : _end) is { } end ? new ReadOnlyMemory<byte>(end) : default(ReadOnlyMemory<byte>?);

    /// <summary>Whether the range was created for exactly one key.</summary>
    public bool IsSingle { get; }

    // Whether this is the range of an empty prefix, or a part of it. The prefix is then probably a variable that was not set.
    private bool HasEmptyPrefix { get; init; }

    /// <summary>Exactly one key.</summary>
    [SuppressMessage("Naming", "CA1720", Justification = "The word for one key; no number is near.")]
    public static KeyRange Single(ReadOnlyMemory<byte> key)
    {
        byte[] end = new byte[key.Length + 1];
        key.Span.CopyTo(end);
        return new KeyRange(end.AsMemory(0, key.Length), end, isSingle: true);
    }

    /// <summary>Exactly one key, in UTF-8.</summary>
    [SuppressMessage("Naming", "CA1720", Justification = "The word for one key; no number is near.")]
    public static KeyRange Single(string key) => SingleWithoutCopy(EncodeKey(key));

    /// <summary>Every key that begins with the given bytes; all keys for an empty prefix.</summary>
    /// <remarks>A delete refuses an empty prefix. To delete all keys, pass <see cref="All"/>.</remarks>
    public static KeyRange Prefix(ReadOnlyMemory<byte> prefix)
    {
        if (prefix.IsEmpty)
            return new KeyRange(FirstKey, null, isSingle: false) { HasEmptyPrefix = true };
        int lastIncrementableIndex = prefix.Span.LastIndexOfAnyExcept((byte)0xFF);
        if (lastIncrementableIndex < 0)
            return new KeyRange(prefix.ToArray(), null, isSingle: false);
        byte[] end = prefix[..(lastIncrementableIndex + 1)].ToArray();
        end[lastIncrementableIndex]++;
        return new KeyRange(prefix.ToArray(), end, isSingle: false);
    }

    /// <summary>Every key that begins with the given text in UTF-8; all keys for an empty prefix.</summary>
    /// <inheritdoc cref="Prefix(ReadOnlyMemory{byte})" path="/remarks"/>
    public static KeyRange Prefix(string prefix) => Prefix(EncodeKey(prefix));

    /// <summary>Every key at or after the given one.</summary>
    public static KeyRange From(ReadOnlyMemory<byte> start) => new(start.ToArray(), null, isSingle: false);

    /// <summary>Every key at or after the given one, in UTF-8.</summary>
    public static KeyRange From(string start) => From(EncodeKey(start));

    /// <summary>All keys from <paramref name="start"/> (inclusive) to <paramref name="end"/> (exclusive).</summary>
    public static KeyRange Between(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end) =>
        new(start.ToArray(), end.ToArray(), isSingle: false);

    /// <summary>All keys from <paramref name="start"/> (inclusive) to <paramref name="end"/> (exclusive), both in UTF-8.</summary>
    public static KeyRange Between(string start, string end) => Between(EncodeKey(start), EncodeKey(end));

    /// <summary>The part of this range after a key, in UTF-8. Use it for the next page in ascending order.</summary>
    /// <param name="key">The last key of the previous page, or null or empty for the whole range.</param>
    /// <remarks>The result never extends beyond this range, so the key may come from an untrusted client.</remarks>
    /// <exception cref="ArgumentException">The text is the <see cref="KeyValue.KeyText"/> of a key that is not UTF-8.</exception>
    [OverloadResolutionPriority(1)]
    public KeyRange After(string? key) => After(EncodeKey(key ?? ""));

    /// <summary>The part of this range after a key. Use it for the next page in ascending order.</summary>
    /// <inheritdoc cref="After(string)"/>
    public KeyRange After(ReadOnlyMemory<byte> key) => key.IsEmpty || key.Span.SequenceCompareTo(Start.Span) < 0 ? this : RemainderAfter(key);

    /// <summary>The part of this range before a key, in UTF-8. Use it for the next page in descending order.</summary>
    /// <inheritdoc cref="After(string)"/>
    [OverloadResolutionPriority(1)]
    public KeyRange Before(string? key) => Before(EncodeKey(key ?? ""));

    /// <summary>The part of this range before a key. Use it for the next page in descending order.</summary>
    /// <inheritdoc cref="After(string)"/>
    public KeyRange Before(ReadOnlyMemory<byte> key) =>
        key.IsEmpty || (End is { } end && key.Span.SequenceCompareTo(end.Span) >= 0)
            ? this
            : new KeyRange(Start, key.ToArray(), isSingle: false) { HasEmptyPrefix = HasEmptyPrefix };

    /// <summary>Whether the range contains a key.</summary>
    public bool Contains(ReadOnlySpan<byte> key) =>
        key.SequenceCompareTo(Start.Span) >= 0 && (End is not { } end || key.SequenceCompareTo(end.Span) < 0);

    /// <summary>The range as text, for messages.</summary>
    public override string ToString()
    {
        string start = KeyTextDecoder.Decode(Start.Span);
        if (IsSingle)
            return start;
        return End is { } end ? $"[{start}, {KeyTextDecoder.Decode(end.Span)})" : $"[{start}, end)";
    }

    /// <exception cref="ArgumentException">The text has an unpaired surrogate, which UTF-8 cannot represent.</exception>
    internal static byte[] ToUtf8(string text) => Utf8Text.Encode(text);

    /// <exception cref="ArgumentException">The text has an unpaired surrogate, or is the text of a key that is not UTF-8.</exception>
    internal static byte[] EncodeKey(string key) => Utf8Text.EncodeKey(key);

    /// <summary>A single key that is not copied. Its bytes must not change while the range is in use.</summary>
    internal static KeyRange SingleWithoutCopy(ReadOnlyMemory<byte> key) => new(key, null, isSingle: true);

    /// <summary>A single key that is cheap to read, and that the range's readers have permission for.</summary>
    internal KeyRange FirstPossibleKey() => SingleWithoutCopy(Start.IsEmpty ? FirstKey : Start);

    /// <summary>Returns the rest of the range after a page that ended with <paramref name="lastKey"/>.</summary>
    internal KeyRange RemainderAfter(ReadOnlyMemory<byte> lastKey)
    {
        byte[] nextKey = new byte[lastKey.Length + 1];
        lastKey.Span.CopyTo(nextKey);
        return new KeyRange(nextKey, IsSingle ? [.. Start.Span, 0] : _end, isSingle: false) { HasEmptyPrefix = HasEmptyPrefix };
    }

    /// <exception cref="InvalidRequestException">The range comes from an empty prefix.</exception>
    internal void CheckDeletable()
    {
        if (HasEmptyPrefix)
        {
            throw new InvalidRequestException(RequestError.KeyEmpty,
                "The prefix to delete is empty, so it matches every key. Pass a prefix, or KeyRange.All if you mean the whole store.");
        }
    }
}
