using System.Text;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Storage.Local;

/// <summary>A key and its value in a <see cref="LocalStore"/>. It is a copy, which stays valid after the snapshot or the store is disposed.</summary>
public sealed class LocalEntry
{
    private readonly KeyValueEntry _entry;

    internal LocalEntry(in KeyValueEntry entry) => _entry = entry;

    /// <summary>The key.</summary>
    public ReadOnlyMemory<byte> Key => _entry.Key;

    /// <summary>The value.</summary>
    public ReadOnlyMemory<byte> Value => _entry.Value;

    /// <summary>The key, decoded as UTF-8.</summary>
    public string KeyText => Encoding.UTF8.GetString(Key.Span);

    /// <summary>The value, decoded as UTF-8.</summary>
    public string ValueText => Encoding.UTF8.GetString(Value.Span);

    /// <summary>The revision of the commit that wrote this value.</summary>
    public long ModRevision => _entry.ModRevision;
}
