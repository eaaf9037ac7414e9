using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Mvcc;

/// <summary>One version of one key. It has the data of a <see cref="KeyValue"/> as a struct, to avoid an allocation.</summary>
public readonly struct KeyValueEntry
{
    /// <summary>The key.</summary>
    public ReadOnlyMemory<byte> Key { get; private init; }

    /// <summary>The value; in the same array as the key.</summary>
    public ReadOnlyMemory<byte> Value { get; private init; }

    /// <summary>The revision at which the key was created.</summary>
    public long CreateRevision { get; private init; }

    /// <summary>Revision of this version.</summary>
    public long ModRevision { get; private init; }

    /// <summary>The number of puts since the key was created, starting at 1.</summary>
    public long Version { get; private init; }

    /// <summary>The ID of the lease that the key is attached to, or 0 for none.</summary>
    public long Lease { get; private init; }

    internal static KeyValueEntry CopyFromRecord(PageReader reader, TreeRoot[] trees, ReadOnlySpan<byte> key, in VersionRecord record)
    {
        byte[] bytes = GC.AllocateUninitializedArray<byte>(key.Length + checked((int)record.ValueLength));
        key.CopyTo(bytes);
        record.CopyValue(reader, trees, bytes.AsSpan(key.Length));
        return new KeyValueEntry
        {
            Key = bytes.AsMemory(0, key.Length),
            Value = bytes.AsMemory(key.Length),
            CreateRevision = record.CreateRevision,
            ModRevision = record.ModRevision,
            Version = record.Version,
            Lease = record.LeaseId,
        };
    }
}
