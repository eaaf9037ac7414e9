using System.Text;
using System.Text.Json.Serialization;
using System.Text.Unicode;
using RaftKv.Storage;

namespace RaftKv;

/// <summary>A key with its value and metadata, at one revision.</summary>
/// <remarks>The bytes are a copy, so they stay valid and unchanged for the lifetime of this object.</remarks>
public sealed class KeyValue
{
    /// <summary>The key, 1 byte up to <see cref="StoreOptionsBase.KeyBytesMax"/>.</summary>
    public required ReadOnlyMemory<byte> Key { get; init; }

    /// <summary>The value. It may be empty, and is always empty if only keys were requested.</summary>
    public ReadOnlyMemory<byte> Value { get; init; }

    /// <summary>The revision at which the key was created, or last re-created after a delete.</summary>
    public required long CreateRevision { get; init; }

    /// <summary>The revision of the last put to the key.</summary>
    public required long ModRevision { get; init; }

    /// <summary>The number of puts since the key was created, starting at 1. Deleting the key resets it.</summary>
    public required long Version { get; init; }

    /// <summary>The ID of the lease that the key is attached to, or 0 for none.</summary>
    public long Lease { get; init; }

    /// <summary>The key read as UTF-8.</summary>
    /// <remarks>A byte that is not UTF-8 appears as U+FFFD and an escape such as <c>\xE9</c>. Such a text is refused as a key.</remarks>
    public string KeyText => KeyTextDecoder.Decode(Key.Span);

    /// <summary>The value read as UTF-8.</summary>
    /// <exception cref="InvalidOperationException">The value is not UTF-8.</exception>
    public string ValueText => Utf8Text.DecodeValue(Value.Span, Key.Span);

    /// <summary>The value with U+FFFD for invalid bytes, for readers of RaftKv's own keys, which must tolerate whatever was put there.</summary>
    internal string LenientValueText => Encoding.UTF8.GetString(Value.Span);

    /// <summary>Key, version and revision, for logs; the value is left out because it may be large or secret.</summary>
    public override string ToString() => $"{KeyText} (version {Version}, revision {ModRevision})";
}

/// <summary>A key with its deserialized JSON value and its revisions.</summary>
/// <typeparam name="T">The type of the value.</typeparam>
public sealed class KeyValue<T>
{
    private readonly byte[]? _binaryKey;

    /// <summary>Creates a pair, for example for a test.</summary>
    public KeyValue()
    {
    }

    internal KeyValue(ReadOnlySpan<byte> key) => _binaryKey = Utf8.IsValid(key) ? null : key.ToArray();

    /// <summary>The whole key, read as UTF-8.</summary>
    /// <exception cref="InvalidOperationException">The key is not UTF-8, so no text identifies it. Use <see cref="KeyBytes"/>.</exception>
    public required string Key
    {
        get => _binaryKey is null ? field : throw new InvalidOperationException($"The key '{field}' is not UTF-8. Use KeyBytes instead of Key.");
        init;
    }

    /// <summary>The whole key, also if it is not UTF-8.</summary>
    [JsonIgnore]
    public ReadOnlyMemory<byte> KeyBytes => _binaryKey ?? KeyRange.ToUtf8(Key);

    /// <summary>The value. It is null only if the JSON value <c>null</c> was stored.</summary>
    public required T Value { get; init; }

    /// <inheritdoc cref="KeyValue.CreateRevision"/>
    public required long CreateRevision { get; init; }

    /// <inheritdoc cref="KeyValue.ModRevision"/>
    public required long ModRevision { get; init; }
}
