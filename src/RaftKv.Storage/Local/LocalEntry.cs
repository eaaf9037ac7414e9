using System.Runtime.InteropServices;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Storage.Local;

/// <summary>A key and its value in a <see cref="LocalStore"/>. It is a copy, which stays valid after the snapshot or the store is disposed.</summary>
public sealed class LocalEntry
{
    private readonly byte[] _keyAndValue;
    private readonly int _keyLength;

    private LocalEntry(byte[] keyAndValue, int keyLength, long modRevision) =>
        (_keyAndValue, _keyLength, ModRevision) = (keyAndValue, keyLength, modRevision);

    /// <summary>The key.</summary>
    public ReadOnlyMemory<byte> Key => _keyAndValue.AsMemory(0, _keyLength);

    /// <summary>The value.</summary>
    public ReadOnlyMemory<byte> Value => _keyAndValue.AsMemory(_keyLength);

    /// <summary>The key, decoded as UTF-8.</summary>
    /// <remarks>A byte that is not UTF-8 appears as U+FFFD and an escape such as <c>\xE9</c>. Such a text is refused as a key.</remarks>
    public string KeyText => Utf8Text.DecodeKey(Key.Span);

    /// <summary>The value, decoded as UTF-8.</summary>
    /// <exception cref="InvalidOperationException">The value is not UTF-8.</exception>
    public string ValueText => Utf8Text.DecodeValue(Value.Span, Key.Span);

    /// <summary>The revision of the commit that wrote this value.</summary>
    public long ModRevision { get; }

    internal static LocalEntry From(in KeyValueEntry entry)
    {
        // The engine copies a key and its value into one array.
        Invariant.Check(MemoryMarshal.TryGetArray(entry.Key, out ArraySegment<byte> key) && key.Array!.Length == key.Count + entry.Value.Length);
        return new LocalEntry(key.Array!, key.Count, entry.ModRevision);
    }

    internal static LocalEntry Copy(VersionReader reader, ReadOnlySpan<byte> key, in VersionRecord record)
    {
        byte[] keyAndValue = GC.AllocateUninitializedArray<byte>(key.Length + (int)record.ValueLength);
        key.CopyTo(keyAndValue);
        record.CopyValue(reader.PageReader, reader.Trees, keyAndValue.AsSpan(key.Length));
        return new LocalEntry(keyAndValue, key.Length, record.ModRevision);
    }
}
